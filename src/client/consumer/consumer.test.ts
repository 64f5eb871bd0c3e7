// @tier integration
// @needs only-cpu
// @seconds 9
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sleep } from '../../base/time-slices.ts'
import { ClusterView } from '../../network/client/cluster-view.ts'
import { startCluster } from '../fixture.test.ts'
import { Producer } from '../records/producer.ts'
import type { ConsumedRecord } from '../records/topic-record.ts'
import { apis } from '../../protocol/apis.ts'
import { HandlerBudget } from '../handler-budget.ts'
import { HandlerScope } from '../handler-scope.ts'
import type { ClientEvent } from '../types.ts'
import { Consumer } from './consumer.ts'
import { commitOffsets, fetchOffsets } from './offsets.ts'
import type { ConsumerOptions, RawContext } from './types.ts'

const limitMs = 120_000
const recordOf = (value: string, partition = 0) => ({ key: null, value: Buffer.from(value), headers: [], partition })
const numbers = (count: number): string[] => Array.from({ length: count }, (_, at) => String(at))

async function start(topics: Readonly<Record<string, number>>, replicationFactor = 3) {
  const cluster = await startCluster({ brokers: 3, limitMs })
  const { world, admin, run } = cluster
  const view = new ClusterView(admin)
  const producer = new Producer(view, {})
  const create = (name: string, partitions: number) => cluster.createTopic(name, partitions, replicationFactor)
  for (const [name, count] of Object.entries(topics)) await create(name, count)
  const send = (values: readonly string[], partition = 0, topic = 'in') => {
    const records = values.map((it) => recordOf(it, partition))
    return run(producer.sendAll(topic, records))
  }
  const consume = (options: Partial<ConsumerOptions>, handle?: (record: ConsumedRecord, context: RawContext) => unknown) => {
    const own = new ClusterView(world.admin())
    const [records, errors, events]: [ConsumedRecord[], string[], ClientEvent[]] = [[], [], []]
    const consumer = new Consumer(
      {
        view: own,
        scope: new HandlerScope(new HandlerBudget(world.clock)),
        producer: new Producer(own, {}),
        reporter: { emit: (it) => events.push(it), onError: (it) => errors.push(it.code) },
      },
      { topics: ['in'], from: { type: 'start' }, ...options },
      async (page, from, to, context) => {
        for (const record of page.slice(from, to)) await handle?.(record, context)
        records.push(...page.slice(from, to))
      },
    )
    const values = (): string[] => records.map((it) => String(it.value))
    return { consumer, records, values, errors, events, close: (timeoutMs = 10_000) => run(consumer.close(timeoutMs)) }
  }
  const committed = async (): Promise<number | undefined> =>
    (await run(fetchOffsets(view, 'g', [{ topic: 'in', partition: 0 }]))).get('in-0')?.offset
  return { ...cluster, view, create, send, consume, committed }
}

test('a second member takes partitions without repeats, and both continue when a leader is killed', async () => {
  const { world, send, consume, until } = await start({ in: 4 })
  for (const partition of [0, 1, 2, 3]) await send(numbers(100), partition)
  const slowly = () => sleep(world.clock, 100)
  const first = consume({ group: 'g' }, slowly)
  await until(() => first.records.length > 10)
  const second = consume({ group: 'g' }, slowly)
  await until(() => second.records.length > 10)
  world.kill(1)
  for (const partition of [0, 1, 2, 3]) await send(['100'], partition)
  await until(() => first.records.length + second.records.length >= 404)
  const all = [...first.records, ...second.records]
  for (const partition of [0, 1, 2, 3]) {
    const values = all.filter((it) => it.partition === partition).map((it) => String(it.value))
    assert.deepEqual(values, numbers(101))
  }
  assert.deepEqual([...first.errors, ...second.errors], [])
})

test('a hung handler delays no other partition, is never committed, and does not block close', async () => {
  const { world, send, consume, until, committed } = await start({ in: 4 })
  await send(['a', 'hang', 'b'])
  let signal: AbortSignal | undefined
  const member = consume({ group: 'g' }, (record, context) => {
    if (String(record.value) !== 'hang') return undefined
    signal = context.signal
    return new Promise(() => {})
  })
  await until(() => signal !== undefined)
  await send(['c'])
  await world.clock.advance(50_000)
  for (const partition of [1, 2, 3]) {
    await send(['x'], partition)
    await until(() => member.records.length === partition + 1, 100)
  }
  await member.close(1_000)
  assert.deepEqual([signal?.aborted, await committed(), member.errors], [true, 1, ['HANDLER_TIMED_OUT']])
  assert.ok(member.events.every((it) => it.type !== 'lost'))
})

test('the end is committed as the start, so a restart skips nothing', async () => {
  const { run, send, consume, until } = await start({ in: 1 })
  await send(['old'])
  const first = consume({ group: 'g', from: { type: 'end' } })
  await run(first.consumer.ready)
  await first.close()
  await send(['new'])
  const second = consume({ group: 'g', from: { type: 'end' } })
  await until(() => second.records.length > 0)
  assert.deepEqual([first.values(), second.values()], [[], ['new']])
})

test('only the bad record of a failing batch becomes a dead letter', async () => {
  const { send, consume, until } = await start({ in: 1, dead: 1 })
  await send(['a', 'bad', 'b'])
  const member = consume({ group: 'g', batches: true, deadLetterTopic: 'dead', attempts: 3 }, (it) =>
    assert.ok(String(it.value) !== 'bad', 'no'),
  )
  const letters = consume({ topics: ['dead'] })
  await until(() => member.records.length === 2 && letters.records.length === 1)
  assert.deepEqual([member.values(), letters.values()], [['a', 'b'], ['bad']])
  const headers = letters.records[0]?.headers.map(({ key, value }) => `${String(key).replace('__dlq.errors.', '')}=${String(value)}`)
  assert.deepEqual(headers, ['topic=in', 'partition=0', 'offset=1', 'group=g', 'delivery.count=3', 'message=no'])
})

for (const group of ['g', undefined]) {
  test(`a late topic is read from its start, pauses, and is read again when it is recreated (group ${group})`, async () => {
    const { world, admin, run, create, send, consume, until } = await start({})
    const member = consume({ group, from: { type: 'end' } })
    await run(member.consumer.ready)
    member.consumer.pause([{ topic: 'in', partition: 0 }])
    await create('in', 1)
    await send(['a', 'b'])
    await world.clock.advance(8_000)
    assert.deepEqual(member.values(), [])
    member.consumer.resume()
    await until(() => member.records.length === 2)
    await world.clock.advance(1_000)
    await run(admin.toController(apis.deleteTopics, { topics: [{ name: 'in' }], timeoutMs: 5_000 }))
    await create('in', 1)
    await send(['c', 'd', 'e'])
    await until(() => member.records.length >= 5)
    assert.deepEqual(member.values(), ['a', 'b', 'c', 'd', 'e'])
    assert.ok(member.errors.includes('TOPIC_RECREATED'))
  })
}

test('records that were deleted before they were read are reported, unless they precede the start', async () => {
  const { world, admin, view, run, send, consume, until } = await start({ in: 1 })
  const member = consume({ from: { type: 'offset', offset: 1 } })
  member.consumer.pause()
  await run(member.consumer.ready)
  await send(numbers(5))
  const body = { topics: [{ name: 'in', partitions: [{ partitionIndex: 0, offset: 3 }] }], timeoutMs: 5_000 }
  await run(admin.toBroker(view.leaderOf({ topic: 'in', partition: 0 }).id, apis.deleteRecords, body))
  await world.clock.advance(100)
  member.consumer.resume()
  const late = consume({})
  await until(() => member.records.length === 2 && late.records.length === 2)
  assert.deepEqual([member.values(), member.errors, late.errors], [['3', '4'], ['RECORDS_DELETED'], []])
})

test('exactly once: failed attempts, a refused output, a rebalance and a killed broker leave one output for each input', async () => {
  const { world, send, consume, until } = await start({ in: 2, out: 1, dead: 1 })
  const inputs = [0, 1].map((partition) => numbers(60).map((it) => `${partition}:${it}`))
  for (const [partition, values] of inputs.entries()) await send(values, partition)
  const copy = async ({ value, offset }: ConsumedRecord, { stage, attempt }: RawContext): Promise<void> => {
    stage?.('out', [recordOf(String(value), String(value) === '0:7' ? 9 : 0)])
    await sleep(world.clock, 100)
    if (offset % 10 === 3 && attempt === 1) throw new Error('once')
  }
  const options = { group: 'g', exactlyOnce: true, deadLetterTopic: 'dead', attempts: 2 }
  const [outputs, letters] = [consume({ topics: ['out'] }), consume({ topics: ['dead'] })]
  const members = [consume(options, copy)]
  await until(() => outputs.records.length > 20)
  members.push(consume(options, copy))
  await until(() => outputs.records.length > 70)
  world.kill(2)
  await until(() => outputs.records.length >= 119)
  for (const member of members) await member.close()
  await world.clock.advance(2_000)
  assert.deepEqual(letters.values(), ['0:7'])
  const expected = inputs.flat().filter((it) => it !== '0:7')
  const byPartition = outputs.values().sort((a, b) => a.charCodeAt(0) - b.charCodeAt(0))
  assert.deepEqual(byPartition, expected)
})

test('a late partition is committed before its first record is handled, so `from` does not skip it after a restart', async () => {
  const { run, create, send, consume, until } = await start({})
  const first = consume({ group: 'g', from: { type: 'end' } }, () => assert.fail('no'))
  await run(first.consumer.ready)
  await create('in', 1)
  await send(['a'])
  await until(() => first.errors.includes('HANDLER_FAILED'))
  await first.close()
  const second = consume({ group: 'g', from: { type: 'end' } })
  await until(() => second.records.length === 1, 10_000)
})

test('thirty hung handlers with large batches do not stop another partition', async () => {
  const { send, consume, until } = await start({ in: 31 }, 1)
  const large = 'x'.repeat(1_000_000)
  for (let partition = 1; partition <= 30; partition += 1) await send([large], partition)
  let hung = 0
  const member = consume({}, ({ partition }) => (partition === 0 ? undefined : new Promise(() => (hung += 1))))
  await until(() => hung === 30, 10_000)
  await send(['a'])
  await until(() => member.records.length === 1, 1_000)
})

for (const [offset, leaderEpoch, expected] of [
  [4, 0, ['c', 'd', 'e']],
  [9, -1, ['a', 'b', 'c', 'd', 'e']],
] as const) {
  test(`a truncation below committed offset ${offset} with epoch ${leaderEpoch} is reported, and no new record is skipped`, async () => {
    const { world, view, run, send, consume, until, committed } = await start({ in: 1 })
    const at = { topic: 'in', partition: 0 }
    await send(['a', 'b'])
    const offsets = [{ ...at, topicId: view.topic('in')?.id ?? '', offset, leaderEpoch }]
    const commit = () => commitOffsets(view, { groupId: 'g', memberId: '', memberEpoch: -1 }, offsets).catch(() => [-1])
    while ((await run(commit()))[0] !== 0) await world.clock.advance(100)
    world.kill(view.leaderOf(at).id)
    await send(['c', 'd', 'e'])
    const member = consume({ group: 'g' })
    await until(() => member.values().includes('e'))
    await member.close()
    assert.deepEqual([member.values(), member.errors, await committed()], [expected, ['LOG_TRUNCATED'], 5])
  })
}

for (const exactlyOnce of [false, true]) {
  test(`a handler that ends after its topic was recreated commits nothing to the new topic (exactlyOnce ${exactlyOnce})`, async () => {
    const { world, admin, run, create, send, consume, until } = await start({ in: 1 })
    let release: (() => void) | undefined
    const member = consume({ group: 'g', exactlyOnce }, ({ value }) =>
      String(value) === 'b' ? new Promise<void>((resolve) => (release = resolve)) : undefined,
    )
    await send(['a', 'b'])
    await until(() => member.events.some((it) => it.type === 'committed'))
    // No fetch reveals the deletion.
    member.consumer.pause()
    await world.clock.advance(1_000)
    await run(admin.toController(apis.deleteTopics, { topics: [{ name: 'in' }], timeoutMs: 5_000 }))
    await create('in', 1)
    await send(['c', 'd', 'e'])
    release?.()
    await world.clock.advance(500)
    member.consumer.resume()
    await until(() => member.values().includes('e'))
    assert.deepEqual(member.values(), ['a', 'b', 'c', 'd', 'e'])
    assert.ok(member.errors.includes('TOPIC_RECREATED'), String(member.errors))
  })
}

test('a fenced member aborts its handler, commits nothing for it, and joins again', async () => {
  const { world, view, run, send, consume, until, committed } = await start({ in: 1 })
  await send(['a', 'b'])
  const calls: { signal: AbortSignal; end: () => void }[] = []
  const member = consume({ group: 'g' }, ({ offset }, { signal }) =>
    offset === 0 ? undefined : new Promise<void>((end) => calls.push({ signal, end })),
  )
  await until(() => member.events.some((it) => it.type === 'committed'))
  const { groups } = await run(view.toCoordinator('g', apis.consumerGroupDescribe, { groupIds: ['g'], includeAuthorizedOperations: false }))
  const memberId = groups[0]?.members[0]?.memberId ?? ''
  await run(view.toCoordinator('g', apis.consumerGroupHeartbeat, { groupId: 'g', memberId, memberEpoch: -1 }))
  await until(() => calls[0]?.signal.aborted === true)
  await world.clock.advance(1_000)
  assert.equal(calls.length, 1)
  calls[0]?.end()
  await until(() => calls.length === 2)
  await world.clock.advance(1_000)
  assert.equal(await committed(), 1)
})

test('a topic that is recreated before the first commit is reported', async () => {
  const { admin, run, create, send, consume, until } = await start({ in: 1 })
  await send(['bad'])
  const member = consume({ group: 'g' }, ({ value }) => assert.ok(String(value) !== 'bad'))
  await until(() => member.errors.length > 0)
  await run(admin.toController(apis.deleteTopics, { topics: [{ name: 'in' }], timeoutMs: 5_000 }))
  await create('in', 1)
  await until(() => member.errors.includes('TOPIC_RECREATED'), 20_000)
})
