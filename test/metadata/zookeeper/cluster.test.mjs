// @tier integration
// @alone limits an outage
// A cluster of real processes in ZooKeeper mode, on a real ensemble. Checks the content of the znodes and controller failover.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { ascending, startCluster, until } from '../../rig/cluster.mjs'
import { ports, startEnsemble, withoutZooKeeper, ZooKeeperClient } from './ensemble.mjs'

const sessionTimeoutMs = 3000

describe('a cluster in ZooKeeper mode', { skip: withoutZooKeeper() }, () => {
  /** @type {Awaited<ReturnType<typeof startEnsemble>>} */
  let ensemble
  /** @type {Awaited<ReturnType<typeof startCluster>>} */
  let cluster
  /** @type {InstanceType<typeof ZooKeeperClient>} */
  let zk

  before(async () => {
    ensemble = await startEnsemble()
    const connect = `${ensemble.connect}/kafka`
    cluster = await startCluster({ properties: { 'zookeeper.connect': connect, 'zookeeper.session.timeout.ms': sessionTimeoutMs } })
    zk = new ZooKeeperClient(ports, { connect, sessionTimeoutMs })
    zk.start({ onSession: () => {}, onWatch: () => {} })
  })
  after(async () => {
    await zk?.close()
    await cluster?.stop()
    await ensemble?.remove()
  })

  /** @param {string} path */
  const json = async (path) => JSON.parse((await zk.get(path)).data.toString())

  test('brokers, topics and leaders are stored in the same znodes as in Kafka', async () => {
    const topics = [
      { name: 'orders', numPartitions: 3, replicationFactor: 3, assignments: [], configs: [{ name: 'retention.ms', value: '60000' }] },
    ]
    const { topics: created } = await cluster.ask('createTopics', 7, { topics, timeoutMs: 30_000, validateOnly: false })
    assert.equal(created[0]?.errorCode, 0)
    await cluster.waitInSync('orders')
    assert.deepEqual([...(await zk.children('/brokers/ids'))].map(Number).sort(ascending), [1, 2, 3])
    assert.deepEqual((await json('/brokers/ids/1')).endpoints, [`PLAINTEXT://127.0.0.1:${cluster.node(1).port}`])
    const topic = await json('/brokers/topics/orders')
    assert.equal(topic.topic_id, created[0]?.topicId)
    assert.deepEqual(Object.keys(topic.partitions), ['0', '1', '2'])
    for (const { partition, leader, epoch, isr } of await cluster.partitions('orders')) {
      const state = await json(`/brokers/topics/orders/partitions/${partition}/state`)
      assert.deepEqual([state.leader, state.leader_epoch, [...state.isr].sort(ascending)], [leader, epoch, isr.sort(ascending)])
    }
    assert.equal((await json('/config/topics/orders')).config['retention.ms'], '60000')
    assert.equal((await json('/controller')).brokerid, (await cluster.activeController()).id)
  })

  test('a killed controller is replaced in the next epoch, and rejoins the ISR after a restart', async () => {
    const epoch = Number((await zk.get('/controller_epoch')).data)
    const controller = await cluster.activeController()
    controller.kill('SIGKILL')
    await controller.waitDown()
    await until(
      'another controller is elected',
      async () => (await zk.exists('/controller')) !== null && (await json('/controller')).brokerid !== controller.id,
      {
        timeoutMs: 60_000,
      },
    )
    assert.equal(Number((await zk.get('/controller_epoch')).data), epoch + 1)
    for (const partition of [0, 1, 2])
      await until('another leader is elected', async () => (await cluster.leaderOf('orders', partition)).id !== controller.id, {
        timeoutMs: 60_000,
      })
    controller.spawn()
    await cluster.waitInSync('orders')
  })

  test("a tool's topic is adopted, and a topic that was removed by hand is restored, also across an election", async () => {
    /** @param {string} path @param {object} content */
    const create = (path, content) => zk.create(path, Buffer.from(JSON.stringify(content)), 'persistent')
    await create('/config/topics/legacy', { version: 1, config: { 'retention.ms': '70000' } })
    await create('/brokers/topics/legacy', { version: 1, partitions: { 0: [3, 2, 1] } })
    await until('the topic has a state', async () => (await zk.exists('/brokers/topics/legacy/partitions/0/state')) !== null)
    await cluster.waitInSync('legacy')

    const { topic_id: id } = await json('/brokers/topics/legacy')
    const znodes = ['/partitions/0/state', '/partitions/0', '/partitions', ''].map((it) => `/brokers/topics/legacy${it}`)
    for (const others of [[], ['/controller']]) {
      await zk.multi([...znodes, '/config/topics/legacy', ...others].map((path) => ({ op: 'delete', path, version: -1 })))
      await until('the znodes are restored', async () => (await zk.exists('/config/topics/legacy')) !== null)
      assert.equal((await json('/brokers/topics/legacy')).topic_id, id)
      assert.deepEqual((await json('/config/topics/legacy')).config, { 'retention.ms': '70000' })
    }

    await create('/admin/delete_topics/legacy', {})
    await until('the topic is deleted', async () => (await zk.exists('/brokers/topics/legacy')) === null)
    assert.deepEqual(await zk.children('/admin/delete_topics'), [])
  })
})
