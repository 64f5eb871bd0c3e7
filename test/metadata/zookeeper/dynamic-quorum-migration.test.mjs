// @tier integration
// @always stored data
// @seconds 15
// `odradek migrate` takes a dynamic quorum to ZooKeeper, and refuses to create one. Needs ZooKeeper.
import assert from 'node:assert/strict'
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { startCluster } from '../../rig/cluster.mjs'
import { without } from '../../rig/peers.mjs'
import { startEnsemble } from './ensemble.mjs'
import { configuration, migrate, startOn, stopGracefully } from './migrating.mjs'

test(
  'a dynamic quorum migrates to ZooKeeper, and the way back needs static voters',
  { skip: without('zookeeper'), timeout: 300_000 },
  async (t) => {
    const ensemble = await startEnsemble({ size: 1 })
    t.after(() => ensemble.remove())
    const cluster = await startCluster({ dynamicQuorum: true })
    t.after(() => cluster.stop())
    const connect = `${ensemble.connect}/kafka`
    for (const node of cluster.nodes) {
      copyFileSync(node.file, configuration(node, 'kraft'))
      const common = readFileSync(node.file, 'utf8').replace(/^(process\.roles|controller\.quorum\.).*\n/gm, '')
      writeFileSync(configuration(node, 'zookeeper'), `${common}zookeeper.connect=${connect}\n`)
    }
    const topics = [{ name: 'kept', numPartitions: 1, replicationFactor: 3, assignments: [], configs: [] }]
    await cluster.ask('createTopics', 7, { topics, timeoutMs: 10_000 })
    await cluster.waitInSync('kept')
    await stopGracefully(cluster)

    for (const { code, out, err } of await Promise.all(cluster.nodes.map((node) => migrate(node, 'to-zookeeper', connect))))
      assert.equal(code, 0, out + err)
    await startOn(cluster, 'zookeeper')
    await cluster.waitInSync('kept')
    const back = await migrate(cluster.node(1), 'from-zookeeper', connect)
    assert.equal(back.code, 64)
    assert.match(back.err, /creates a static quorum\. Set controller\.quorum\.voters/)
  },
)
