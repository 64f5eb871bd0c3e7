// Finds the records of a backup that retention would delete.
import { forEachConcurrently } from '../../base/concurrency/for-each-concurrently.ts'
import type { Timestamp } from '../../base/units.ts'
import { headerOrProblem } from '../../log/segments/batch.ts'
import { batchHeaderBytes, batchHeaders } from '../../protocol/records/batch-header.ts'
import { type Expiry, retentionKey } from '../restore-engine/retention.ts'
import { isTopicFailure } from '../restore-engine/topic-steps.ts'
import type { BackupPartition } from './manifest.ts'
import type { Repository } from './repository.ts'

const readsAtOnce = 4

/** Null if no record has expired. Damaged objects count as unexpired, and the copy reports them. */
export async function expiryOf(
  repository: Repository,
  partitions: readonly BackupPartition[],
  { retentions, now, isNamed }: { readonly retentions: Expiry['exceeded']; readonly now: Timestamp; readonly isNamed: boolean },
): Promise<Expiry | null> {
  const oldest = retentions.length > 0 ? await oldestTimestamp(repository, partitions) : Infinity
  const exceeded = retentions.filter((it) => oldest < now - it.ms)
  if (exceeded.length === 0) return null
  const ms = exceeded.find((it) => it.key === retentionKey)?.ms
  return { exceeded, isNamed, isTotal: ms !== undefined && (await endsBefore(repository, partitions, now - ms)) }
}

/** Reads only the first batch header of each partition. */
async function oldestTimestamp(repository: Repository, partitions: readonly BackupPartition[]): Promise<Timestamp> {
  let oldest = Infinity
  await forEachConcurrently(partitions, readsAtOnce, async ({ objects: [object] }) => {
    const bytes = object && (await repository.readUnchecked(object, batchHeaderBytes).catch(ignoreDamage))
    const header = bytes && headerOrProblem(bytes, 0)
    if (typeof header === 'object' && header.maxTimestamp >= 0) oldest = Math.min(oldest, header.maxTimestamp)
  })
  return oldest
}

/** Reads the last object of each partition, until one has a later record. */
async function endsBefore(repository: Repository, partitions: readonly BackupPartition[], time: Timestamp): Promise<boolean> {
  for (const object of partitions.flatMap((it) => it.objects.slice(-1))) {
    const bytes = await repository.readObject(object).catch(ignoreDamage)
    if (bytes === undefined || [...batchHeaders(bytes)].some((it) => it.header.maxTimestamp >= time)) return false
  }
  return true
}

function ignoreDamage(error: unknown): undefined {
  if (!isTopicFailure(error)) throw error
  return undefined
}
