// @tier integration
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { quorumMode, startCluster, underTest } from '../../rig/cluster.mjs'
import { createTopic } from '../../rig/compacted-topic.mjs'
import { until } from '../../rig/processes.mjs'

const skip = (underTest === 'kafka' || quorumMode !== 'kraft') && "replaces Node's resolver in a KRaft cluster"

test('the active controller is killed while DNS hangs, and the other nodes take over its partitions', { skip }, async (t) => {
  const cluster = await startCluster({
    start: false,
    security: 'plaintext',
    perNode: async (all) =>
      all.map(({ id, port }) => ({
        'controller.quorum.voters': all.map((it) => `${it.id}@n${it.id}.test:${it.controllerPort}`).join(),
        'advertised.listeners': `PLAINTEXT://n${id}.test:${port}`,
      })),
  })
  t.after(() => cluster.stop())
  const outage = join(cluster.dataDir, 'dns-outage')
  const preload = JSON.stringify(join(import.meta.dirname, 'hanging-resolver.cjs'))
  for (const node of cluster.nodes) node.environment = { NODE_OPTIONS: `--require ${preload}`, DNS_OUTAGE_FILE: outage }
  await Promise.all(cluster.nodes.map((node) => node.restart()))
  await cluster.waitReady()
  await createTopic(cluster.node(1).port, 'orders', 3, {})
  await cluster.waitInSync('orders')

  const victim = await cluster.activeController()
  writeFileSync(outage, '')
  cluster.signal(victim, 'SIGKILL')
  await until('the survivors lead and replicate every partition', async () => {
    const partitions = await cluster.partitions('orders')
    return partitions.every(({ leader, isr }) => isr.length === 2 && isr.includes(leader) && !isr.includes(victim.id))
  })
  assert.notEqual(await cluster.activeController(), victim)
})
