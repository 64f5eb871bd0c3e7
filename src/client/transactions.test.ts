import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { updateFeatures } from '../admin/features.ts'
import { alterQuotas } from '../admin/quotas.ts'
import { readRecords } from '../admin/records/read-records.ts'
import { deleteTopic } from '../admin/topic-changes.ts'
import { ClusterView } from '../network/client/cluster-view.ts'
import { type Settings, startCluster } from './fixture.test.ts'
import { TransactionalId } from './records/transactional-id.ts'
import { TransactionalProducer } from './records/transactional-producer.ts'
import { ErrorCode } from '../protocol/errors.ts'
import { apis } from '../protocol/apis.ts'
import { createTopic } from '../sim/cluster-requests.ts'
import { JobDelays } from './job-delays.ts'
import { idleProducersMax, Transactions } from './transactions.ts'
import type { Transaction } from './types.ts'
import { RecordConverter } from './values.ts'

const taken = { code: 'TRANSACTIONAL_ID_TAKEN', committed: 'no' }
const record = (value: string) => ({ key: null, value: Buffer.from(value), headers: [] })

async function cluster(version: number, properties: Settings = {}) {
  const { world } = await startCluster({ properties })
  const topicId = await createTopic(world, 't', 1, {}, 2)
  if (version === 1) await world.run(updateFeatures(world.admin(), [{ name: 'transaction.version', from: 2, to: 1 }]))
  const view = new ClusterView(world.admin('app', 30_000))
  const deps = {
    clock: world.clock,
    converter: new RecordConverter({}),
    delays: new JobDelays(view, 5_000),
    timeoutMs: 5_000,
    checkCall: undefined,
    keepAlive: () => {},
  }
  const newProcess = () => {
    const transactions = new Transactions(view, {}, deps)
    const run = (work: (transaction: Transaction) => unknown, id = 'id') => transactions.run(work, { id })
    return { run, write: (value: string) => run(({ send }) => send('t', { value })) }
  }
  const committed = async (): Promise<string[]> => {
    await view.client.sleep(500)
    const values: string[] = []
    for await (const page of readRecords(world.admin(), { topic: 't', from: { type: 'start' }, toEnd: true, readCommitted: true }))
      values.push(...page.records.map((it) => String(it.value)))
    return values.sort()
  }
  return { world, view, topicId, newProcess, committed: () => world.run(committed()) }
}

type ToCoordinator = (...args: Parameters<ClusterView['toCoordinator']>) => Promise<object>

/** `replace` handles each commit of the view. Its argument sends the request to the coordinator. */
function interceptCommits(t: TestContext, view: ClusterView, replace: (send: () => Promise<object>) => Promise<object>): void {
  const toCoordinator: ToCoordinator = view.toCoordinator.bind(view)
  const intercepting: ToCoordinator = (...args) => {
    const isCommit = args[1].key === apis.endTxn.key && Reflect.get(args[2], 'committed') === true
    return isCommit ? replace(() => toCoordinator(...args)) : toCoordinator(...args)
  }
  t.mock.method(view, 'toCoordinator', intercepting)
}

test('transaction version 1: a late attempt of a commit does not commit the next transaction', async (t) => {
  const { world, view, committed } = await cluster(1)
  const id = new TransactionalId('id', { staysFenced: true })
  const producer = new TransactionalProducer(view, { transactionalId: id })
  await world.run(producer.begin())
  await world.run(producer.send('t', record('a')))
  assert.ok(id.identity !== null)
  const lateCommit = { transactionalId: 'id', ...id.identity, committed: true }
  const failures = [{ errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE }]
  interceptCommits(t, view, async (send) => ({ ...(await send()), ...failures.shift() }))
  await world.run(producer.commit())
  await world.run(producer.begin())
  await world.run(producer.send('t', record('aborted')))
  await world.run(world.admin().toCoordinator({ transactionalId: 'id' }, apis.endTxn, lateCommit, { versionMax: 4 }))
  await world.run(producer.abort())
  assert.deepEqual(await committed(), ['a'])
})

for (const version of [1, 2]) {
  for (const codes of [['COORDINATOR_LOAD_IN_PROGRESS'], ['COORDINATOR_LOAD_IN_PROGRESS', 'PRODUCER_FENCED']] as const) {
    test(`transaction version ${version}: a stored commit that gets ${codes.join(', then ')} is not reported as aborted`, async (t) => {
      const { world, view, committed } = await cluster(version)
      const producer = new TransactionalProducer(view, { transactionalId: 'id', sendTimeoutMs: 3_000 })
      await world.run(producer.begin())
      await world.run(producer.send('t', record('a')))
      let attempts = 0
      interceptCommits(t, view, async (send) => ({ ...(await send()), errorCode: ErrorCode[codes[attempts++] ?? codes[0]] }))
      await world.run(assert.rejects(producer.commit(), { code: codes.at(-1), committed: 'unknown' }))
      assert.deepEqual(await committed(), ['a'])
    })
  }

  test(`transaction version ${version}: a fenced process stays fenced, and requests no epoch during its successor's transaction`, async (t) => {
    const { world, view, newProcess, committed } = await cluster(version)
    const [old, successor] = [newProcess(), newProcess()]
    await world.run(old.write('a'))
    const work = async ({ send }: Transaction): Promise<void> => {
      await send('t', { value: 'b' })
      const { mock } = t.mock.method(view, 'toCoordinator')
      for (const value of ['x', 'y', 'z']) await assert.rejects(old.write(value), taken)
      assert.ok(!mock.calls.some((it) => it.arguments[1]?.name === apis.initProducerId.name))
    }
    await world.run(successor.run(work))
    assert.deepEqual(await committed(), ['a', 'b'])
  })

  test(`transaction version ${version}: a timeout is no fencing, unless a successor has started meanwhile`, async () => {
    const { world, view, newProcess, committed } = await cluster(version)
    const producer = new TransactionalProducer(view, { transactionalId: new TransactionalId('id', { staysFenced: true }) })
    const write = async (value: string, pauseMs: number): Promise<void> => {
      await world.run(producer.begin())
      await world.run(producer.send('t', record(value)))
      await world.clock.advance(pauseMs)
    }
    const timedOut = { code: 'TRANSACTION_TIMED_OUT', message: /timed out after 1000 ms/ }
    await write('a', 2_000)
    await world.run(producer.commit())
    producer.transactionTimeoutMs = 1_000
    await write('late commit', 2_000)
    await world.run(assert.rejects(producer.commit(), { ...timedOut, committed: 'no' }))
    await write('late send', 2_000)
    await world.run(assert.rejects(producer.send('t', record('late')), timedOut))
    await world.run(producer.abort())
    await write('frozen', 2_000)
    await world.run(newProcess().write('b'))
    await world.run(assert.rejects(producer.commit(), timedOut))
    await world.run(assert.rejects(producer.begin(), taken))
    assert.deepEqual(await committed(), ['a', 'b'])
  })

  test(`transaction version ${version}: the first transaction after its id has expired commits`, async () => {
    const expiry = { 'transactional.id.expiration.ms': '2000', 'transaction.remove.expired.transaction.cleanup.interval.ms': '500' }
    const { world, view, committed } = await cluster(version, expiry)
    const id = new TransactionalId('id', { staysFenced: true })
    const producer = new TransactionalProducer(view, { transactionalId: id })
    const records = () =>
      producer.sendAll(
        't',
        [0, 1].map((partition) => ({ ...record('a'), partition })),
      )
    const offsets = () => producer.sendOffsets({ groupId: 'g', memberId: '', memberEpoch: -1 }, [{ topic: 't', partition: 0, offset: 1 }])
    const producerIds = new Set()
    for (const calls of [[records], [records], [offsets], [records, offsets]]) {
      await world.run(producer.begin())
      await world.run(Promise.all(calls.map((it) => it())))
      await world.run(producer.commit())
      producerIds.add(id.identity?.producerId)
      await world.clock.advance(4_000)
    }
    assert.deepEqual([producerIds.size, (await committed()).length], [4, 6])
  })

  test(`transaction version ${version}: records move to the partitions of a recreated topic`, async () => {
    const { world, topicId, newProcess, committed } = await cluster(version)
    const values = ['a', 'b', 'c', 'd', 'e', 'f']
    const { run } = newProcess()
    const write = () =>
      world.run(
        run(({ send }) =>
          send(
            't',
            values.map((value) => ({ key: value, value })),
          ),
        ),
        5_000,
      )
    await write()
    assert.deepEqual(await committed(), values)
    await world.run(deleteTopic(world.admin(), { name: 't', id: topicId }))
    await createTopic(world, 't', 1)
    await write()
    assert.deepEqual(await committed(), values)
  })
}

test('a transaction that times out under a quota names the quota', async () => {
  const { world, view } = await cluster(2)
  await world.run(alterQuotas(world.admin(), { 'client-id': null }, new Map([['producer_byte_rate', 1_000]])))
  const producer = new TransactionalProducer(view, { transactionalId: 'id', transactionTimeoutMs: 1_000, codec: 'none' })
  await world.run(producer.begin())
  await world.run(producer.send('t', record('x'.repeat(15_000))))
  await world.run(assert.rejects(producer.send('t', record('a')), { code: 'TRANSACTION_TIMED_OUT', message: /producer_byte_rate/ }))
  assert.ok(producer.throttledMs > 1_000)
})

test('an unawaited send that fails aborts its transaction, and is no unhandled rejection', async () => {
  const { world, newProcess, committed } = await cluster(2)
  const { run } = newProcess()
  const failing = { name: 't', value: { encode: () => Promise.reject(new Error('no schema')), decode: String } }
  const works = [
    ({ send }: Transaction) => void send('t', { value: Symbol() as never }),
    ({ send }: Transaction) => void send(failing as unknown as string, { value: 'a' }),
    ({ send }: Transaction) => send('t', { value: 'a', partition: 9 }).catch(() => void send('t', { value: 'b' })),
  ]
  for (const work of works) await world.run(assert.rejects(run(work), { name: 'TransactionError', committed: 'no' }))
  assert.deepEqual(await committed(), [])
})

test('the least recently used id releases its producer, but can still be fenced', async (t) => {
  const { world, newProcess } = await cluster(2)
  const old = newProcess()
  const { mock } = t.mock.method(TransactionalProducer.prototype, 'close')
  await world.run(old.run(({ send }) => send('t', { value: 'a' }), 'kept'))
  await world.run(old.write('b'))
  await world.run(Promise.all(Array.from({ length: idleProducersMax }, (_, at) => old.run(() => {}, `order-${at}`))))
  assert.equal(mock.callCount(), 2)
  await world.run(newProcess().write('c'))
  await world.run(assert.rejects(old.write('d'), taken))
  await world.run(old.run(({ send }) => send('t', { value: 'e' }), 'kept'))
})
