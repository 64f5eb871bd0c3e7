// @tier integration
// @needs only-cpu
// @seconds 8
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readInGroup } from '../../admin/group-consumer/read-in-group.ts'
import type { OdradekError } from '../../base/odradek-error.ts'
import { sleep } from '../../base/time-slices.ts'
import { commitCopiedOffsets } from '../../network/client/copied-offsets.ts'
import { originMetadata } from '../../network/client/offset-origin.ts'
import { ClusterView } from '../../network/client/cluster-view.ts'
import { apis } from '../../protocol/apis.ts'
import { type Settings, startCluster } from '../fixture.test.ts'
import type { ClientEvent } from '../types.ts'
import { commitOffsets, fetchOffsets } from './offsets.ts'

const limitMs = 600_000
const input = { topic: 'in', partition: 0 }
const pipeline = { group: 'g', topics: ['in'], exactlyOnce: true }
const numbers = (count: number): string[] => Array.from({ length: count }, (_, at) => String(at))

async function start(settings: Settings = {}) {
  const cluster = await startCluster({ properties: settings, limitMs })
  const { admin, run, createTopic } = cluster
  const view = new ClusterView(admin, ['in'])
  await createTopic('in', 2)
  await createTopic('out')
  const [errors, events, outputs]: [OdradekError[], ClientEvent[], string[]] = [[], [], []]
  const reporter = { emit: (it: ClientEvent) => events.push(it), onError: (it: OdradekError) => errors.push(it) }
  const open = async (clientId: string) => (await cluster.open({ clientId, codec: 'none', ...reporter })).client
  const [client, other] = [await open('app'), await open('other')]
  other.consume({ topics: ['out'] }, ({ value }) => void outputs.push(String(value).trim()))
  const send = (values: readonly string[], partition = 0) => {
    const records = values.map((value) => ({ value, partition }))
    return run(other.send('in', records))
  }
  const setQuota = (value: number) => {
    const entries = [
      { entity: [{ entityType: 'client-id', entityName: 'app' }], ops: [{ key: 'producer_byte_rate', value, remove: false }] },
    ]
    return run(admin.toAny(apis.alterClientQuotas, { entries, validateOnly: false }))
  }
  const recreate = async (): Promise<void> => {
    await cluster.deleteTopic('in')
    await createTopic('in', 2)
  }
  const committed = async () => (await run(fetchOffsets(view, 'g', [input]))).get('in-0')
  return { ...cluster, view, client, send, setQuota, recreate, committed, errors, events, outputs }
}

test('under a quota, a backlog is committed at about its rate, and no record is handled twice', async () => {
  const { client, until, send, setQuota, outputs } = await start()
  await setQuota(20_000)
  await send(numbers(300))
  let calls = 0
  client.consume(pipeline, ({ value }, context) => {
    calls += 1
    return context.send('out', { value: String(value).padEnd(4_000) })
  })
  await until(() => outputs.length >= 300, 90_000)
  assert.deepEqual([outputs, calls], [numbers(300), 300])
})

test("one call's output may need longer than the timeout, and the report names the quota", async () => {
  const { client, until, send, setQuota, outputs, errors } = await start({ 'transaction.max.timeout.ms': '60000' })
  await setQuota(20_000)
  await send(['a'])
  const records = numbers(60).map((it) => ({ value: it.padEnd(14_000) }))
  client.consume({ ...pipeline, transactionTimeoutMs: 2_000 }, (_, context) => context.send('out', records))
  await until(() => outputs.length >= 60, 120_000)
  assert.deepEqual(outputs, numbers(60))
  assert.match(errors.find((it) => it.code === 'TRANSACTION_TIMED_OUT')?.message ?? '', /quota/)
})

test('a transaction that does not end is reported with the last error', async () => {
  const { world, client, until, send, errors } = await start()
  await send(['a'])
  client.consume(pipeline, () => world.kill(1))
  const report = () => errors.find((it) => it.code === 'TRANSACTION_SLOW')
  await until(() => report() !== undefined, 35_000)
  assert.match(report()?.message ?? '', /The last error was/)
})

test('aborts are reported even if commits come between them', async () => {
  const { world, admin, client, run, until, send, outputs, errors } = await start()
  client.consume(pipeline, ({ value }, context) => context.send('out', { value }))
  for (const value of numbers(4)) {
    assert.equal(errors.length, 0)
    await send([value])
    await until(() => outputs.includes(value))
    await world.clock.advance(100)
    const transactionalId =
      (await run(admin.toAny(apis.listTransactions, { stateFilters: [], producerIdFilters: [] }))).transactionStates[0]?.transactionalId ??
      ''
    await run(admin.toAny(apis.initProducerId, { transactionalId, transactionTimeoutMs: 1_000 }, { versionMax: 5 }))
  }
  assert.deepEqual([outputs, errors.length], [numbers(4), 1])
})

test('a refused output rewinds no other partition, even one in the same transaction', async () => {
  const { world, client, until, send, outputs, events } = await start()
  await send(['poison'])
  await send(numbers(3), 1)
  let calls = 0
  client.consume(pipeline, async ({ partition, offset, value }, context) => {
    calls += partition
    if (offset > 0) await sleep(world.clock, 2_000)
    await context.send('out', { value, partition: partition === 0 ? 9 : 0 })
  })
  await until(() => outputs.length >= 3, 10_000)
  const lost = new Set(events.flatMap((it) => (it.type === 'lost' ? it.partitions.map(({ partition }) => partition) : [])))
  assert.deepEqual([outputs, calls, [...lost]], [numbers(3), 3, [0]])
})

test('a successor continues exactly after a transaction that took a part of the staged calls', async () => {
  const { client, run, until, send, setQuota, outputs } = await start()
  await setQuota(10_000)
  await send(numbers(100))
  const copy = () => client.consume(pipeline, ({ value }, context) => context.send('out', { value: String(value).padEnd(4_000) }))
  const first = copy()
  await until(() => outputs.length > 0)
  await run(first.close({ timeoutMs: 0 }))
  await setQuota(1e9)
  copy()
  await until(() => outputs.includes('99'))
  assert.deepEqual(outputs, numbers(100))
})

for (const exactlyOnce of [false, true]) {
  test(`an unchanged offset is committed again every minute and in close (exactlyOnce ${exactlyOnce})`, async () => {
    const { world, view, client, run, send, committed, events } = await start()
    await send(['a'])
    await run(view.refresh())
    const offsets = [{ ...input, topicId: view.topic('in')?.id ?? '', offset: 1, leaderEpoch: 0, metadata: 'old' }]
    const commit = () => commitOffsets(view, { groupId: 'g', memberId: '', memberEpoch: -1 }, offsets).catch(() => [-1])
    for (const closes of [true, false]) {
      while ((await run(commit()))[0] !== 0) await world.clock.advance(100)
      const consumer = client.consume({ ...pipeline, exactlyOnce }, () => {})
      await run(consumer.ready)
      if (closes) await run(consumer.close())
      await world.clock.advance(closes ? 100 : 62_000)
      const { offset, leaderEpoch, metadata } = (await committed()) ?? {}
      assert.deepEqual([offset, leaderEpoch, metadata === 'old'], [1, 0, false])
    }
    assert.ok(events.every((it) => it.type !== 'committed'))
  })
}

for (const isCopy of [false, true]) {
  test(`an offset from a deleted topic is ${isCopy ? 'used if a restore has copied it' : 'ignored and reported'}`, async () => {
    const { admin, view, client, run, until, send, recreate, committed, errors } = await start()
    const read = async (last: string): Promise<string[]> => {
      const values: string[] = []
      const consumer = client.consume({ group: 'g', topics: ['in'] }, ({ value }) => void values.push(String(value)))
      await until(() => values.includes(last))
      await run(consumer.close())
      return values
    }
    await send(['a', 'b'])
    await read('b')
    const { leaderEpoch = -1, metadata } = (await committed()) ?? {}
    const withoutEpoch = originMetadata({ clusterId: view.clusterId, topicId: view.topic('in')?.id ?? '' }, -1)
    await recreate()
    await send(['c', 'd', 'e'])
    await run(view.refresh())
    const late = { ...input, topicId: view.topic('in')?.id ?? '', offset: 2, leaderEpoch, metadata: metadata ?? '' }
    if (isCopy) await run(commitCopiedOffsets(admin, null, [{ ...late, group: 'g', metadata: withoutEpoch }], {}))
    else await run(commitOffsets(view, { groupId: 'g', memberId: '', memberEpoch: -1 }, [late]))
    assert.deepEqual([await read('e'), errors.map((it) => it.code)], isCopy ? [['e'], []] : [['c', 'd', 'e'], ['TOPIC_RECREATED']])
  })
}

for (const restarts of [false, true]) {
  test(`the command's group reader reads a recreated topic from its start (restarts ${restarts})`, async () => {
    const { world, run, send, recreate } = await start()
    const recreated: string[] = []
    const hooks = { onAssigned: () => {}, onCommitRefused: assert.ifError, onRecreated: (it: string) => void recreated.push(it) }
    const open = (recordsMax: number) =>
      readInGroup(world.admin(), { topic: 'in', groupId: 'g', from: { type: 'start' }, toEnd: false, recordsMax, ...hooks })
    let pages = open(restarts ? 2 : 5)
    const nextValues = async (): Promise<string[]> => {
      for (let tries = 0; tries < 20; tries += 1) {
        const records = (await run(pages.next())).value?.records ?? []
        if (records.length > 0) return records.map((it) => String(it.value))
      }
      return []
    }
    await send(['a', 'b'])
    assert.deepEqual(await nextValues(), ['a', 'b'])
    await recreate()
    await send(['c', 'd', 'e'])
    if (restarts) {
      await run(pages.next())
      pages = open(3)
    }
    assert.deepEqual([await nextValues(), recreated], [['c', 'd', 'e'], ['in']])
  })
}

test('ready rejects if the cluster lacks the group protocol', async () => {
  const { client, run, errors } = await start({ 'group.coordinator.rebalance.protocols': 'classic' })
  await assert.rejects(run(client.consume({ ...pipeline, groupProtocol: 'consumer' }, () => {}).ready), { code: 'UNSUPPORTED_VERSION' })
  assert.match(errors[0]?.message ?? '', /KIP-848/)
})
