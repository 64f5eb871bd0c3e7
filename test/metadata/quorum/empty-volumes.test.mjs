// Follows the runbook "Nodes with empty disks" with real processes: two of three nodes restart on empty volumes and format them, as in containers.
import assert from 'node:assert/strict'
import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { cliFor, spawnCli } from '../../rig/cli.mjs'
import { quorumMode, startCluster, until } from '../../rig/cluster.mjs'
import { createTopic } from '../../rig/compacted-topic.mjs'

const options = { skip: quorumMode !== 'kraft' && 'needs KRaft', timeout: 180_000 }
const dataOf = (node) => join(node.dataDir, `data-${node.id}`)
const untilLogged = (node, pattern) => until(`node ${node.id} logs ${pattern}`, () => pattern.test(node.logTail(Infinity)))

async function killAll(nodes) {
  for (const node of nodes) node.kill()
  await Promise.all(nodes.map((node) => node.waitDown()))
}

function restartEmpty(cluster, nodes) {
  for (const node of nodes) {
    rmSync(dataOf(node), { recursive: true })
    node.environment = { CLUSTER_ID: cluster.clusterId }
    node.startedBy = ['sh', '-c', 'exec "$@" --from-env', 'sh']
    node.spawn()
  }
}

/** Starts a cluster, writes one record to all its nodes, and kills them. */
async function killedCluster(t, settings) {
  const cluster = await startCluster({ kind: 'odradek', security: 'plaintext', ...settings })
  t.after(() => cluster.stop())
  await createTopic(cluster.node(1).port, 'orders', 1, {})
  await cliFor(cluster.bootstrap).ok('produce orders', { input: 'acknowledged\n' })
  await cluster.waitInSync('orders')
  await killAll(cluster.nodes)
  return cluster
}

async function assertRecovered(cluster) {
  await cluster.waitReady()
  // A survivor that registers before the empty brokers leaves the ISR. The election does nothing if the partition has a leader.
  await cluster.ask('electLeaders', 2, { electionType: 1, topicPartitions: null })
  await cluster.waitInSync('orders')
  for (const node of cluster.nodes)
    assert.ok(readFileSync(join(dataOf(node), 'orders-0', `${'0'.repeat(20)}.log`)).includes('acknowledged'))
}

test('empty static voters wait for the survivor, and recover from it', options, async (t) => {
  const cluster = await killedCluster(t, {})
  const [survivor, ...emptied] = cluster.nodes
  restartEmpty(cluster, emptied)
  for (const node of emptied) await untilLogged(node, /newly formatted, and waits for voters? 1/)
  for (const node of emptied) assert.equal(readFileSync(join(dataOf(node), '.odradek-formatted'), 'utf8'), 'automatic\n')
  await survivor.restart()
  await assertRecovered(cluster)
})

test('the survivor of a dynamic quorum names the recovery, and the empty nodes then join it', options, async (t) => {
  const cluster = await killedCluster(t, { dynamicQuorum: true, properties: { 'controller.quorum.auto.join.enable': 'true' } })
  const [survivor, ...emptied] = cluster.nodes
  restartEmpty(cluster, emptied)
  await survivor.restart()
  await untilLogged(survivor, /cannot vote.*odradek quorum recover/)
  await killAll(cluster.nodes)
  const recovered = await spawnCli(['quorum', 'recover', '-c', survivor.file, '-y'])
  assert.equal(recovered.status, 0, recovered.stderr)
  await Promise.all(cluster.nodes.map((node) => node.restart()))
  await assertRecovered(cluster)
})
