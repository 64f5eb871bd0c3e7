// @tier integration
// @alone uses short ZooKeeper sessions
// A node against single real ZooKeeper servers with other settings. These tests confirm the server behaviour that the model ensemble imitates;
// src/metadata/zookeeper/quorum/server-settings.test.ts has the other cases.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startCluster, until } from '../../rig/cluster.mjs'
import { ports, startEnsemble, withoutZooKeeper, ZooKeeperClient } from './ensemble.mjs'

const skip = withoutZooKeeper()
const sessionTimeoutMs = 10_000

/** @param {import('node:test').TestContext} t @param {object} options */
async function startServer(t, options) {
  const ensemble = await startEnsemble({ size: 1, ...options })
  const zk = new ZooKeeperClient(ports, { connect: ensemble.connect, sessionTimeoutMs })
  zk.start({ onSession: () => {}, onWatch: () => {} })
  t.after(async () => {
    await zk.close()
    await ensemble.remove()
  })
  return { connect: ensemble.connect, zk }
}

test('a small jute.maxbuffer, a long chroot, WatchManagerOptimized and a quota cause no controller election', { skip }, async (t) => {
  const { connect, zk } = await startServer(t, {
    // The flush delay imitates a slow disk, on which writes overshoot a quota the most
    systemProperties: { 'jute.maxbuffer': '32768', 'zookeeper.flushDelay': '100' },
    settings: ['watchManagerName=org.apache.zookeeper.server.watch.WatchManagerOptimized', 'enforceQuota=true'],
  })
  const chroot = '/'.padEnd(230, 'c')
  const properties = { 'zookeeper.connect': connect + chroot, 'zookeeper.session.timeout.ms': sessionTimeoutMs }
  const cluster = await startCluster({ nodes: 1, properties })
  try {
    /** @param {string} name @param {number} numPartitions @param {{ name: string, value: string }[]} configs */
    const create = async (name, numPartitions, configs = []) => {
      const topics = [{ name, numPartitions, replicationFactor: 1, assignments: [], configs }]
      return (await cluster.ask('createTopics', 7, { topics, timeoutMs: 30_000, validateOnly: false })).topics[0]
    }
    assert.equal((await create('split', 60)).errorCode, 0)

    const value = Array.from({ length: 5_000 }, () => '0:1').join(',')
    const configs = ['leader', 'follower'].map((side) => ({ name: `${side}.replication.throttled.replicas`, value }))
    const tooLarge = await create('too-large', 1, configs)
    assert.match(tooLarge.errorMessage ?? 'the topic was created', /\/config\/topics\/too-large .* is too large.*jute\.maxbuffer/)

    // The znodes that `setquota -N 230` creates. The topic `split` has 122 znodes below the path
    let path = '/zookeeper/quota'
    for (const part of [chroot, '/brokers', '/topics']) await zk.create((path += part), Buffer.alloc(0), 'persistent')
    await zk.create(`${path}/zookeeper_limits`, Buffer.from('count=-1,bytes=-1=;countHardLimit=230'), 'persistent')
    await zk.create(`${path}/zookeeper_stats`, Buffer.from('count=0,bytes=0'), 'persistent')
    // The server counts only applied writes, so it may accept all that are in flight. The topic's 1,602 znodes must exceed the free quota
    // by more than ZnodeWriter's `inFlightOperationsMax` and one multi
    const aboveQuota = await create('above-quota', 800)
    assert.match(aboveQuota.errorMessage ?? 'the topic was created', /quotaExceeded.*setquota/)
    assert.equal((await create('small', 1)).errorCode, 0)

    assert.deepEqual(new Set(await zk.children(`${chroot}/brokers/topics`)), new Set(['small', 'split']))
    assert.deepEqual(await zk.children(`${chroot}/odradek/journal`), [])
    assert.equal((await zk.get(`${chroot}/controller_epoch`)).data.toString(), '1')
    assert.match(cluster.node(1).logTail(100_000), /Using standard watches/)

    await zk.delete(`${chroot}/controller`, -1)
    await until('the next controller is elected', async () => (await zk.get(`${chroot}/controller_epoch`)).data.toString() === '2')
  } finally {
    await cluster.stop()
  }
})
