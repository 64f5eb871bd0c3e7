// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../../base/prng.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { ask, createTopic, requestMs } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'
import type { ServerSettings } from '../../../sim/zookeeper/server-settings.ts'
import { ZooKeeperClient } from '../client/client.ts'
import { permissions, worldAll, worldRead } from '../client/wire/records.ts'

interface Setup {
  readonly nodes?: number
  readonly chroot?: string
  readonly sessionTimeoutMs?: number
}

function worldWith(settings: Partial<ServerSettings>, { nodes = 2, chroot = '/kafka', sessionTimeoutMs = 3_000 }: Setup = {}) {
  const properties = { 'zookeeper.connect': `zk-1:2181${chroot}`, 'zookeeper.session.timeout.ms': String(sessionTimeoutMs) }
  const world = new ClusterWorld(nodes, 1, properties, { quorum: 'zookeeper', survivesCrashes: true, ensemble: { size: 1, settings } })
  const { ensemble } = world
  assert.ok(ensemble !== null)
  const below = (path: string) => ensemble.nodes.paths().filter((it) => it.startsWith(`${chroot}${path}`))
  return {
    world,
    ensemble,
    below,
    epoch: () => Number(ensemble.nodes.get(`${chroot}/controller_epoch`)?.data.toString()),
    logged: (pattern: RegExp) => world.lines.filter((line) => pattern.test(line)),
    connections: () => ensemble.members.reduce((sum, it) => sum + it.connectionsAccepted, 0),
  }
}

/** Sends CreateTopics once. The partitions are assigned to node 2, so that node 1 need not create their logs. */
async function tryCreate(world: ClusterWorld, name: string, partitions: number, configs: Readonly<Record<string, string>> = {}) {
  const assignments = Array.from({ length: partitions }, (_, partitionIndex) => ({ partitionIndex, brokerIds: [2] }))
  const topic = { name, numPartitions: -1, replicationFactor: -1, assignments }
  const topics = [{ ...topic, configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })) }]
  const peer = world.peer(1)
  try {
    const body = { topics, timeoutMs: requestMs, validateOnly: false }
    const [result] = (await peer.request(apis.createTopics, 7, body, { timeoutMs: requestMs })).topics
    return { errorCode: result?.errorCode, errorMessage: result?.errorMessage ?? '' }
  } finally {
    peer.close()
  }
}

/** A valid topic configuration of about this size. */
const configOf = (bytes: number) => ({ 'leader.replication.throttled.replicas': Array.from({ length: bytes / 4 }, () => '0:1').join(',') })

/** Replaces the controller, so that the next one loads the znodes. Returns the partition counts that it finds. */
async function topicsAfterFailover(world: ClusterWorld): Promise<Record<string, number>> {
  const old = world.activeController()
  assert.ok(old !== null)
  world.kill(old)
  await world.until(() => world.activeController() !== null, 20_000)
  return Object.fromEntries([...world.image().topics.all()].map((it) => [it.name, it.partitions.length]))
}

/** Starts the only node and returns why its start failed. */
async function startFailure(world: ClusterWorld): Promise<string> {
  const instance = world.start(1)
  await world.until(() => instance.failure !== null, 20_000)
  return instance.failure ?? ''
}

for (const [requestBytesMax, partitions, chrootLength] of [
  [128 * 1024, 600, 6],
  [16 * 1024, 100, 6],
  [4 * 1024, 30, 230],
  [0xf_ffff, 800, 230],
  [0xf_ffff, 200, 2_000],
] as const) {
  test(`a topic of ${partitions} partitions is created with jute.maxbuffer=${requestBytesMax} and a chroot of ${chrootLength} characters`, async () => {
    const { world, epoch, below, logged } = worldWith({ requestBytesMax }, { chroot: '/'.padEnd(chrootLength, 'c') })
    await world.startAll()
    const results = await world.run(Promise.all([tryCreate(world, 'large', partitions), tryCreate(world, 'small', 1)]))
    assert.deepEqual(
      results.map((it) => it.errorCode),
      [ErrorCode.NONE, ErrorCode.NONE],
    )
    assert.equal(logged(/zookeeper-write-delayed: .*jute\.maxbuffer/).length, requestBytesMax < 0xf_ffff ? 1 : 0)
    await world.until(() => below('/odradek/journal/').length === 0, 5_000)
    const deleted = await ask(world, 1, apis.deleteTopics, { topics: [{ name: 'small' }], timeoutMs: requestMs })
    assert.equal(deleted.responses[0]?.errorCode, ErrorCode.NONE)
    assert.equal(epoch(), 1)
    assert.deepEqual(await topicsAfterFailover(world), { large: partitions })
  })
}

test('a znode above jute.maxbuffer fails its own request, and succeeds once the limit is raised', async () => {
  const { world, ensemble, epoch, below, logged } = worldWith({ requestBytesMax: 16 * 1024 })
  await world.startAll()
  const failing = tryCreate(world, 'large', 3, configOf(20_000))
  await world.clock.advance(20)
  const [large, small] = await world.run(Promise.all([failing, tryCreate(world, 'small', 1)]))
  assert.equal(large.errorCode, ErrorCode.UNKNOWN_SERVER_ERROR)
  assert.match(large.errorMessage, /znode \/config\/topics\/large \(\d+ bytes\) is too large.*jute\.maxbuffer/)
  assert.equal(small.errorCode, ErrorCode.NONE)
  assert.equal(logged(/error znode-too-large: .*\/config\/topics\/large.*jute\.maxbuffer/).length, 1)
  assert.deepEqual([...below('/odradek/journal/'), ...below('/brokers/topics/large')], [])
  ensemble.settings.requestBytesMax = 128 * 1024
  assert.equal((await world.run(tryCreate(world, 'large', 2, configOf(20_000)))).errorCode, ErrorCode.NONE)
  assert.equal(epoch(), 1)
  assert.deepEqual(await topicsAfterFailover(world), { large: 2, small: 1 })
})

test('an exceeded quota fails the request that needs more znodes, and deleting a topic frees quota', async () => {
  const { world, ensemble, epoch, below, logged } = worldWith({})
  await world.startAll()
  await createTopic(world, 'old', 1, {}, 5)
  ensemble.settings.quota = { path: '/kafka', countMax: below('').length }
  const result = await world.run(tryCreate(world, 'new', 1))
  assert.equal(result.errorCode, ErrorCode.UNKNOWN_SERVER_ERROR)
  assert.match(result.errorMessage, /quotaExceeded at \/brokers\/topics\/new.*setquota/)
  assert.equal(logged(/error zookeeper-write-rejected: .*quota/).length, 1)
  const deleted = await ask(world, 1, apis.deleteTopics, { topics: [{ name: 'old' }], timeoutMs: requestMs })
  assert.equal(deleted.responses[0]?.errorCode, ErrorCode.NONE)
  assert.equal((await world.run(tryCreate(world, 'new', 1))).errorCode, ErrorCode.NONE)
  assert.equal(epoch(), 1)
  assert.deepEqual(await topicsAfterFailover(world), { new: 1 })
})

for (const [name, quota] of [
  ['in the journal', { path: '/kafka', bytesMax: 30_000 }],
  ['at the first of its znodes', { path: '/kafka/brokers/topics', countMax: 1 }],
  ['after some of its znodes', { path: '/kafka', countMax: 400 }],
  ['after some of its bytes', { path: '/kafka/odradek/topics', bytesMax: 2_000 }],
] as const) {
  test(`a batch of several multis that exceeds a quota ${name} leaves no trace`, async () => {
    const { world, ensemble, epoch, below } = worldWith({})
    await world.startAll()
    await world.clock.advance(500)
    const znodes = () => below('').map((path) => [path, ensemble.nodes.get(path)?.data.toString()])
    const before = znodes()
    ensemble.settings.quota = quota
    const result = await world.run(tryCreate(world, 'l'.repeat(249), 900))
    assert.match(result.errorMessage, /quotaExceeded/)
    assert.deepEqual(znodes(), before)
    ensemble.settings.quota = null
    assert.equal((await world.run(tryCreate(world, 'small', 1))).errorCode, ErrorCode.NONE)
    assert.equal(epoch(), 1)
    assert.deepEqual(await topicsAfterFailover(world), { small: 1 })
  })
}

test('a controller crash during a rejected batch leaves the whole topic or none of it', async () => {
  const outcomes = new Set<number | undefined>()
  // The number of multis that the server receives before the crash: through journal, apply, undo and cleanup
  for (let multis = 1; multis <= 31; multis += 3) {
    const { world, ensemble, below } = worldWith({ requestBytesMax: 8 * 1024 })
    await world.startAll()
    const controller = world.activeController() ?? -1
    let left = multis
    ensemble.settings.quota = { path: '/kafka/brokers/topics', countMax: 50 }
    ensemble.settings.throttles = ({ op }) => op === 'multi' && (left -= 1) < 0
    const peer = world.controllerPeer(controller)
    const topics = [{ name: 'large', numPartitions: 40, replicationFactor: 1, assignments: [], configs: [] }]
    let hasResponse = false
    const done = (): boolean => (hasResponse = true)
    peer.request(apis.createTopics, 7, { topics, timeoutMs: requestMs, validateOnly: false }, { timeoutMs: requestMs }).then(done, done)
    await world.until(() => left < 0 || hasResponse, requestMs)
    world.kill(controller)
    Object.assign(ensemble.settings, { quota: null, throttles: () => false })
    await world.until(() => world.activeController() !== null && below('/odradek/journal/').length === 0, 20_000)
    const partitions = world.image().topics.byName('large')?.partitions.length
    assert.equal(below('/brokers/topics/large').length, partitions === undefined ? 0 : 2 + 2 * 40)
    outcomes.add(partitions)
    peer.close()
  }
  assert.deepEqual(outcomes, new Set([undefined, 40]))
})

test('a broker that a quota keeps from registering does not depose the controller, and joins when the quota is raised', async () => {
  const { world, ensemble, epoch, logged } = worldWith({})
  world.start(1)
  await world.until(() => world.node(1).incarnation?.started === true, 10_000)
  ensemble.settings.quota = { path: '/kafka/odradek/brokers', countMax: 2 }
  world.start(2)
  await world.clock.advance(10_000)
  const rejections = logged(/zookeeper-write-rejected: .*quotaExceeded at \/odradek\/brokers\/2/).length
  assert.ok(rejections > 0 && rejections < 30, `${rejections} rejections`)
  ensemble.settings.quota = null
  await world.untilAllServe()
  assert.equal(epoch(), 1)
})

test('throttled requests are retried: the cluster starts, writes and fails over with one election each', async () => {
  const prng = new Prng(7)
  const { world, epoch, logged } = worldWith({ throttles: () => prng.chance(0.2) })
  await world.startAll(60_000)
  for (let at = 0; at < 20; at += 1) assert.equal((await world.run(tryCreate(world, `t${at}`, 3))).errorCode, ErrorCode.NONE)
  assert.equal(epoch(), 1)
  assert.equal(logged(/zookeeper-write-delayed: .*throttled_op_wait_time/).length, 1)
  assert.equal(Object.keys(await topicsAfterFailover(world)).length, 20)
  assert.equal(epoch(), 2)
})

for (const persistentWatches of ['version3.5', 'watchManagerOptimized'] as const) {
  test(`without persistent watches (${persistentWatches}) every controller failover is noticed`, async () => {
    const { world, epoch, logged, connections } = worldWith({ persistentWatches }, { nodes: 3 })
    await world.startAll()
    const before = connections()
    for (const expected of [2, 3, 4]) {
      const old = world.activeController() ?? -1
      await world.stop(old)
      await world.until(() => world.activeController() !== null, 1_000)
      assert.equal(epoch(), expected)
      world.start(old)
      await world.untilAllServe()
      await createTopic(world, `t${expected}`, 3)
    }
    // Three restarts with two sessions each. Version 3.5 closes the first connection of every session
    assert.equal(connections() - before, persistentWatches === 'version3.5' ? 12 : 6)
    assert.equal(logged(/zookeeper-standard-watches/).length, 6 * 2)
    assert.deepEqual(logged(/zookeeper-refuses/), [])
  })

  test(`sessions survive a server restart that removes persistent watches (${persistentWatches})`, async () => {
    const { world, ensemble, epoch } = worldWith({})
    await world.startAll()
    ensemble.kill(0)
    ensemble.settings.persistentWatches = persistentWatches
    ensemble.launch(0)
    await world.clock.advance(5_000)
    await createTopic(world, 'orders', 2)
    assert.equal(epoch(), 1)
    assert.deepEqual(await topicsAfterFailover(world), { orders: 1 })
  })
}

test('a client backs off when the server closes every connection after the handshake', async () => {
  const { world, connections } = worldWith({ persistentWatches: 'version3.5' })
  const zk = new ZooKeeperClient(world.clientPorts(), { connect: 'zk-1:2181', sessionTimeoutMs: 3_000 })
  zk.start({ onSession: (state) => void (state === 'connected' && zk.watch('/a').catch(() => {})), onWatch: () => {} })
  await world.clock.advance(10_000)
  assert.ok(connections() > 10 && connections() < 60, `${connections()} connections`)
})

for (const [name, settings, cause] of [
  ['required SASL', { requiresSasl: true }, /require authentication.*Add a Client section/],
  ['a read-only server', { isReadOnly: true }, /is in read-only mode/],
  ['maxClientCnxns', { connectionsMax: 1 }, /maxClientCnxns/],
] as const) {
  test(`a node that cannot start because of ${name} names the cause`, async () => {
    const { world, connections, logged } = worldWith(settings, { nodes: 1 })
    assert.match(await startFailure(world), cause)
    assert.deepEqual(logged(/rejected the credentials/), [])
    assert.ok(connections() < 60, `${connections()} connections`)
  })
}

test('a running node logs that the servers require SASL, and recovers when they stop requiring it', async () => {
  const { world, ensemble, logged } = worldWith({}, { nodes: 1, chroot: '' })
  await world.startAll()
  ensemble.settings.requiresSasl = true
  await world.until(() => logged(/error zookeeper-auth-failed: .*Add a Client section/).length > 0, 5_000)
  ensemble.settings.requiresSasl = false
  await world.clock.advance(15_000)
  await createTopic(world, 'orders', 1)
  assert.deepEqual(logged(/rejected the credentials/), [])
})

test('a node that may not create its chroot names the znode and the ACL', async () => {
  const { world, ensemble } = worldWith({}, { nodes: 1, chroot: '/locked/a/kafka' })
  await world.until(() => ensemble.isHealthy, 5_000)
  ensemble.create('/locked', [worldRead])
  assert.match(await startFailure(world), /Cannot create the chroot.*noAuth at \/locked\/a\. The ACL/)
})

test('an ACL that forbids one change fails that request only', async () => {
  const { world, ensemble, epoch } = worldWith({})
  await world.until(() => ensemble.isHealthy, 5_000)
  for (const path of ['/kafka', '/kafka/config']) ensemble.create(path, [worldAll])
  ensemble.create('/kafka/config/topics', [{ ...worldAll, permissions: permissions.all - permissions.create }])
  await world.startAll()
  const result = await world.run(tryCreate(world, 'configured', 1, { 'retention.ms': '1000' }))
  assert.match(result.errorMessage, /noAuth at \/config\/topics\/configured\. The ACL/)
  assert.equal(epoch(), 1)
})

test('an ACL that forbids a takeover is logged, and the session timeout replaces the killed controller', async () => {
  const { world, ensemble, epoch, logged } = worldWith({})
  await world.until(() => ensemble.isHealthy, 5_000)
  ensemble.create('/kafka', [{ ...worldAll, permissions: permissions.all - permissions.delete }])
  await world.startAll()
  world.kill(world.activeController() ?? 0)
  await world.clock.advance(1_000)
  assert.equal(epoch(), 1)
  assert.equal(logged(/zookeeper-refuses: .*noAuth at \/controller\. The ACL/).length, 1)
  await world.until(() => epoch() === 2, 5_000)
})

test('a node that may not read the metadata stands for election less and less often', async () => {
  const { world, ensemble, epoch, logged } = worldWith({}, { nodes: 1 })
  await world.until(() => ensemble.isHealthy, 5_000)
  for (const path of ['/kafka', '/kafka/config']) ensemble.create(path, [worldAll])
  ensemble.create('/kafka/config/users', [{ ...worldAll, permissions: permissions.write }])
  world.start(1)
  await world.clock.advance(50_000)
  assert.ok(epoch() <= 6, `epoch ${epoch()}`)
  assert.equal(logged(/zookeeper-refuses: .*noAuth at \/config\/users\. The ACL/).length, 1)
})

for (const [sessionTimeoutMs, granted] of [
  [100, /500 ms, the servers' minSessionTimeout/],
  [60_000, /5000 ms, the servers' maxSessionTimeout/],
] as const) {
  test(`a session timeout of ${sessionTimeoutMs} ms is replaced by the servers' bound, with a warning`, async () => {
    const { world, ensemble, logged } = worldWith({}, { nodes: 1, sessionTimeoutMs })
    await world.until(() => ensemble.isHealthy, 5_000)
    await world.startAll()
    await createTopic(world, 'orders', 1)
    assert.match(logged(/warn zookeeper-session-timeout/)[0] ?? '', granted)
  })
}
