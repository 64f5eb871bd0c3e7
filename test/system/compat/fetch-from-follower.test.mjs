// @tier integration
// @needs little-cpu
// Tests `client.rack` (KIP-392) with kcat, whose fetch log shows the broker that delivered the records.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { without } from '../../rig/peers.mjs'
import { startSteadyCluster } from '../../rig/steady-cluster.mjs'

const run = promisify(execFile)

test('librdkafka fetches from the replica in its rack', { skip: without('kcat') }, async (t) => {
  const cluster = await startSteadyCluster({
    properties: { 'replica.selector.class': 'org.apache.kafka.common.replica.RackAwareReplicaSelector' },
    perNode: async (addresses) => addresses.map(({ id }) => ({ 'broker.rack': `rack-${id}` })),
  })
  t.after(() => cluster.stop())
  const kcat = (/** @type {string[]} */ ...args) =>
    run('kcat', ['-b', cluster.bootstrap, '-t', 't', '-p', '0', ...args], { timeout: 30_000 })
  const topics = [{ name: 't', numPartitions: 1, replicationFactor: 3, assignments: [], configs: [] }]
  await cluster.ask('createTopics', 7, { topics, timeoutMs: 10_000, validateOnly: false })
  await cluster.waitInSync('t')
  const producing = kcat('-P', '-X', 'acks=all')
  producing.child.stdin?.end('a\nb\nc\n')
  await producing

  const consumers = [1, 2, 3].map(async (id) => {
    const { stdout, stderr } = await kcat('-C', '-o', 'beginning', '-c', '3', '-X', `client.rack=rack-${id}`, '-d', 'fetch')
    const senders = [...stderr.matchAll(/\/(\d+): Enqueue [1-9]\d* message/g)].map((match) => Number(match[1]))
    assert.equal(stdout, 'a\nb\nc\n')
    assert.deepEqual([...new Set(senders)], [id], stderr)
  })
  await Promise.all(consumers)
})
