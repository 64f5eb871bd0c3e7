// Reads set-aside records as a read-committed consumer would, except that it also returns transactions whose outcome is unknown.
import { bisect } from '../../base/lists.ts'
import type { Offset } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { batchRecords } from '../../client/records/batch-records.ts'
import type { ConsumedRecord } from '../../client/records/topic-record.ts'
import { MalformedError } from '../../protocol/reader.ts'
import { type BatchAt, type BatchHeader, batchHeaders } from '../../protocol/records/batch-header.ts'
import { readControlRecord } from '../../protocol/records/control-batches.ts'
import { decodeRecords } from '../../protocol/records/records.ts'
import { readSetAsideField, type SetAsideCursor } from '../../protocol/set-aside.ts'
import type { SetAsideCopy, SetAsideEntry } from './list.ts'
import { requestSetAside } from './request.ts'

const decompressedBytesMax = 2 ** 31 - 1

export interface SetAsideBatch {
  readonly header: BatchHeader
  readonly records: readonly ConsumedRecord[]
  /** The batch belongs to a transaction whose marker was not set aside. It may have committed or aborted. */
  readonly isUndecided: boolean
}

export interface SkippedData {
  /** `copy` has bytes that are not a valid batch. */
  onCorrupt?(copy: SetAsideCopy, bytes: number): void
}

/** Yields the batches of each copy in turn, so a batch can repeat. Control batches and aborted transactions are left out. */
export async function* readSetAside(
  client: AdminClient,
  entry: SetAsideEntry,
  skipped: SkippedData = {},
  outcomes = new TransactionOutcomes(client, [entry]),
): AsyncGenerator<SetAsideBatch> {
  for (const copy of entry.copies) {
    const onCorrupt = (bytes: number): void => skipped.onCorrupt?.(copy, bytes)
    for await (const { bytes, batch } of batchesOf(client, copy, false, onCorrupt)) {
      const { header } = batch
      if (header.isControl || header.lastOffset < entry.startOffset) continue
      const outcome = header.isTransactional ? await outcomes.of(copy, header) : 'committed'
      if (outcome === 'aborted') continue
      const records = decoded(entry, bytes, batch)
      if (records === null) onCorrupt(header.sizeBytes)
      else yield { header, records, isUndecided: outcome === 'undecided' }
    }
  }
}

/** Null if the batch is malformed in spite of its checksum. DeleteRecords may have deleted the first records of a batch. */
function decoded(entry: SetAsideEntry, bytes: Buffer, batch: BatchAt): ConsumedRecord[] | null {
  try {
    return [...batchRecords(entry, bytes, batch, decompressedBytesMax)].flatMap((it) =>
      typeof it === 'object' && it.offset >= entry.startOffset ? it : [],
    )
  } catch (error) {
    if (error instanceof MalformedError) return null
    throw error
  }
}

async function* batchesOf(
  client: AdminClient,
  { broker, path }: SetAsideCopy,
  onlyMarkers: boolean,
  onCorrupt: (bytes: number) => void,
): AsyncGenerator<{ readonly bytes: Buffer; readonly batch: BatchAt }> {
  for (let cursor: SetAsideCursor | null = { segment: 0, position: 0 }; cursor !== null;) {
    const request = readSetAsideField.write({ path, onlyMarkers, ...cursor })
    const { batches, corruptBytes, isEnd, segment, position } = await requestSetAside(
      client,
      broker,
      `read ${path} on broker ${broker}`,
      request,
    )
    if (corruptBytes > 0) onCorrupt(corruptBytes)
    for (const batch of batchHeaders(batches)) yield { bytes: batches, batch }
    cursor = isEnd ? null : { segment, position }
  }
}

interface Marker {
  readonly offset: Offset
  readonly leaderEpoch: number
  readonly isCommit: boolean
}

/** Looks up how the transactions in the set-aside ranges of one partition ended. The markers are read when the first one is needed. */
export class TransactionOutcomes {
  private readonly client: AdminClient
  private readonly copies: readonly SetAsideCopy[]
  private readonly markers = new Map<SetAsideCopy, Map<number, Marker[]>>()

  constructor(client: AdminClient, entries: readonly SetAsideEntry[]) {
    this.client = client
    this.copies = entries.flatMap((it) => it.copies)
  }

  /**
   * A shorter copy may end before the marker. Another copy then decides, but only by a marker of the batch's own leader epoch: one leader
   * wrote both, so they belong to the same history.
   */
  async of(copy: SetAsideCopy, { producerId, lastOffset, leaderEpoch }: BatchHeader): Promise<'committed' | 'aborted' | 'undecided'> {
    for (const it of [copy, ...this.copies]) {
      const marker = firstAfter((await this.markersOf(it)).get(producerId) ?? [], lastOffset)
      if (marker !== undefined && (it === copy || marker.leaderEpoch === leaderEpoch)) return marker.isCommit ? 'committed' : 'aborted'
    }
    return 'undecided'
  }

  private async markersOf(copy: SetAsideCopy): Promise<ReadonlyMap<number, readonly Marker[]>> {
    const known = this.markers.get(copy)
    if (known !== undefined) return known
    const byProducer = new Map<number, Marker[]>()
    for await (const { bytes, batch } of batchesOf(this.client, copy, true, () => undefined)) {
      const { producerId, baseOffset: offset, leaderEpoch } = batch.header
      for (const { type } of decodeRecords(bytes, batch.at).map(readControlRecord))
        if (type === 'COMMIT' || type === 'ABORT')
          byProducer.getOrInsert(producerId, []).push({ offset, leaderEpoch, isCommit: type === 'COMMIT' })
    }
    this.markers.set(copy, byProducer)
    return byProducer
  }
}

function firstAfter(markers: readonly Marker[], offset: Offset): Marker | undefined {
  const index = bisect(markers.length, (at) => (markers[at]?.offset ?? Infinity) <= offset)
  return markers[index]
}
