// Measures the cost of an idle partition: memory after garbage collection, and open files. Uses one node, so each partition has one
// replica.
//   node test/performance/measure/partition.mjs [--partitions 2000]
import { readdirSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { optionsOf } from '../../../scripts/lib/options.mjs'
import { startCluster } from '../../rig/cluster.mjs'
import { clusterClient } from '../../log/cluster-client.mjs'
import { sampleHeap, enableHeapSampling } from './heap.mjs'

const values = optionsOf({ partitions: { type: 'string', default: '2000' } })
const partitions = Number(values.partitions)
const settleMs = 8_000
const cluster = await startCluster({ kind: 'odradek', nodes: 1, prepare: enableHeapSampling })
const [node] = cluster.nodes
if (node === undefined) throw new Error('the cluster has no nodes')

/** @returns {Promise<{ bytes: number, files: number }>} */
async function used() {
  await sleep(settleMs)
  const { objects, buffers } = await sampleHeap(node)
  return { bytes: objects + buffers, files: readdirSync(`/proc/${node.pid}/fd`).length }
}

try {
  const client = clusterClient(cluster.nodes, 'measure')
  const limit = { timeoutMs: 120_000 }
  await client.createTopics([{ name: 'first', partitions: 100, replicationFactor: 1 }], limit)
  const few = await used()
  // On a busy machine the request may time out, and its retry then finds that the topic exists.
  await client.createTopics([{ name: 'idle', partitions, replicationFactor: 1 }], limit).catch(() => {})
  await cluster.waitInSync('idle')
  const many = await used()
  const report = (/** @type {string} */ what, /** @type {{ bytes: number, files: number }} */ now, /** @type {{ bytes: number }} */ from) =>
    process.stdout.write(`${what}: ${((now.bytes - from.bytes) / partitions / 1024).toFixed(1)} KiB each; ${now.files} files are open\n`)
  process.stdout.write(`100 partitions: ${(few.bytes / 2 ** 20).toFixed(1)} MiB in total; ${few.files} files are open\n`)
  report(`${partitions} more empty partitions`, many, few)
  const value = Buffer.alloc(100)
  for (let from = 0; from < partitions; from += 50)
    await Promise.all(
      Array.from({ length: 50 }, (_unused, i) => client.produce({ topic: 'idle', partition: from + i }, [{ value }], limit)),
    )
  client.close()
  report('with one record in each', await used(), few)
} finally {
  await cluster.stop()
}
