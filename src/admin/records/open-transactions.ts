import { type Millis, type Offset, partitionName, type TopicPartition } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { latestTimestamp, listOffsets } from '../../network/client/offsets.ts'
import { abbreviated } from '../abbreviated.ts'

/** The offsets from the last stable offset to the high watermark. They can also hold committed records of other producers. */
export interface WithheldRange extends TopicPartition {
  readonly offset: Offset
  readonly endOffset: Offset
}

const listTimeoutMs: Millis = 2_000
const waitMsMax: Millis = 5_000
const pollIntervalMs: Millis = 100

/** The ranges that open transactions withhold from a `read_committed` reader. Omits unavailable partitions, which the read itself reports. */
export async function withheldRanges(client: AdminClient, partitions: readonly TopicPartition[]): Promise<WithheldRange[]> {
  // The high watermarks come first, so that an append between the two requests cannot look like an open transaction.
  const ranges = (await listEnds(client, partitions, false)).flatMap(({ topic, partition, offset }) =>
    offset === null ? [] : { topic, partition, offset, endOffset: offset },
  )
  return stillWithheld(client, ranges)
}

/**
 * Waits briefly for the transactions that are open now, and returns the ranges that they still withhold. If it returns none, a
 * `read_committed` read to the end gets every record that was committed before the call.
 */
export async function awaitOpenTransactions(client: AdminClient, partitions: readonly TopicPartition[]): Promise<WithheldRange[]> {
  const { clock } = client.ports
  let ranges = await withheldRanges(client, partitions)
  for (const deadline = clock.mono() + waitMsMax; ranges.length > 0 && clock.mono() < deadline;) {
    await client.sleep(pollIntervalMs)
    ranges = await stillWithheld(client, ranges)
  }
  return ranges
}

export function describeWithheld(ranges: readonly WithheldRange[]): string {
  const places = abbreviated(ranges.map((it) => `${partitionName(it.topic, it.partition)} from offset ${it.offset}`))
  return `An open transaction withholds all records of ${places}.`
}

/** A range without a last stable offset stays as it is. */
async function stillWithheld(client: AdminClient, ranges: readonly WithheldRange[]): Promise<WithheldRange[]> {
  const stable = await listEnds(client, ranges, true)
  return ranges.map((it, at) => ({ ...it, offset: stable[at]?.offset ?? it.offset })).filter((it) => it.offset < it.endOffset)
}

function listEnds(client: AdminClient, partitions: readonly TopicPartition[], readCommitted: boolean) {
  return listOffsets(client, partitions, latestTimestamp, { readCommitted, waitForLeaders: false, timeoutMs: listTimeoutMs })
}
