import { planRestore } from '../../admin/bucket-restore/plan.ts'
import { runRestore } from '../../admin/bucket-restore/restore.ts'
import { batchHeaders } from '../../protocol/records/batch-header.ts'
import { allPartitions, keyOf, transactionalTopic } from '../campaign/transactions/context.ts'
import type { ClusterWorld } from '../cluster-world.ts'
import { copyBatch } from '../mirroring/committed-log.ts'
import { checkRule } from '../violation.ts'
import type { TieringChecker } from './checker.ts'

/** Restores the bucket into a new cluster of one node. It must get the retained batches of the last leaders, and no other history. */
export async function checkRestore(world: ClusterWorld, checker: TieringChecker): Promise<void> {
  await world.startAll()
  const client = world.admin('operator')
  const store = world.bucket.open()
  // The check reads the restored records long after their short retention.
  const plan = await world.run(planRestore(client, store, { configs: [{ name: 'retention.ms', value: '-1' }] }))
  const { failed } = await world.run(runRestore(client, store, plan))
  checkRule(failed.length === 0, 'restore', () => failed.map((it) => it.message).join('\n'))
  for (const partition of allPartitions) {
    const bytes = world.bytesOf(1, transactionalTopic, partition)
    const restored = new Map([...batchHeaders(bytes)].map(({ at, header }) => [header.baseOffset, copyBatch(bytes, at, header)]))
    const { batches, logStart } = checker.history(partition).leaderLog()
    for (const batch of batches) {
      const { baseOffset, lastOffset } = batch.header
      if (restored.get(baseOffset)?.bytes.equals(batch.bytes) === true) restored.delete(baseOffset)
      else checkRule(lastOffset < logStart || !checker.isInBucket(batch), 'restore', () => `${keyOf(partition)} lacks offset ${baseOffset}`)
    }
    // The restore ends with markers of its own.
    const extra = [...restored.values()].find((it) => it.records.length > 0)
    checkRule(extra === undefined, 'restore', () => `offset ${extra?.header.baseOffset} of ${keyOf(partition)} is from another history`)
  }
}
