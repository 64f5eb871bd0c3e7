// @tier integration
// @needs npm-registry
// @alone keeps both cores busy
// @seconds 85
// A cluster of each release becomes a cluster of this build, one node at a time and under load.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { ErrorCode } from '../../rig/build.mjs'
import { startCluster, until } from '../../rig/cluster.mjs'
import { releases, withoutHistory } from '../../rig/released.mjs'
import { assertTransactions, loadProperties, startLoad } from '../../rig/steady-load.mjs'
import { firstOffsetOnDisk, offsetsAt, positions } from '../../rig/tiered-cluster.mjs'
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
  'remote.log.manager.task.interval.ms': 300,
})

async function enableTiering(cluster, topic) {
  const settings = { 'remote.storage.enable': 'true', 'local.retention.ms': '1', 'segment.ms': '500' }
  const configs = Object.entries(settings).map(([name, value]) => ({ name, value, configOperation: 0 }))
  const resources = [{ resourceType: 2, resourceName: topic, configs }]
  const { responses } = await cluster.ask('incrementalAlterConfigs', 1, { resources, validateOnly: false })
  assert.equal(responses[0].errorCode, ErrorCode.NONE)
}

/** Each release must accept the uploads of the other one in order to delete its local segments. */
async function waitUntilTiered(cluster, topic) {
  const ends = await offsetsAt(cluster, topic, positions.end)
  const haveLeft = (node) => ends.every((end, partition) => firstOffsetOnDisk(node, topic, partition) >= end)
  await until('the records so far have left every disk', () => cluster.nodes.every(haveLeft))
}

async function upgradeFrom(release, t) {
  const isTiered = !['0.1.0', '0.2.0'].includes(release)
  const bucket = mkdtempSync(join(tmpdir(), 'odradek-upgrade-'))
  const properties = { ...loadProperties, ...(isTiered && tieringProperties(bucket)) }
  const cluster = await startCluster({ kinds: [release, release, release], security: 'plaintext', properties })
  let load
  t.after(() => {
    load?.cancel()
    return cluster.stop().finally(() => rmSync(bucket, { recursive: true }))
  })
  try {
    load = await startLoad(cluster)
    if (isTiered) await enableTiering(cluster, load.topic)
    const progress = async () => {
      await load.progress()
      if (isTiered) await waitUntilTiered(cluster, load.topic)
    }
    await progress()
    const swap = async (node, kind) => {
      await cluster.swap(node, kind)
      await cluster.waitReady()
      await progress()
    }

    const lacksLevels = ['0.1.0', '0.2.0'].includes(release)
    // The first two steps have new brokers under an old controller.
    const active = await cluster.activeController()
    const [first, second] = cluster.nodes.filter((it) => it !== active)
    await swap(first, 'odradek')
    await swap(second, 'odradek')
    // Restarting the old node transfers the quorum leadership, so that an old broker runs under a new controller.
    await swap(active, release)
    t.diagnostic(`the active controller of the last mixed step: ${(await cluster.activeController()).kind}`)
    if (lacksLevels)
      assert.equal(await upgradeFeatures(first), ErrorCode.INVALID_UPDATE_VERSION, 'an old node prevents the feature upgrade')
    // A rollback of one node leaves its stored metadata position behind.
    if (!lacksLevels) for (const kind of [release, 'odradek']) await swap(first, kind)
    if (release !== '0.1.0') await assertTransactions(cluster, 'mixed-transactions')
    await swap(active, 'odradek')
    assert.equal(await hasNewLevels(first), !lacksLevels, 'only an operator upgrades the levels')

    await until('the feature upgrade succeeds', async () => (await upgradeFeatures(first)) === ErrorCode.NONE)
    for (const node of cluster.nodes) await until(`node ${node.id} reports the new levels`, () => hasNewLevels(node))
    await assertTransactions(cluster, 'transactions')
    await load.progress()
    t.diagnostic(`${await load.verify()} acknowledged records`)
    for (const node of cluster.nodes)
      assert.doesNotMatch(node.logTail(Infinity), /\((metadata-conflict|records-set-aside|remote-segment-damaged|remote-history-\w+)\)/)
  } catch (error) {
    t.diagnostic(cluster.logTails())
    throw error
  }
}

for (const [release, commit] of Object.entries(releases))
  test(`a rolling upgrade from ${release} loses nothing, and then has all features`, { skip: withoutHistory(commit) }, (t) =>
    upgradeFrom(release, t),
  )
