// @tier integration
// @zookeeper full
// @needs little-cpu
// @seconds 25
// Transactions with Apache Kafka's Java clients.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { Java } from '../../rig/java.mjs'
import { without } from '../../rig/peers.mjs'
import { startSteadyCluster } from '../../rig/steady-cluster.mjs'
import { createTopics, quickTransactions, TransactionSteps, transactionTests } from '../../rig/transaction-scenario.mjs'

describe('Java transactions', { skip: without('java') }, () => {
  /** @type {Awaited<ReturnType<typeof startSteadyCluster>>} */
  let cluster
  /** @type {Java} */
  let java
  const driver = (step, options) => java.run('transaction', { step, bootstrap: cluster.bootstrap, ...options })

  before(async () => {
    java = new Java()
    cluster = await startSteadyCluster({
      properties: { ...quickTransactions, 'transaction.abort.timed.out.transaction.cleanup.interval.ms': 500 },
    })
  })
  after(async () => {
    await java?.stop()
    await cluster?.stop()
  })

  // The groups use the consumer protocol. The other clients cover the classic protocol.
  const withConsumerProtocol = (step, options) => driver(step, { ...options, consumerSettings: { 'group.protocol': 'consumer' } })
  transactionTests('java', () => ({ cluster, driver: withConsumerProtocol }), /ProducerFencedException/)

  test('the coordinator aborts a transaction that exceeds transaction.timeout.ms, which releases later commits', async () => {
    await createTopics(cluster, 'timeout')
    const steps = new TransactionSteps(driver, 'timeout')
    const slow = await steps.producer('slow', { transactionalId: 'slow', producerSettings: { 'transaction.timeout.ms': 3000 } })
    const other = await steps.producer('other')
    await slow.begin('late')
    await other.begin('behind')
    await other.commit()
    await steps.assertReads('read_committed', ['behind'])
    await assert.rejects(slow.commit(), /InvalidTxnStateException|ProducerFencedException|InvalidProducerEpochException/)
  })

  test('a transaction.timeout.ms above transaction.max.timeout.ms is refused', async () => {
    const producer = new TransactionSteps(driver, 'too-long').producer('only', { producerSettings: { 'transaction.timeout.ms': 900_001 } })
    await assert.rejects(producer, /The transaction timeout is larger than the maximum value allowed by the broker/)
  })
})
