// A cluster and a backup location. The tests write their own backups, which can then hold any log.
import type { BackupGroupOffset, BackupPartition, BackupTopic } from '../../../admin/backup/manifest.ts'
import { Repository } from '../../../admin/backup/repository.ts'
import { type BackupRestoreOptions, planBackupRestore } from '../../../admin/backup/restore-plan.ts'
import { type BackupRunOptions, runBackupRestore } from '../../../admin/backup/restore.ts'
import { BackupRun } from '../../../admin/backup/run.ts'
import { noSettings } from '../../../admin/backup/settings-format.ts'
import { readRecords } from '../../../admin/records/read-records.ts'
import { apis } from '../../../protocol/apis.ts'
import { type BatchOptions, buildBatch } from '../../../protocol/records/batch-builder.ts'
import { readBatchHeader } from '../../../protocol/records/batch-header.ts'
import { ask, batchOf, produceRaw } from '../../../sim/cluster-requests.ts'
import { ClusterWorld, type ClusterWorldOptions } from '../../../sim/cluster-world.ts'
import { MemoryBucket } from '../../../sim/tiered-storage/memory-bucket.ts'

type Log = Partial<Omit<BackupPartition, 'objects'>> & { readonly batches: readonly Buffer[] }
type Topic = Partial<Omit<BackupTopic, 'partitions'>> & { readonly logs: readonly Log[] }

export const leaderEpoch = 7

export async function start(nodes = 1, properties: Readonly<Record<string, string>> = {}, options: ClusterWorldOptions = {}) {
  const internal = ['offsets.topic', 'transaction.state.log', 'share.coordinator.state.topic'].flatMap((it) => [
    [`${it}.num.partitions`, '1'] as const,
    [`${it}.replication.factor`, String(nodes)] as const,
  ])
  const world = new ClusterWorld(nodes, 1, { ...Object.fromEntries(internal), ...properties }, options)
  await world.startAll()
  const bucket = new MemoryBucket(world.clock)
  const store = bucket.open()

  /** Each batch becomes one object. */
  async function write(topics: readonly Topic[], groupOffsets: readonly BackupGroupOffset[]) {
    const run = await BackupRun.start(new Repository(store, world.admin()), {
      clusterId: 'old',
      selection: null,
      isFull: true,
      acceptsLosses: true,
    })
    const partitionOf = async ({ batches, ...fields }: Log): Promise<BackupPartition> => {
      const objects = await Promise.all(
        batches.map((it) => run.putObject(it, readBatchHeader(it, 0).baseOffset, readBatchHeader(it, 0).lastOffset + 1)),
      )
      return { logStartOffset: 0, endOffset: objects.at(-1)?.nextOffset ?? 0, objects, abortedMarkers: [], continuation: null, ...fields }
    }
    const defaults = { name: 't', topicId: 'a'.repeat(22), replicationFactor: 3, configs: {}, inherited: {} }
    const stored = await Promise.all(
      topics.map(async ({ logs, ...it }) => ({ ...defaults, ...it, partitions: await Promise.all(logs.map(partitionOf)) })),
    )
    return run.finish({ cutAt: world.clock.wall(), copiedBytes: 0, topics: stored, groupOffsets, settings: noSettings, omissions: [] })
  }
  const restoring = async (given: BackupRestoreOptions & BackupRunOptions = {}) => {
    const client = world.admin()
    const plan = await planBackupRestore(client, store, given)
    return { plan, ...(await runBackupRestore(client, store, plan, given)) }
  }
  const read = async (topic: string) => {
    const texts: string[] = []
    for await (const { records } of readRecords(world.admin(), {
      topic,
      partitions: [0],
      from: { type: 'start' },
      toEnd: true,
      readCommitted: true,
    }))
      texts.push(...records.map((it) => `${it.offset}:${String(it.value)}`))
    return texts
  }
  return {
    world,
    bucket,
    store,
    restoring,
    backUp: async (topics: readonly Topic[], groupOffsets: readonly BackupGroupOffset[] = []) => {
      await world.clock.advance(1_000)
      return world.run(write(topics, groupOffsets))
    },
    restore: (given?: BackupRestoreOptions & BackupRunOptions) => world.run(restoring(given)),
    read: (topic = 't') => world.run(read(topic)),
    data: (baseOffset: number, values: readonly string[], fields: BatchOptions = {}) =>
      buildBatch(
        { baseOffset, leaderEpoch, timestamp: world.clock.wall(), ...fields },
        values.map((it) => ({ key: Buffer.from(it), value: Buffer.from(it) })),
      ),
    produce: (topic: string, partition = 0) => produceRaw(world, world.leaderOf(topic, partition), { topic, partition }, batchOf('new')),
    committed: async (groupId: string, name = 't') =>
      (await ask(world, 1, apis.offsetFetch, { groups: [{ groupId, topics: [{ name, partitionIndexes: [0] }] }] }, 9)).groups[0]?.topics[0]
        ?.partitions[0]?.committedOffset,
  }
}

export function offsetOf(group: string, offset: number, isShare = false): BackupGroupOffset {
  return { group, topic: 't', partition: 0, offset, metadata: '', isShare }
}
