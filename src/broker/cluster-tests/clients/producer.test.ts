// @tier integration
// @needs only-cpu
// @seconds 3
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { updateFeatures } from '../../../admin/features.ts'
import { readRecords } from '../../../admin/records/read-records.ts'
import { alterQuotas } from '../../../admin/quotas.ts'
import { deleteTopic } from '../../../admin/topic-changes.ts'
import { NO_UUID } from '../../../base/units.ts'
import { alterConfigs } from '../../../network/client/configs.ts'
import { ClusterView } from '../../../network/client/cluster-view.ts'
import { Producer, type ProducerOptions } from '../../../client/records/producer.ts'
import { SendError } from '../../../client/records/send-error.ts'
import type { RecordToProduce } from '../../../client/records/topic-record.ts'
import { TransactionalProducer } from '../../../client/records/transactional-producer.ts'
import { createTopic, textsOf } from '../../../sim/cluster-requests.ts'
import { ClusterWorld, placeOf } from '../../../sim/cluster-world.ts'

function record(value: string, key: string | null = 'k') {
  return { key: key === null ? null : Buffer.from(key), value: Buffer.from(value), headers: [] }
}

async function cluster(nodes: number, configs: Record<string, string> = {}, options: ProducerOptions = {}) {
  const properties = {
    'transaction.state.log.num.partitions': '1',
    'transaction.state.log.replication.factor': '1',
    'transaction.state.log.min.isr': '1',
    'auto.create.topics.enable': 'false',
  }
  const world = new ClusterWorld(nodes, 1, properties, { network: { latencyMs: 1 } })
  await world.startAll()
  await createTopic(world, 't', nodes, configs)
  const view = new ClusterView(world.admin('app', 30_000))
  const stored = () => textsOf(world.recordsOf(world.leaderOf('t', 0), 't', 0))
  const block = (id: number, blocked: boolean): void => world.network.change(placeOf(id), 'app', { blocked })
  return { world, view, producer: new Producer(view, options), stored, block }
}

async function committed(world: ClusterWorld): Promise<string[]> {
  await world.clock.advance(500)
  const values: string[] = []
  const read = async (): Promise<void> => {
    for await (const page of readRecords(world.admin(), { topic: 't', from: { type: 'start' }, toEnd: true, readCommitted: true }))
      values.push(...page.records.map((it) => String(it.value)))
  }
  await world.run(read())
  return values
}

test('pipelined sends leave a frozen leader long before their timeout, and are stored once and in order', async () => {
  const { world, producer, stored } = await cluster(3)
  await world.run(producer.send('t', record('0')))
  const leader = world.leaderOf('t', 0)
  const values = Array.from({ length: 30 }, (_, at) => String(at + 1))
  const sends = []
  for (const value of values) {
    sends.push(producer.send('t', record(value)))
    await world.clock.advance(1)
    if (value === '10') world.freeze(leader)
  }
  const offsets = (await world.run(Promise.all(sends), 5_000)).map((it) => String(it.offset))
  assert.deepEqual([offsets, stored()], [values, ['0', ...values]])
})

test('a bad record or a missing topic fails only its own call, also when calls wait for the buffer', async () => {
  const { world, producer, stored } = await cluster(1, { 'cleanup.policy': 'compact', 'max.message.bytes': '500' }, { bufferBytes: 1_000 })
  const records = [record('a'), record('no key', null), record('b'), record('x'.repeat(600)), { ...record('c'), partition: 1 }, record('d')]
  const numbers = Array.from({ length: 100 }, (_, at) => String(at))
  const sends = [producer.send('missing', record('m')), ...records.map((it) => producer.send('t', it))]
  const array = producer.sendAll('t', [...numbers.map((it) => record(it)), record('no key', null)]).catch((error: unknown) => error)
  const outcomes = sends.map((it) => it.then(({ offset }) => offset).catch((error: SendError) => `${error.code} ${error.stored}`))
  const unknown = 'UNKNOWN_TOPIC_OR_PARTITION no'
  assert.deepEqual(await world.run(Promise.all(outcomes)), [unknown, 0, 'INVALID_RECORD no', 1, 'MESSAGE_TOO_LARGE no', unknown, 2])
  const error = await world.run(array)
  assert.ok(error instanceof SendError)
  assert.match(error.message, /100 of 101 records were stored/)
  assert.deepEqual([error.results?.[99], stored()], [{ partition: 0, offset: 102 }, ['a', 'b', 'd', ...numbers]])
})

test('a timeout or a cancellation says whether the record may be stored, and the producer continues', async () => {
  const { world, producer, stored, block } = await cluster(1, {}, { sendTimeoutMs: 3_000 })
  await world.run(producer.send('t', record('a')))
  const abort = new AbortController()
  const cancelled = assert.rejects(producer.send('t', record('cancelled'), abort.signal), { code: 'CANCELLED', stored: 'no' })
  abort.abort()
  block(1, true)
  await world.run(Promise.all([cancelled, assert.rejects(producer.send('t', record('in doubt')), { stored: 'unknown' })]))
  block(1, false)
  await world.clock.advance(5_000)
  await world.run(producer.send('t', record('b')))
  assert.deepEqual(stored(), ['a', 'in doubt', 'b'])
})

/** Sends each group as one batch, loses the responses, and calls `meanwhile` before the retries. */
async function sendInDoubt(groups: readonly (readonly RecordToProduce[])[], meanwhile?: (world: ClusterWorld) => Promise<unknown>) {
  const configs = { 'cleanup.policy': 'compact', 'max.message.bytes': '500' }
  const { world, producer, stored, block } = await cluster(1, configs, { sendTimeoutMs: 30_000 })
  await world.run(producer.send('t', record('first')))
  block(1, true)
  const outcomes = []
  for (const group of groups) {
    for (const it of group)
      outcomes.push(
        producer.send('t', it).then(
          ({ offset }) => offset,
          (error: SendError) => `${error.code} ${error.stored}`,
        ),
      )
    await world.clock.advance(5)
  }
  await meanwhile?.(world)
  await world.clock.advance(10_500)
  block(1, false)
  const results = await world.run(Promise.all(outcomes), 30_000)
  await world.run(producer.send('t', record('last')))
  return { results, stored: stored().slice(1, -1) }
}

test('a bad record fails only its own call, also if its batch is in doubt', async () => {
  const [large, keyless] = [record('x'.repeat(600)), record('no key', null)]
  assert.deepEqual(await sendInDoubt([[large, record('a'), keyless, record('b')], [record('c')]]), {
    results: ['MESSAGE_TOO_LARGE unknown', 1, 'INVALID_RECORD no', 2, 3],
    stored: ['a', 'b', 'c'],
  })
  assert.deepEqual(await sendInDoubt([[keyless, keyless], [record('a')]]), {
    results: ['INVALID_RECORD unknown', 'INVALID_RECORD unknown', 1],
    stored: ['a'],
  })
  assert.deepEqual(await sendInDoubt([[large], [record('a')]]), { results: ['MESSAGE_TOO_LARGE unknown', 1], stored: ['a'] })
})

test('a stored batch whose retry exceeds a lowered limit is not stored again', async () => {
  const values = ['a', 'b'.repeat(300), 'c']
  const changes = [{ name: 'max.message.bytes', operation: 'set', value: '200' }] as const
  const lower = (world: ClusterWorld) => world.run(alterConfigs(world.admin(), [{ type: 'topic', name: 't', changes }]))
  assert.deepEqual(await sendInDoubt([values.map((it) => record(it))], lower), {
    results: values.map(() => 'MESSAGE_TOO_LARGE unknown'),
    stored: values,
  })
})

test('the caller can reuse a buffer while its record waits for metadata or for the buffer', async () => {
  const { world, producer, stored } = await cluster(1, {}, { bufferBytes: 1 })
  const reused = record('a')
  const sends = ['a', 'b', 'c'].map((it) => (reused.value.write(it), producer.send('t', reused)))
  await world.run(Promise.all(sends))
  assert.deepEqual(stored(), ['a', 'b', 'c'])
})

test('the producer names a topic whose id is unknown', async () => {
  const { world, view, producer, stored } = await cluster(1)
  view.watch('t')
  const response = await world.run(view.client.metadata(['t']))
  view.update({ ...response, topics: response.topics.map((it) => ({ ...it, topicId: NO_UUID })) })
  await world.run(producer.send('t', record('a')))
  assert.deepEqual([view.topic('t')?.id, stored()], ['', ['a']])
})

test('the producer continues in a recreated topic, and waits out a throttle', async () => {
  const { world, view, producer, stored } = await cluster(1, {}, { codec: 'none' })
  await world.run(producer.send('t', record('old')))
  await world.run(deleteTopic(world.admin(), { name: 't', id: view.topic('t')?.id ?? '' }))
  await createTopic(world, 't', 1)
  await world.run(Promise.all(['a', 'b'].map((it) => producer.send('t', record(it)))))
  assert.deepEqual(stored(), ['a', 'b'])
  await world.run(alterQuotas(world.admin(), { 'client-id': null }, new Map([['producer_byte_rate', 1_000]])))
  await world.clock.advance(500)
  await world.run(producer.send('t', record('x'.repeat(15_000))))
  const throttledAt = world.clock.mono()
  assert.equal((await world.run(producer.send('t', record('c')), 60_000)).offset, 3)
  assert.ok(world.clock.mono() - throttledAt >= 1_000)
})

for (const version of [1, 2]) {
  test(`transaction version ${version}: the producer continues after an abort, a failed send, a timeout and fencing`, async () => {
    const { world, view } = await cluster(1, { 'max.message.bytes': '500' })
    if (version === 1) await world.run(updateFeatures(world.admin(), [{ name: 'transaction.version', from: 2, to: 1 }]))
    const options = { transactionalId: 'id', transactionTimeoutMs: 2_000 }
    const [producer, rival] = [new TransactionalProducer(view, options), new TransactionalProducer(view, options)]
    const write = async (value: string, to = producer): Promise<void> => {
      await world.run(to.begin())
      await world.run(to.send('t', record(value)))
    }
    const commit = async (value: string, to = producer): Promise<void> => {
      await write(value, to)
      await world.run(to.commit())
    }
    const assertAborts = () => world.run(assert.rejects(producer.commit(), { committed: 'no' }))
    await commit('a')
    await commit('b')
    await write('aborted')
    await world.run(producer.abort())
    await write('beside a failed send')
    await world.run(assert.rejects(producer.send('t', record('x'.repeat(600))), { code: 'MESSAGE_TOO_LARGE', isSecondary: false }))
    await world.run(assert.rejects(producer.send('t', record('later')), { code: 'MESSAGE_TOO_LARGE', isSecondary: true }))
    await assertAborts()
    await write('timed out')
    await world.clock.advance(15_000)
    await assertAborts()
    await write('fenced')
    await commit('c', rival)
    await assertAborts()
    await commit('d')
    assert.deepEqual(await committed(world), ['a', 'b', 'c', 'd'])
  })
}

test('a commit without a response is reported as unknown', async () => {
  const { world, view, block } = await cluster(1)
  const producer = new TransactionalProducer(view, { transactionalId: 'id', sendTimeoutMs: 3_000 })
  await world.run(producer.begin())
  await world.run(producer.send('t', record('a')))
  block(1, true)
  await world.run(assert.rejects(producer.commit(), { committed: 'unknown' }), 60_000)
  assert.deepEqual(await committed(world), ['a'])
})

test('the view ignores an older leader epoch, until it persists as after a restore', async () => {
  const { world, view } = await cluster(1)
  const at = { topic: 't', partition: 0 }
  view.watch('t')
  await world.run(view.refresh())
  const { epoch } = view.leaderOf(at)
  assert.ok(view.onLeaderHint(at, { leaderId: 1, leaderEpoch: epoch + 5 }))
  await world.run(view.refresh())
  assert.equal(view.leaderOf(at).epoch, epoch + 5)
  await world.clock.advance(3_000)
  await world.run(view.refresh())
  assert.equal(view.leaderOf(at).epoch, epoch)
})
