// @needs own-process
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Log } from '../../base/ports.ts'
import { Prng } from '../../base/prng.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import { decodeRecord } from '../../metadata/record-frame.ts'
import { readSnapshot, snapshotInMemory } from '../../metadata/quorum/snapshot-file.ts'
import type { StoppedCluster } from '../../metadata/zookeeper/quorum/stopped-cluster.ts'
import { MemoryDisk } from '../../sim/memory-disk.ts'
import { kafkaCluster } from '../../metadata/zookeeper/znodes/kafka/cluster.ts'
import { ZnodeTree } from '../../metadata/zookeeper/znodes/znode-tree.ts'
import { systemPorts } from '../system/ports.ts'
import { writeKraftState } from './from-zookeeper.ts'
import { readNodeDirectories, isKraftNode } from './node-directories.ts'

const log: Log = { write: () => {} }
const topicId = 'K_VSYPKOQAympi1XaN4tKQ'
const tree = new ZnodeTree([
  ['/brokers/topics/t', `{"partitions":{"0":[1]},"topic_id":"${topicId}","adding_replicas":{},"removing_replicas":{},"version":3}`],
])
const cluster: StoppedCluster = {
  kind: 'Apache Kafka',
  clusterId: 'c',
  position: { offset: 71, epoch: 1 },
  timestamp: 1_700_000_000_000,
  ...kafkaCluster(tree),
}
const snapshot = 'a/__cluster_metadata-0/00000000000000000071-0000000001.checkpoint'
const config = {
  nodeId: 1,
  processRoles: ['broker', 'controller'],
  logDirs: ['a', 'b', 'c'],
  metadataLogDir: 'a',
} as unknown as ServerConfig

/** Two log directories of a Kafka broker. The third configured directory does not exist yet. */
async function oldDisk(): Promise<MemoryDisk> {
  const disk = new MemoryDisk()
  for (const path of ['a', 'b']) {
    disk.makeDirectory(path)
    await disk.replaceSmall(`${path}/meta.properties`, '#\nbroker.id=1\nversion=0\ncluster.id=c\n')
  }
  await disk.syncDirectory('')
  return disk
}

async function migrate(disk: MemoryDisk): Promise<void> {
  await writeKraftState({ ...systemPorts(log), disk }, config, readNodeDirectories(disk, config), cluster, () => {})
}

function assertMigrated(disk: MemoryDisk): void {
  assert.deepEqual(
    readNodeDirectories(disk, config).map((it) => [it.path, it.mode]),
    ['a', 'b', 'c'].map((path) => [path, 'KRaft']),
  )
  const found = readSnapshot(snapshotInMemory(disk.readSmall(snapshot)), cluster.position)
  assert.deepEqual([...found.batches()].flat().map(decodeRecord), cluster.records)
  for (const path of ['a', 'b', 'c']) assert.equal(String(disk.readSmall(`${path}/.kafka_cleanshutdown`)), '{"version":0,"brokerEpoch":0}')
}

test('a crash or power loss at any step leaves the node unmigrated or partly migrated, and a second run completes it', async () => {
  const undisturbed = await oldDisk()
  const before = undisturbed.changes
  await migrate(undisturbed)
  assertMigrated(undisturbed)
  const steps = undisturbed.changes - before
  const left = { before: 0, between: 0 }
  for (let step = 0; step < steps; step += 1) {
    for (const power of [false, true]) {
      const disk = await oldDisk()
      disk.crashAfter(disk.changes + step)
      await assert.rejects(migrate(disk))
      if (power) disk.crash(new Prng(step))
      else disk.kill()
      const found = readNodeDirectories(disk, config)
      const isKafka = found.slice(0, 2).every((it) => it.mode === 'Kafka over ZooKeeper')
      left[isKafka ? 'before' : 'between'] += 1
      if (isKraftNode(found)) assertMigrated(disk)
      await migrate(disk)
      assertMigrated(disk)
    }
  }
  assert.ok(left.before > left.between && left.between > 0, JSON.stringify(left))
})
