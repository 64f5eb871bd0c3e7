// Checks a fetched snapshot against the log that it would replace. A snapshot has no batches to compare, but it has the timeline.
import type { Offset } from '../../base/units.ts'
import { ResourceType } from '../configs-image.ts'
import { ClusterImage } from '../image.ts'
import { decodeRecord, recordTypeOf } from '../record-frame.ts'
import { positionOf, verify } from '../timeline.ts'

/** The record values below `endOffset`, batch by batch. */
export interface StoredRecords {
  readonly endOffset: Offset
  batches(): Iterable<Iterable<Buffer>>
}

/** The timeline and the recovery offset have such keys. Searching for the bytes saves decoding the other records. */
const keyPrefix = 'odradek.'

/** Whether the snapshot lacks committed records, and no operator has accepted their loss (decision 0106). @throws MalformedError */
export function lacksRecords(snapshot: StoredRecords, committed: StoredRecords): boolean {
  const position = positionOf(brokerConfigsOf(committed), committed.endOffset - 1)
  return verify(brokerConfigsOf(snapshot), position, snapshot.endOffset) === 'conflict'
}

function brokerConfigsOf(records: StoredRecords): ClusterImage {
  const image = new ClusterImage()
  for (const values of records.batches())
    for (const value of values) {
      if (recordTypeOf(value) !== 'config' || !value.includes(keyPrefix)) continue
      const record = decodeRecord(value)
      if (record.type === 'config' && record.message.resourceType === ResourceType.BROKER) image.apply(record)
    }
  return image
}
