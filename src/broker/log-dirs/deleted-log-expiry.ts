import type { Timestamp } from '../../base/units.ts'
import type { DeletedReplica } from '../../protocol/deleted-topics.ts'

/** Per log directory. It bounds the memory and inodes of a workload that creates and deletes topics all the time. */
export const keptLogsMax = 20_000

export interface Expiry<Log> {
  readonly logs: readonly Log[]
  readonly reason: 'its retention has passed' | 'disk space is low' | 'too many deleted logs are kept'
}

/**
 * Selects the deleted topics to erase from one log directory. The oldest deletion goes first, a topic's logs go together, and no topic goes
 * early once the earlier ones cover `missingBytes`.
 */
export function selectExpired<Log extends { readonly manifest: Pick<DeletedReplica, 'topicId' | 'deletedAt' | 'sizeBytes'> }>(
  kept: readonly Log[],
  deletedUntil: Timestamp,
  missingBytes: number,
): readonly Expiry<Log>[] {
  const expired: Expiry<Log>[] = []
  const oldestFirst = kept.toSorted((a, b) => a.manifest.deletedAt - b.manifest.deletedAt)
  let count = kept.length
  let freedBytes = 0
  for (const logs of Map.groupBy(oldestFirst, (it) => it.manifest.topicId).values()) {
    if (logs.some((it) => it.manifest.deletedAt <= deletedUntil)) expired.push({ logs, reason: 'its retention has passed' })
    else if (freedBytes < missingBytes) expired.push({ logs, reason: 'disk space is low' })
    else if (count > keptLogsMax) expired.push({ logs, reason: 'too many deleted logs are kept' })
    else break
    count -= logs.length
    for (const { manifest } of logs) freedBytes += manifest.sizeBytes
  }
  return expired
}
