// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createQueue } from '../../admin/queues/create-queue.ts'
import { startCluster } from '../../client/fixture.test.ts'
import { IncidentFold } from '../../admin/incidents/fold.ts'
import { listGroups } from '../../admin/groups/list-groups.ts'
import { changeConfigs } from '../../admin/propagation.ts'
import { deleteQueue, planQueueDeletion } from '../../admin/queues/delete-queue.ts'
import { purgeQueue } from '../../admin/queues/purge-queue.ts'
import { alterQuotas } from '../../admin/quotas.ts'
import { MetricWriter } from '../../base/metrics/writer.ts'
import { TransactionalProducer } from '../../client/records/transactional-producer.ts'
import { moverHostOf } from '../metadata/mover-placement.ts'
import { TRANSACTIONS_TOPIC } from '../../protocol/internal-topics.ts'
import { loseStateFrom, stateLogEnd } from '../../sim/transaction-loss/cluster.ts'
import { describeQueue } from '../../admin/queues/describe-queue.ts'
import { ResourceType } from '../../metadata/configs-image.ts'
import { withoutFsync } from '../../sim/without-fsync.ts'

async function start(options: Parameters<typeof startCluster>[0] = {}) {
  const failures: string[] = []
  const warnings = ['queue-mover-failed', 'broker-clock-skew']
  const cluster = await startCluster({
    ...options,
    onLine: (it) => {
      if (warnings.includes(it.event)) failures.push(it.message)
    },
  })
  const { world, admin, run } = cluster
  const { client } = await cluster.open({ clientId: 'app' })
  await run(createQueue(admin, { name: 'jobs', jobDelays: true, replicationFactor: options.brokers ?? 1 }))
  const arrived: { readonly key: string; readonly at: number; readonly due: number }[] = []
  const consumer = client.consume({ topics: ['jobs'] }, ({ key, headers }) => {
    arrived.push({ key: String(key), at: world.clock.wall(), due: Number(String(headers['__job.due'])) })
  })
  await run(consumer.ready)
  const dueTimes = new Map<string, number>()
  const send = (...delays: number[]) => {
    const jobs = delays.map((delay, at) => ({ key: String(dueTimes.size + at), value: 'job', delay }))
    for (const { key, delay } of jobs) dueTimes.set(key, Math.floor(world.clock.wall()) + delay)
    return run(client.send('jobs', jobs))
  }
  const expectAll = async (lateMsMax: number): Promise<void> => {
    await world.clock.advance(Math.max(0, Math.max(...dueTimes.values()) + lateMsMax - world.clock.wall()))
    assert.deepEqual(arrived.map((it) => it.key).sort(), [...dueTimes.keys()].sort())
    for (const { key, at } of arrived) {
      const lateMs = at - (dueTimes.get(key) ?? NaN)
      assert.ok(lateMs >= 0 && lateMs <= lateMsMax, `job ${key} is ${lateMs} ms late`)
    }
  }
  const broker = (id: number) => world.node(id).incarnation?.broker ?? assert.fail('the broker is down')
  return { ...cluster, failures, broker, client, consumer, arrived, dueTimes, send, expectAll }
}

test('jobs come due without a worker, and carry their due time, whatever the default quotas', async () => {
  const { admin, run, arrived, dueTimes, send, expectAll, broker } = await start()
  const rates = (rate: number) => new Map(['producer_byte_rate', 'consumer_byte_rate'].map((it) => [it, rate]))
  await run(alterQuotas(admin, { 'client-id': 'app' }, rates(1e9)))
  await run(alterQuotas(admin, { 'client-id': null }, rates(1)))
  await send(900, 3_000, 7_000)
  await expectAll(700)
  for (const { key, due } of arrived) assert.ok(Math.abs(due - (dueTimes.get(key) ?? NaN)) < 200)
  const writer = new MetricWriter()
  await run(broker(1).collectMetrics(writer))
  assert.match(writer.finish(), /^odradek_queue_movers 1$/m)
})

for (const [lost, keptRecords] of [
  ['the completion of a move', -1],
  ["the mover's transactional id", -Infinity],
] as const)
  test(`jobs come due after a power loss has taken ${lost}`, async () => {
    const { world, send, expectAll } = await start({ properties: { ...withoutFsync, 'transaction.state.log.num.partitions': '1' } })
    await send(100)
    await expectAll(2_000)
    const end = stateLogEnd(world) + keptRecords
    await send(...Array.from({ length: 20 }, (_, at) => 500 * at), 14_000)
    await world.clock.advance(12_000)
    loseStateFrom(world, 1, end)
    await world.startAll()
    await send(1_000)
    await expectAll(20_000)
  })

test('a mover that a recovery has fenced continues', async () => {
  const stateTopic = { 'transaction.state.log.num.partitions': '1', 'transaction.state.log.replication.factor': '1' }
  const { world, send, expectAll } = await start({ brokers: 3, properties: { ...stateTopic, 'transaction.state.log.min.isr': '1' } })
  await send(100)
  await expectAll(2_000)
  const coordinator = world.leaderOf(TRANSACTIONS_TOPIC, 0)
  // The restart moves the mover to another broker.
  await world.stop(coordinator)
  world.start(coordinator)
  await world.untilAllServe()
  await send(100)
  await expectAll(10_000)
  assert.notEqual(coordinator, moverHostOf(world.image(), 'jobs'))
  loseStateFrom(world, coordinator, stateLogEnd(world) - 1)
  world.start(coordinator)
  await world.untilAllServe()
  await send(1_000, 3_000)
  await expectAll(10_000)
})

for (const quorum of ['kraft', 'zookeeper'] as const)
  test(`jobs come due although odradek.queue.timers.enable is false, and the key can be deleted (${quorum})`, async () => {
    const name = 'odradek.queue.timers.enable'
    const { world, admin, run, send, expectAll } = await start({ quorum, properties: { [name]: 'false' } })
    const stored = () => world.image().configs.of(ResourceType.BROKER, '').get(name)
    await run(changeConfigs(admin, { type: 'broker', name: '', changes: [{ name, value: 'false', operation: 'set' }] }))
    await world.stop(1)
    await world.startAll()
    await send(100, 2_000)
    await expectAll(10_000)
    assert.equal(stored(), 'false')
    await run(changeConfigs(admin, { type: 'broker', name: '', changes: [{ name, operation: 'delete' }] }))
    assert.equal(stored(), undefined)
  })

test("a new coordinator waits neither for a killed mover's session nor for its transaction", async (t) => {
  const { world, until, send, expectAll, broker, arrived } = await start({ brokers: 3 })
  await send(0)
  await expectAll(1_500)
  const commit = t.mock.method(TransactionalProducer.prototype, 'commit')
  commit.mock.mockImplementationOnce(() => new Promise(() => {}))
  await send(0, 3_000)
  await until(() => commit.mock.callCount() === 1)
  const host = () => moverHostOf(world.image(), 'jobs')
  const killed = host()
  world.kill(killed)
  await until(() => world.activeController() !== null && host() !== killed)
  await until(() => arrived.length > 1, 1_000)
  await expectAll(3_000)
  const fold = new IncidentFold()
  for (const entry of broker(host()).recentChanges.entries()) fold.apply(entry)
  assert.equal(
    fold.incidents(0)[0]?.events.find((it) => it.type === 'moverChanged')?.text,
    `The timers of 1 queue now run on broker ${host()}`,
  )
})

test('the movers of two queues continue through a controlled shutdown, over ZooKeeper', async () => {
  const { world, admin, client, run, send, expectAll, failures } = await start({ brokers: 3, quorum: 'zookeeper' })
  await run(createQueue(admin, { name: 'other', jobDelays: true, replicationFactor: 3 }))
  await run(client.send('other', { value: 'job', delay: 1_500 }))
  await send(900, 1_000, 1_500)
  await world.clock.advance(1_000)
  await world.stop(moverHostOf(world.image(), 'jobs'))
  await expectAll(1_500)
  assert.deepEqual([(await run(describeQueue(admin, 'other'))).waiting, failures], [1, []])
})

test('jobs with append times in the future keep their delay, and hold up no later job', async () => {
  const { world, send, expectAll } = await start()
  await world.clock.advance(1_000)
  world.node(1).clock.wallShiftMs = 1_800_000
  for (let count = 0; count < 4; count++) await send(10_000).then(() => world.clock.advance(700))
  world.node(1).clock.wallShiftMs = 0
  await send(500, 10_000)
  await expectAll(1_700)
})

test("a move while the mover's clock is behind makes no job early or late", async () => {
  const { world, send, expectAll } = await start()
  await world.clock.advance(1_000)
  await send(12_000)
  await world.clock.advance(6_000)
  // The first move is due 8 s after the send. Only the mover reads this clock before the transaction begins.
  world.node(1).clock.wallShiftMs = -1_800_000
  await world.clock.advance(2_060)
  world.node(1).clock.wallShiftMs = 0
  await expectAll(1_000)
})

test('one wrong clock among three makes no job early or late, and is logged if it lasts', async () => {
  const { world, client, run, send, dueTimes, expectAll, failures } = await start({ brokers: 3 })
  const host = moverHostOf(world.image(), 'jobs')
  // Each broker leads one of the first three timer partitions.
  const sendBothKinds = async (): Promise<void> => {
    await send(400, 1_200, 2_500)
    const [key, at] = [String(dueTimes.size), Math.floor(world.clock.wall()) + 1_500]
    dueTimes.set(key, at)
    await run(client.send('jobs', { key, value: 'job', at: new Date(at) }))
  }
  await world.clock.advance(1_000)
  for (const [id, hours] of [
    [host, 2],
    [(host % 3) + 1, 2],
    [host, -2],
    [world.leaderOf('jobs', 0), -2],
  ] as const) {
    await sendBothKinds()
    for (const it of world.brokerIds) world.node(it).clock.wallShiftMs = 0
    await world.clock.advance(1_100)
    world.node(id).clock.wallShiftMs = hours * 3_600_000
    await sendBothKinds()
    await expectAll(1_500)
  }
  assert.equal(failures.join(), '')
  await world.clock.advance(9_000)
  assert.match(failures.join('\n'), /^This broker's clock is 7200 s behind the clocks of other brokers \(\d,\d\).*$/)
})

test('a jump of all clocks releases the jobs within a second', async () => {
  const { world, run, until, send, arrived, broker } = await start({ brokers: 3 })
  await send(3_600_000)
  await world.clock.advance(1_500)
  for (const id of world.brokerIds) world.node(id).clock.wallShiftMs = 3_600_000
  await run(Promise.all(world.brokerIds.map((id) => broker(id).skipTime(3_600_000))))
  await until(() => arrived.length === 1, 1_100)
})

test('a move does not commit its position to a timer topic that was recreated meanwhile', async (t) => {
  const { world, until, send, broker, arrived } = await start()
  const { topics } = broker(1).metadata.image
  const byName = topics.byName.bind(topics)
  const { sendOffsets } = Object.getOwnPropertyDescriptors(TransactionalProducer.prototype)
  const moves = t.mock.method(
    TransactionalProducer.prototype,
    'sendOffsets',
    async function (this: TransactionalProducer, ...args: Parameters<TransactionalProducer['sendOffsets']>) {
      await sendOffsets.value?.apply(this, args)
      // Only the broker's image has the new id yet. The mover's own metadata is older.
      const recreated = { ...(byName('jobs.timers') ?? assert.fail('no timer topic')), id: world.admin().randomUuid() }
      t.mock.method(topics, 'byName', (name: string) => (name === recreated.name ? recreated : byName(name)))
    },
    { times: 1 },
  )
  await send(900)
  await until(() => moves.mock.callCount() > 0)
  await world.clock.advance(500)
  assert.deepEqual(arrived, [])
})

test('a jump of the clock before the first move is no sign of lost offsets', async () => {
  const { world, run, until, send, arrived, broker, configure, failures } = await start()
  await configure('group', 'jobs:timers', { 'odradek.share.paused': 'true' })
  await send(3_600_000)
  world.node(1).clock.wallShiftMs = 86_400_000
  await run(broker(1).skipTime(86_400_000))
  await configure('group', 'jobs:timers', { 'odradek.share.paused': 'false' })
  await until(() => arrived.length === 1, 3_000)
  assert.deepEqual(failures, [])
})

test("an accepted job runs, although its copy exceeds the topics' size limit", async () => {
  const { world, admin, run, open, configure, arrived, failures } = await start()
  for (const topic of ['jobs', 'jobs.timers']) await configure('topic', topic, { 'max.message.bytes': '4000' })
  const { client } = await open({ codec: 'gzip' })
  const value = Array.from({ length: 180 }, () => Buffer.from(admin.randomUuid(), 'base64url').toString('hex')).join('')
  await run(
    client.send(
      'jobs',
      ['a', 'b'].map((key) => ({ key, value, delay: 1_500 })),
    ),
  )
  await assert.rejects(run((await open()).client.send('jobs', { value })), { code: 'MESSAGE_TOO_LARGE' })
  await world.clock.advance(3_000)
  assert.deepEqual([arrived.map((it) => it.key).sort(), failures], [['a', 'b'], []])
})

test('a refused job goes only to a topic that accepts dead letters', async () => {
  const { world, client, run, until, configure, failures } = await start()
  await configure('topic', 'dlq.jobs', { 'errors.deadletterqueue.group.enable': 'false' })
  await configure('topic', 'jobs', { 'cleanup.policy': 'compact' })
  await run(client.send('jobs', { value: 'without a key', delay: 1 }))
  await world.clock.advance(2_000)
  assert.deepEqual([world.wholeLog(1, 'dlq.jobs', 0).length, /INVALID_RECORD/.test(failures.join())], [0, true])
  await configure('topic', 'dlq.jobs', { 'errors.deadletterqueue.group.enable': 'true' })
  await until(() => failures.join().includes('JOB_DEAD'), 3_000)
})

test('a purge and a deletion succeed while the broker moves jobs', async () => {
  const { world, admin, run, send, arrived, consumer, failures } = await start()
  const delays = Array.from({ length: 30 }, (_, at) => 100 * at)
  await send(...delays)
  await world.clock.advance(1_000)
  assert.equal((await world.run(purgeQueue(admin, 'jobs'), 1_500)).records, 30)
  const count = arrived.length
  await world.clock.advance(3_000)
  assert.equal(arrived.length, count)
  await send(...delays)
  await world.until(() => arrived.length > count + 3, 1_000)
  await run(consumer.close())
  await run(deleteQueue(admin, await run(planQueueDeletion(admin, 'jobs'))))
  await world.clock.advance(2_000)
  assert.deepEqual([await run(listGroups(admin)), failures], [[], []])
})

test('an offline partition holds up only its own jobs', async () => {
  const { world, admin, run, until, open } = await startCluster({ brokers: 3 })
  await run(createQueue(admin, { name: 'jobs', jobDelays: true, partitions: 3, replicationFactor: 1 }))
  const { client } = await open()
  const stopped = world.leaderOf('jobs.timers', 1)
  const arrived: number[] = []
  await run(client.consume({ topics: ['jobs'] }, ({ partition }) => void arrived.push(partition)).ready)
  // These jobs start in timer partition 2, and would continue in partition 1.
  await run(
    client.send(
      'jobs',
      [0, 1, 2].map((partition) => ({ value: 'job', partition, delay: 3_200 })),
    ),
  )
  const online = [0, 1, 2].filter((it) => world.leaderOf('jobs', it) !== stopped)
  await world.stop(stopped)
  await world.clock.advance(4_500)
  assert.deepEqual(
    arrived.toSorted((a, b) => a - b),
    online,
  )
  world.start(stopped)
  await until(() => arrived.length >= 3, 10_000)
  assert.deepEqual(
    arrived.toSorted((a, b) => a - b),
    [0, 1, 2],
  )
})

test('a delayed job can have 1,000 headers, because the broker must decode them', async () => {
  const { client, run, until, arrived } = await start()
  const send = (length: number) =>
    run(client.send('jobs', { value: 'job', delay: 1_500, headers: Object.fromEntries(Array.from({ length }, (_, at) => [at, ''])) }))
  // The delay is a header too.
  await assert.rejects(send(1_000), { code: 'INVALID_RECORD' })
  await send(999)
  await until(() => arrived.length === 1, 3_000)
})
