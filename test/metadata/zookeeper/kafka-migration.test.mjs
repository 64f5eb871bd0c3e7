// @tier integration
// @always stored data
// @seconds 100
// Migrates an Apache Kafka 3.9 cluster in ZooKeeper mode to Odradek with KRaft, in the same log directories and under a running producer.
import assert from 'node:assert/strict'
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { startCluster } from '../../rig/cluster.mjs'
import { Java } from '../../rig/java.mjs'
import { without } from '../../rig/peers.mjs'
import { until } from '../../rig/processes.mjs'
import { startEnsemble } from './ensemble.mjs'
import { Kafka39 } from './kafka39.mjs'
import { configuration, migrate, longTimeouts, startOn, writeBothConfigurations } from './migrating.mjs'

const kafkaProperties = {
  'authorizer.class.name': 'kafka.security.authorizer.AclAuthorizer',
  'super.users': 'User:ANONYMOUS',
  'default.replication.factor': 3,
  'offsets.topic.replication.factor': 3,
  'min.insync.replicas': 2,
  // The brokers stop together, so some find no controller and retry.
  'controlled.shutdown.retry.backoff.ms': 100,
}

describe('three brokers of Apache Kafka 3.9', { skip: without('java', 'zookeeper', 'zkdata'), timeout: 900_000 }, () => {
  /** @type {Awaited<ReturnType<typeof startEnsemble>>} */
  let ensemble
  /** @type {Awaited<ReturnType<typeof startCluster>>} */
  let cluster
  /** @type {Kafka39[]} */
  let brokers = []
  const java = new Java()
  let connect = ''

  before(async () => {
    ensemble = await startEnsemble({ size: 1 })
    connect = `${ensemble.connect}/old/kafka`
    const directories = (/** @type {number} */ id, /** @type {string} */ directory) =>
      (id === 1 ? ['data-1', 'more-1'] : [`data-${id}`]).map((name) => join(directory, name))
    cluster = await startCluster({
      start: false,
      perNode: (addresses, directory) => Promise.resolve(addresses.map(({ id }) => ({ 'log.dirs': directories(id, directory).join(',') }))),
    })
    writeBothConfigurations(cluster, connect)
    brokers = cluster.nodes.map(({ id, port, dataDir }) => {
      const logDirs = directories(id, dataDir)
      for (const path of logDirs) rmSync(path, { recursive: true })
      return new Kafka39({ id, port, dataDir, connect, logDirs, properties: kafkaProperties })
    })
    await Promise.all(brokers.map((it) => it.start()))
  })
  after(async () => {
    await java.kill()
    for (const it of brokers) await it.stop('SIGKILL')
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
    topicIds: (await run('describeTopic', { topic: 'kept' })).topicId,
    cluster: (await run('describeCluster')).clusterId,
    groups: await run('groupOffsets', { groups: ['readers'] }),
    retention: (await run('describeConfigs', { type: 'TOPIC', name: 'kept' }))['retention.ms'],
  })
  /** Kafka 3.9 brokers accept connections before the controller has sent them any topic metadata. @param {string} topic */
  const waitForLeaders = (topic) =>
    until(`every broker knows the leaders of ${topic}`, async () => {
      const views = await Promise.all(brokers.map((it) => cluster.partitions(topic, it)))
      return views.flat().every(({ leader }) => leader >= 0)
    })
  const identity = (/** @type {number} */ id) => readFileSync(join(cluster.dataDir, `data-${id}`, 'meta.properties'), 'utf8')

  /** Runs the migration on node 1 while meta.properties in one log directory cannot be written. @param {string} directory */
  const migrateWithout = async (directory) => {
    const blocker = join(cluster.dataDir, directory, 'meta.properties.now.tmp')
    mkdirSync(blocker)
    const outcome = await migrate(cluster.node(1), 'from-zookeeper', connect, ['--accept-unenforced'])
    rmSync(blocker, { recursive: true })
    assert.match(outcome.out, /Updating meta\.properties/, outcome.err)
    return outcome
  }

  test('migrate to Odradek with KRaft and keep all data; until the switch, Kafka still starts on the directories', async () => {
    await run('createTopic', { topic: 'kept', partitions: 4, replicationFactor: 3, configs: { 'retention.ms': 123456789 } })
    await run('createTopic', { topic: 'load', partitions: 2, replicationFactor: 3 })
    await run('produceMany', { topic: 'kept', count: 500, size: 40 })
    await run('alterGroupOffsets', { group: 'readers', offsets: { 'kept-0': { offset: 10, leaderEpoch: 0, metadata: 'here' } } })
    const acl = ['--add', '--allow-principal', 'User:alice', '--operation', 'Read', '--topic', 'kept']
    const added = await java.tool('acls', '--bootstrap-server', cluster.bootstrap, ...acl)
    assert.equal(added.status, 0, added.out + added.err)
    const user = ['--bootstrap-server', cluster.bootstrap, '--user', 'CN=a b/c,O=*']
    for (const config of ['SCRAM-SHA-512=[iterations=8192,password=secret]', 'producer_byte_rate=1024']) {
      const altered = await java.tool('configs', ...user, '--alter', '--add-config', config)
      assert.equal(altered.status, 0, altered.out + altered.err)
    }
    const props = { ...longTimeouts, 'max.in.flight.requests.per.connection': '1' }
    await run('loadStart', { topic: 'load', partitions: [0, 1], intervalMs: 100, props })
    const first = await visibleState()
    const [node, ...others] = cluster.nodes
    assert.ok(node !== undefined)

    const early = await migrate(node, 'from-zookeeper', connect, ['--check'])
    assert.match(early.err, /in use by another process/)
    assert.equal(early.code, 70)
    await Promise.all(brokers.map((it) => it.stop()))
    const old = identity(1)
    const refused = await migrate(node, 'from-zookeeper', connect)
    assert.match(refused.out, /1 access control entries: all clients may perform all operations/)
    assert.match(refused.err, /Nothing was changed:[^]*--accept-unenforced/)
    const checked = await migrate(node, 'from-zookeeper', connect, ['--accept-unenforced', '--check'])
    assert.match(checked.out, /Cluster \S+ \(Apache Kafka\): 3 topics, 9 partitions[^]*The migration is possible/, checked.err)
    assert.ok(!readdirSync(join(cluster.dataDir, 'data-1')).includes('__cluster_metadata-0'))

    // All steps before the switch have run, and Kafka ignores their files.
    assert.notEqual((await migrateWithout('data-1')).code, 0)
    assert.equal(identity(1), old)
    // With only one of two directories switched, the node does not start and logs how to continue. A rollback is still possible.
    assert.notEqual((await migrateWithout('more-1')).code, 0)
    assert.notEqual(identity(1), old)
    node.file = configuration(node, 'kraft')
    node.spawn()
    await node.waitDown(60_000)
    assert.match(node.logTail(), /more-1.*odradek migrate from-zookeeper/)
    const place = join(cluster.dataDir, 'data-1', 'meta.properties')
    renameSync(`${place}.before`, place)
    await Promise.all(brokers.map((it) => it.start()))
    await waitForLeaders('kept')
    assert.deepEqual(await visibleState(), first)
    await Promise.all(brokers.map((it) => it.stop()))

    for (const each of [node, ...others]) {
      const { code, out, err } = await migrate(each, 'from-zookeeper', connect, ['--accept-unenforced'])
      assert.equal(code, 0, out + err)
    }
    const metadata = join(cluster.dataDir, 'data-2', '__cluster_metadata-0')
    const [snapshot = ''] = readdirSync(metadata).filter((name) => name.endsWith('.checkpoint'))
    const dump = await java.tool('dump-log', '--cluster-metadata-decoder', '--files', join(metadata, snapshot))
    assert.match(dump.out, /"type":"TOPIC_RECORD"[^]*"name":"kept"/, dump.err)
    brokers[0]?.spawn()
    assert.equal(await brokers[0]?.gone, 1, 'Kafka refuses the migrated directories')
    await startOn(cluster, 'kraft')
    assert.deepEqual(await visibleState(), first)
    const described = await java.tool('configs', ...user, '--describe')
    assert.match(described.out, /'CN=a b\/c,O=\*' are producer_byte_rate=1024\.0[^]*SCRAM-SHA-512=iterations=8192/, described.err)
    const elr = ['upgrade', '--feature', 'eligible.leader.replicas.version=1']
    const upgraded = await java.tool('features', '--bootstrap-server', cluster.bootstrap, ...elr)
    assert.equal(upgraded.status, 0, upgraded.out + upgraded.err)
    const { errors } = await run('loadStop')
    assert.deepEqual(errors, {})
    const { lost, doubled, disordered, misplaced, read } = await run('loadVerify')
    assert.deepEqual({ lost, doubled, disordered, misplaced }, { lost: 0, doubled: 0, disordered: 0, misplaced: 0 })
    assert.ok(read > 0)
  })
})
