// @tier integration
// @zookeeper full
// @needs little-cpu
// @seconds 15
// kafka-transactions, with open, completed and hanging transactions.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { buildBatch } from '../../rig/build.mjs'
import { until } from '../../rig/cluster.mjs'
import { Java } from '../../rig/java.mjs'
import { without } from '../../rig/peers.mjs'
import { startSteadyCluster } from '../../rig/steady-cluster.mjs'
import { createTopics, quickTransactions, transactionCoordinatorOf, TransactionSteps } from '../../rig/transaction-scenario.mjs'
import { ask } from '../../rig/wire.mjs'

const hourMs = 3_600_000

describe('kafka-transactions', { skip: without('java') }, () => {
  /** @type {Awaited<ReturnType<typeof startSteadyCluster>>} */
  let cluster
  /** @type {Java} */
  let java
  const driver = (step, options) => java.run('transaction', { step, bootstrap: cluster.bootstrap, ...options })
  const tool = (...args) => java.tool('transactions', '--bootstrap-server', cluster.bootstrap, ...args)

  /** Runs the tool, and returns the rows of its table by column name. @returns {Promise<Record<string, string>[]>} */
  async function rows(...args) {
    const { status, out, err } = await tool(...args)
    assert.equal(status, 0, `${args.join(' ')}\n${out}\n${err}`)
    const [header = [], ...lines] = out
      .trim()
      .split('\n')
      .map((line) => line.trim().split(/\s+/))
    return lines.map((cells) => Object.fromEntries(header.map((name, at) => [name, cells[at] ?? ''])))
  }
  const described = async (id) => (await rows('describe', '--transactional-id', id))[0]
  const producersOf = (topic) => rows('describe-producers', '--topic', topic, '--partition', '0')
  const waitForState = (id, state) => until(`${id} is in the state ${state}`, async () => (await described(id)).TransactionState === state)
  const stepsOn = (topic) => createTopics(cluster, topic).then(() => new TransactionSteps(driver, topic))

  before(async () => {
    java = new Java()
    cluster = await startSteadyCluster({ properties: { ...quickTransactions, 'transaction.partition.verification.enable': 'false' } })
  })
  after(async () => {
    await java?.stop()
    await cluster?.stop()
  })

  test('list, describe and describe-producers show a transaction while it is open and after its commit', async () => {
    const steps = await stepsOn('orders')
    await steps.producer('idle', { transactionalId: 'idle' })
    const producer = await steps.producer('only', { producerSettings: { 'transaction.timeout.ms': 600_000 } })
    await producer.begin('a', 'b')
    const open = await described('orders')
    const coordinator = String((await transactionCoordinatorOf(cluster, 'orders')).id)
    assert.deepEqual(
      [open.CoordinatorId, open.TransactionState, open.TransactionTimeoutMs, open.TopicPartitions.split(',').sort()],
      [coordinator, 'Ongoing', '600000', ['orders-0', 'orders-1', 'orders-2']],
    )
    const listed = async (...filter) => (await rows('list', ...filter)).map((it) => `${it.TransactionalId} ${it.TransactionState}`).sort()
    assert.deepEqual(await listed(), ['idle Empty', 'orders Ongoing'])
    assert.deepEqual(await rows('list', '--transactional-id-pattern', 'ord.*'), [
      { TransactionalId: 'orders', Coordinator: coordinator, ProducerId: open.ProducerId, TransactionState: 'Ongoing' },
    ])
    assert.ok(!(await listed('--duration-filter', String(hourMs))).includes('orders Ongoing'))
    const producers = async () => (await producersOf('orders')).map((it) => [it.ProducerId, it.CurrentTransactionStartOffset])
    assert.deepEqual(await producers(), [[open.ProducerId, '0']])

    await producer.commit()
    await waitForState('orders', 'CompleteCommit')
    assert.equal((await described('orders')).TopicPartitions, '')
    assert.deepEqual(await producers(), [[open.ProducerId, 'None']])
  })

  test('describe fails for an unknown transactional id', async () => {
    const { status, out, err } = await tool('describe', '--transactional-id', 'unknown')
    assert.equal(status, 1)
    assert.match(out + err, /could not be found/)
  })

  test('find-hanging finds a transaction that its coordinator does not know, and abort ends it', async () => {
    const steps = await stepsOn('hanging')
    const producer = await steps.producer('healthy')
    await steps.producer('faulty', { transactionalId: 'faulty' })
    const { ProducerId, ProducerEpoch } = await described('faulty')
    // Without verification, the leader accepts a transactional batch of Produce v11 or older that no AddPartitionsToTxn preceded.
    const identity = { producerId: Number(ProducerId), producerEpoch: Number(ProducerEpoch), baseSequence: 0, isTransactional: true }
    const records = buildBatch({ timestamp: Date.now() - hourMs, ...identity }, [{ key: null, value: Buffer.from('hanging') }])
    const leader = await cluster.leaderOf('hanging')
    const topicData = [{ name: 'hanging', partitionData: [{ index: 0, records }] }]
    const { responses } = await ask(leader.port, 'produce', 9, { transactionalId: 'faulty', acks: -1, timeoutMs: 30_000, topicData })
    assert.equal(responses[0].partitionResponses[0].errorCode, 0)
    await producer.begin('behind')
    await producer.commit()
    await waitForState('hanging', 'CompleteCommit')
    const lastStableOffset = async () => {
      const topics = [{ name: 'hanging', partitions: [{ partitionIndex: 0, timestamp: -1 }] }]
      return Number((await ask(leader.port, 'listOffsets', 2, { replicaId: -1, isolationLevel: 1, topics })).topics[0].partitions[0].offset)
    }
    assert.equal(await lastStableOffset(), 0)

    const hanging = async (...scope) =>
      (await rows('find-hanging', ...scope)).map((it) => [it.Topic, it.Partition, it.ProducerId, it.StartOffset])
    assert.deepEqual(await hanging('--broker-id', String(leader.id)), [['hanging', '0', ProducerId, '0']])
    assert.deepEqual(await hanging('--topic', 'hanging'), [['hanging', '0', ProducerId, '0']])
    await rows('abort', '--topic', 'hanging', '--partition', '0', '--start-offset', '0')
    assert.deepEqual(await hanging('--topic', 'hanging'), [])
    assert.equal(await lastStableOffset(), 4)
    await steps.assertReads('read_committed', ['behind'])
  })
})
