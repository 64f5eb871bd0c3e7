// @tier integration, full
// @always upgrades
// @needs npm-registry
// @alone keeps both cores busy
// @seconds 70
// Under load, a cluster of 0.8.0 becomes a cluster of this build one node at a time, and returns. Earlier releases upgrade with a stop.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { baseline, isOldRelease } from '../../../dist/admin/old-releases.js'
import { buildBatch, ErrorCode, recordsOf } from '../../rig/build.mjs'
import { startCluster, until } from '../../rig/cluster.mjs'
import { assertRecordsExpire, expiryProperties } from '../../rig/expiry.mjs'
import { without } from '../../rig/peers.mjs'
import { releases, withoutHistory } from '../../rig/released.mjs'
import { assertTransactions, loadProperties, startLoad } from '../../rig/steady-load.mjs'
import { waitOnlyRemote } from '../../rig/tiered-cluster.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'
import { ask } from '../../rig/wire.mjs'

const newLevels = { 'metadata.version': 33, 'transaction.version': 2, 'share.version': 2, 'streams.version': 1 }

async function upgradeFeatures(node) {
  const featureUpdates = Object.entries(newLevels).map(([feature, maxVersionLevel]) => ({ feature, maxVersionLevel, upgradeType: 1 }))
  return (await ask(node.port, 'updateFeatures', 2, { timeoutMs: 10_000, featureUpdates }, 10_000)).errorCode
}

async function hasNewLevels(node) {
  const { finalizedFeatures } = await ask(node.port, 'apiVersions', 4, { clientSoftwareName: 'test', clientSoftwareVersion: '1' })
  return Object.entries(newLevels).every(([name, level]) => finalizedFeatures.find((it) => it.name === name)?.maxVersionLevel === level)
}

const tieringProperties = (bucket) => ({
  'remote.log.storage.system.enable': 'true',
  'odradek.remote.storage.url': pathToFileURL(bucket).href,
  'remote.log.manager.task.interval.ms': 200,
  'remote.fetch.max.wait.ms': 5_000,
})

/** Each release must accept the other's uploads in order to delete its local segments, and must serve them. */
async function createTieredTopic(cluster) {
  const topic = 'tiered'
  const configs = Object.entries({ 'remote.storage.enable': 'true', 'local.retention.ms': '1' }).map(([name, value]) => ({ name, value }))
  const topics = [{ name: topic, numPartitions: 3, replicationFactor: 3, assignments: [], configs }]
  assert.equal((await cluster.ask('createTopics', 7, { topics, timeoutMs: 10_000 })).topics[0].errorCode, ErrorCode.NONE)
  const toLeader = (partition, api, version, body, resultOf) =>
    until(`${api} of ${topic}-${partition}`, async () => {
      const result = resultOf((await ask((await cluster.leaderOf(topic, partition)).port, api, version, body, 10_000)).responses[0])
      return result.errorCode === ErrorCode.NONE && result
    })
  const written = []
  return async function writeAndReadAll() {
    await cluster.waitInSync(topic)
    for (const index of [0, 1, 2]) {
      const value = Buffer.from(String(written.length))
      const partitionData = [{ index, records: buildBatch({ timestamp: Date.now() }, [{ value }]) }]
      const body = { acks: -1, timeoutMs: 5_000, topicData: [{ name: topic, partitionData }] }
      const { baseOffset } = await toLeader(index, 'produce', 9, body, (it) => it.partitionResponses[0])
      written.push({ partition: index, fetchOffset: baseOffset, value })
    }
    await waitOnlyRemote(cluster, topic)
    for (const { value, ...position } of written) {
      const body = {
        replicaId: -1,
        maxWaitMs: 5_000,
        minBytes: 1,
        topics: [{ topic, partitions: [{ ...position, partitionMaxBytes: 1 }] }],
      }
      const { records } = await toLeader(position.partition, 'fetch', 12, body, (it) => it.partitions[0])
      assert.deepEqual(recordsOf(records)[0]?.value, value)
    }
  }
}

/** Runs `upgrade` on a loaded cluster of a release. Its `progress` resolves when the cluster has taken and served further records. */
async function underLoad(t, release, quorum, upgrade) {
  const isTiered = !['0.1.0', '0.2.0'].includes(release)
  const bucket = mkdtempSync(join(tmpdir(), 'odradek-upgrade-'))
  const properties = { ...loadProperties, ...expiryProperties, ...(isTiered && tieringProperties(bucket)) }
  const cluster = await startCluster({ kind: release, quorum, security: 'plaintext', properties })
  let load
  t.after(() => {
    load?.cancel()
    return cluster.stop().finally(() => rmSync(bucket, { recursive: true }))
  })
  try {
    load = await startLoad(cluster, { isLight: true })
    const checkTiering = isTiered ? await createTieredTopic(cluster) : null
    const progress = () => Promise.all([load.progress(), checkTiering?.()])
    await progress()
    await upgrade(cluster, progress)
    await load.progress()
    t.diagnostic(`${await load.verify()} acknowledged records`)
    for (const node of cluster.nodes)
      assert.doesNotMatch(node.logTail(Infinity), /\((metadata-conflict|records-set-aside|remote-segment-damaged|remote-history-\w+)\)/)
  } catch (error) {
    t.diagnostic(cluster.logTails())
    throw error
  }
}

async function rollAndReturn(t, cluster, progress) {
  const swap = async (node, kind) => {
    await cluster.swap(node, kind)
    await cluster.waitReady()
    await progress()
    await assertRecordsExpire(cluster, [[1, 2, 3], [2, 3, 1], [3, 1, 2], [node.id]])
  }
  // The first two steps have new brokers under an old controller.
  const active = await cluster.activeController()
  const [first, second] = cluster.nodes.filter((it) => it !== active)
  await swap(first, 'odradek')
  await swap(second, 'odradek')
  // Restarting the old node transfers the quorum leadership, so that an old broker runs under a new controller.
  await swap(active, baseline.version)
  t.diagnostic(`the active controller of the last mixed step: ${(await cluster.activeController()).kind}`)
  // A rollback of one node leaves its stored metadata position behind.
  for (const kind of [baseline.version, 'odradek']) await swap(first, kind)
  await assertTransactions(cluster, 'mixed-transactions')
  await swap(active, 'odradek')
  await assertTransactions(cluster, 'transactions')
  for (const node of cluster.nodes) await swap(node, baseline.version)
  await assertTransactions(cluster, 'returned-transactions')
}

async function stopAndStart(release, cluster, progress) {
  await cluster.restartAs('odradek', 'SIGTERM')
  await progress()
  const first = cluster.node(1)
  assert.equal(await hasNewLevels(first), !['0.1.0', '0.2.0'].includes(release), 'only an operator upgrades the levels')
  await until('the feature upgrade succeeds', async () => (await upgradeFeatures(first)) === ErrorCode.NONE)
  for (const node of cluster.nodes) await until(`node ${node.id} reports the new levels`, () => hasNewLevels(node))
  await assertTransactions(cluster, 'transactions')
}

for (const quorum of ['kraft', 'zookeeper']) {
  const skip = withoutHistory(baseline.commit) || (quorum === 'zookeeper' && without('zookeeper'))
  test(`a cluster with ${quorum} rolls from ${baseline.version} and back, and loses nothing`, { skip }, (t) =>
    underLoad(t, baseline.version, quorum, (cluster, progress) => rollAndReturn(t, cluster, progress)),
  )
}

/** The upgrades from 0.1.0 and 0.7.0 together take all steps of theirs. */
const onlyInFullTier = ['0.2.0', '0.3.0', '0.4.0', '0.5.0', '0.6.0']

for (const release of Object.keys(releases).filter((it) => isOldRelease(it) && (runsAllVariants || !onlyInFullTier.includes(it))))
  test(`a stop and a start from ${release} lose nothing, and give all features`, { skip: withoutHistory(releases[release]) }, (t) =>
    underLoad(t, release, 'kraft', (cluster, progress) => stopAndStart(release, cluster, progress)),
  )
