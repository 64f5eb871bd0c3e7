// @tier integration
// @always stored data
// @seconds 35
// Migrates a cluster from ZooKeeper mode to KRaft and back under a stock producer. No acknowledged record may be lost, and clients must see
// the same state afterwards. An interrupted migration must leave the cluster usable in its old mode, and must succeed when repeated.
import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { startCluster } from '../../rig/cluster.mjs'
import { Java } from '../../rig/java.mjs'
import { without } from '../../rig/peers.mjs'
import { startEnsemble } from './ensemble.mjs'
import { configuration, migrate, longTimeouts, startOn, stopGracefully, writeBothConfigurations } from './migrating.mjs'

const assertSucceeded = (/** @type {Awaited<ReturnType<typeof migrate>>} */ { code, out, err }) => assert.equal(code, 0, out + err)

describe('a cluster of three nodes', { skip: without('java', 'zookeeper'), timeout: 900_000 }, () => {
  /** @type {Awaited<ReturnType<typeof startEnsemble>>} */
  let ensemble
  /** @type {Awaited<ReturnType<typeof startCluster>>} */
  let cluster
  const java = new Java()
  let connect = ''

  before(async () => {
    ensemble = await startEnsemble({ size: 1 })
    connect = `${ensemble.connect}/kafka`
    cluster = await startCluster({
      properties: { 'zookeeper.connect': connect, 'zookeeper.session.timeout.ms': 3000, 'offsets.topic.num.partitions': 3 },
    })
    writeBothConfigurations(cluster, connect)
  })
  after(async () => {
    await java.kill()
    await cluster?.stop()
    await ensemble?.remove()
  })

  /** @param {string} what @param {object} [options] */
  const run = (what, options = {}) => java.run(what, { bootstrap: cluster.bootstrap, ...options })
  const records = async () => {
    const { kept } = await run('tellTopics', { topics: [{ topic: 'kept' }] })
    return { ...kept, records: kept.records.sort((a, b) => a.partition - b.partition || a.offset - b.offset) }
  }
  const visibleState = async () => ({
    kept: await records(),
    cluster: (await run('describeCluster')).clusterId,
    groups: await run('groupOffsets', { groups: ['readers'] }),
    configs: await run('describeConfigs', { type: 'TOPIC', name: 'kept' }),
  })

  const identities = () => cluster.nodes.map((it) => readFileSync(join(cluster.dataDir, `data-${it.id}`, 'meta.properties'), 'utf8'))

  /** @param {(typeof cluster.nodes)[number]} node @param {'kraft' | 'zookeeper'} side @param {RegExp} pattern */
  const assertStartFails = async (node, side, pattern) => {
    node.file = configuration(node, side)
    node.spawn()
    await node.waitDown(60_000)
    assert.match(node.logTail(), pattern)
  }

  test('migrates to KRaft and back under a running producer', async () => {
    await run('createTopic', { topic: 'kept', partitions: 3, replicationFactor: 3, configs: { 'retention.ms': 123456789 } })
    await run('createTopic', { topic: 'load', partitions: 2, replicationFactor: 3 })
    await run('produceMany', { topic: 'kept', count: 500, size: 40 })
    await run('alterGroupOffsets', { group: 'readers', offsets: { 'kept-0': { offset: 10, leaderEpoch: 0, metadata: 'here' } } })
    // One batch in flight: producer snapshots keep only each producer's last batch, so after a full restart the retry of an earlier batch
    // is not recognized as a duplicate.
    const props = { ...longTimeouts, 'max.in.flight.requests.per.connection': '1' }
    await run('loadStart', { topic: 'load', partitions: [0, 1], intervalMs: 100, props })
    const first = await visibleState()

    const node = cluster.node(1)
    assert.match((await migrate(node, 'from-zookeeper', connect, ['--check'])).err, /in use by another process/)
    node.kill('SIGTERM')
    await node.waitDown(60_000)
    assert.match((await migrate(node, 'from-zookeeper', connect)).err, /Brokers are running: 2, 3/)
    await stopGracefully(cluster)
    const before = identities()
    assert.match((await migrate(node, 'from-zookeeper', connect, ['--check'])).out, /Nothing was changed/)
    assert.match((await migrate(node, 'from-zookeeper', `${connect}/wrong`)).err, /chroot of .*wrong does not exist/)
    const blocker = join(cluster.dataDir, 'data-1', 'meta.properties.now.tmp')
    mkdirSync(blocker)
    assert.notEqual((await migrate(node, 'from-zookeeper', connect)).code, 0)
    rmSync(blocker, { recursive: true })
    assert.deepEqual(identities(), before)
    await startOn(cluster, 'zookeeper')
    assert.deepEqual(await visibleState(), first)

    await stopGracefully(cluster)
    for (const each of cluster.nodes) assertSucceeded(await migrate(each, 'from-zookeeper', connect))
    await assertStartFails(node, 'zookeeper', /belongs to a KRaft cluster/)
    await startOn(cluster, 'kraft')
    assert.deepEqual(await visibleState(), first)
    await run('createTopic', { topic: 'born-in-kraft', partitions: 1, replicationFactor: 3 })

    await stopGracefully(cluster)
    const back = `${ensemble.connect}/back`
    // First kill a migration that is waiting for a majority, then one that is writing or has written the metadata.
    const alone = await migrate(node, 'to-zookeeper', back, [], (output) => output.includes('Waiting for a majority'))
    assert.equal(alone.signal, 'SIGKILL')
    await startOn(cluster, 'kraft')
    assert.deepEqual(await visibleState(), first)
    await stopGracefully(cluster)
    let deaths = 0
    const firstWriter = (/** @type {string} */ output) => output.includes('Writing the metadata') && (deaths += 1) === 1
    const killed = await Promise.all(cluster.nodes.map((each) => migrate(each, 'to-zookeeper', back, [], firstWriter)))
    assert.equal(killed.filter((it) => it.signal === 'SIGKILL').length, 1)
    const late = cluster.nodes.filter((_, at) => killed[at]?.code !== 0)
    for (const each of await Promise.all(late.map((it) => migrate(it, 'to-zookeeper', back)))) assertSucceeded(each)
    await assertStartFails(node, 'kraft', /belongs to a ZooKeeper cluster/)
    writeBothConfigurations(cluster, back)
    await startOn(cluster, 'zookeeper')
    assert.deepEqual(await visibleState(), first)
    assert.ok((await run('listTopics')).includes('born-in-kraft'))

    const { errors } = await run('loadStop')
    assert.deepEqual(errors, {})
    const { lost, doubled, disordered, misplaced, read } = await run('loadVerify')
    assert.deepEqual({ lost, doubled, disordered, misplaced }, { lost: 0, doubled: 0, disordered: 0, misplaced: 0 })
    assert.ok(read > 0)
  })
})
