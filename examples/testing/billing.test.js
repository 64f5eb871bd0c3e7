// Tests the billing service against three brokers, with a new cluster for each test.
import assert from 'node:assert/strict'
import { afterEach, beforeEach, test } from 'node:test'
import { Kafka, logLevel } from 'kafkajs'
import { safeProducer } from 'odradek/kafkajs'
import { startCluster } from 'odradek/testing'
import { startBilling } from './billing.js'

let cluster, shop, stopBilling

beforeEach(async () => {
  cluster = await startCluster({ brokers: 3, topics: { orders: { partitions: 1 }, invoices: { partitions: 1 } } })
  stopBilling = await startBilling(cluster.bootstrapServers)
  const kafka = new Kafka({ clientId: 'shop', brokers: cluster.bootstrapServers, logLevel: logLevel.NOTHING })
  shop = safeProducer(kafka, { idempotent: true })
  await shop.connect()
})

afterEach(async () => {
  await shop.disconnect()
  await stopBilling()
  await cluster.stop()
})

/** Places an order, and waits until the service has committed it. */
async function order(id, quantity, price) {
  const [{ baseOffset }] = await shop.send({ topic: 'orders', messages: [{ key: id, value: JSON.stringify({ quantity, price }) }] })
  await cluster.waitForCommittedOffset('billing', 'orders', 0, Number(baseOffset) + 1)
}

async function invoices() {
  return (await cluster.records('invoices')).map(({ key, value }) => `${key}: ${JSON.parse(value).total}`)
}

test('every order gets an invoice although the leader is killed', async () => {
  await order('A', 2, 10)
  await cluster.broker(await cluster.leaderOf('invoices', 0)).kill()
  await order('B', 3, 5)
  // Delivery is at least once: if the killed broker was also the group coordinator, the service may process an order again.
  assert.deepEqual(new Set(await invoices()), new Set(['A: 20', 'B: 15']))
})

test('a lost acknowledgement does not duplicate an invoice', async () => {
  const dropped = await cluster.dropNextResponse('Produce', { topic: 'invoices' })
  await order('A', 2, 10)
  assert.equal(await dropped.timesFired(), 1)
  assert.deepEqual(await invoices(), ['A: 20'])
})
