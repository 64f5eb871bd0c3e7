// The dead jobs of a queue are the records of its dead-letter topic from the offsets that `retryQueue` has committed.
import type { Millis } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { type ResolvedPosition, resolvePosition, selectPartitions } from '../../network/client/records/positions.ts'
import { apis } from '../../protocol/apis.ts'
import { check } from '../../network/client/admin-error.ts'
import { fetchOffsets } from '../groups/group-lag.ts'
import { offsetCommitOptions } from '../groups/reset-offsets.ts'
import type { Queue } from './queue.ts'
import { epochsIn, metadataOf, type RetryPosition, verifiedOffset } from './retry-position.ts'

export interface DeadRange extends ResolvedPosition {
  /** The committed position from which `offset` derives. Null if `offset` is the log start. */
  readonly retried: RetryPosition | null
}

/** The last version of OffsetCommit with a retention time. */
const retentionVersionMax = 4
const centuryMs: Millis = 100 * 365 * 86_400_000

/** The transactional id of retries, and the group of their offsets. No topic name has a colon, so this is not another queue's group. */
export function retryIdOf(name: string): string {
  return `${name}:retry`
}

/** The second group holds a copy of the offsets that does not expire. A transaction cannot commit such offsets. */
export function retryGroupsOf(name: string): readonly [string, string] {
  return [retryIdOf(name), `${name}:retried`]
}

/** For each partition of the dead-letter topic, the dead jobs are those from `offset` to `endOffset`. */
export async function deadRanges(client: AdminClient, queue: Queue, { requireStable = false } = {}): Promise<DeadRange[]> {
  const { name, deadLetterTopic: topic } = queue
  const committed = (await Promise.all(retryGroupsOf(name).map((it) => fetchOffsets(client, it, { requireStable })))).flat()
  const ranges = await resolvePosition(client, await selectPartitions(client, topic), { type: 'start' }, { readCommitted: true })
  const afterRetried = async (whole: ResolvedPosition): Promise<DeadRange> => {
    let range: DeadRange = { ...whole, retried: null }
    for (const { metadata, ...at } of committed) {
      if (at.topic !== topic || at.partition !== range.partition || at.offset <= range.offset) continue
      const retried = { ...at, epochs: epochsIn(metadata) }
      const offset = await verifiedOffset(client, retried)
      // An offset beyond the end belongs to records that the log has lost, and must not hide their successors.
      if (offset > range.offset && offset <= range.endOffset) range = { ...range, offset, retried }
    }
    return range
  }
  return Promise.all(ranges.map(afterRetried))
}

/** An upper bound if several groups share the dead-letter topic, or if a dead letter was written twice. */
export function countOf(ranges: readonly ResolvedPosition[]): number {
  return ranges.reduce((sum, it) => sum + Math.max(0, it.endOffset - it.offset), 0)
}

/** Keeps retried jobs that are still in the topic from counting as dead again after `offsets.retention.minutes`. */
export async function keepOffset(client: AdminClient, name: string, at: RetryPosition): Promise<void> {
  const [, groupId] = retryGroupsOf(name)
  const topics = [
    { name: at.topic, partitions: [{ partitionIndex: at.partition, committedOffset: at.offset, committedMetadata: metadataOf(at) }] },
  ]
  const options = { ...offsetCommitOptions, versionMax: retentionVersionMax }
  const response = await client.toCoordinator(groupId, apis.offsetCommit, { groupId, retentionTimeMs: centuryMs, topics }, options)
  for (const code of options.errorCodes(response)) check(code, `commit the offsets of group ${groupId}`)
}
