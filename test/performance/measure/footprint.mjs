// Measures the CPU time that each node of a new cluster uses until all three have started, and their resident memory when idle. Linux only.
//   node test/performance/measure/footprint.mjs [--runs 3] [--settle 10]
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { optionsOf } from '../../../scripts/lib/options.mjs'
import { startCluster } from '../../rig/cluster.mjs'
import { temporaryDirectory, until } from '../../rig/processes.mjs'

const values = optionsOf({ runs: { type: 'string', default: '3' }, settle: { type: 'string', default: '10' } })
const msPerClockTick = 10

/** @param {import('../../rig/node.mjs').Node} node */
function cpuMsOf({ pid }) {
  const [user, system] = readFileSync(`/proc/${pid}/stat`, 'utf8').replace(/.*\) /, '').split(' ').slice(11)
  return (Number(user) + Number(system)) * msPerClockTick
}

/** @param {string} name @param {Record<string, string>} environment */
async function measure(name, environment) {
  const cluster = await startCluster({ kind: 'odradek', start: false })
  const { nodes } = cluster
  try {
    for (const node of nodes) {
      node.environment = environment
      node.spawn()
    }
    await until('the nodes start', () => nodes.every((node) => readFileSync(node.logFile, 'utf8').includes('(node-started)')))
    const cpuMs = nodes.reduce((sum, node) => sum + cpuMsOf(node), 0) / nodes.length
    await sleep(Number(values.settle) * 1000)
    console.log(`${name.padEnd(24)}${cpuMs.toFixed(0)} ms of CPU time per node, ${cluster.rssMiB().toFixed(0)} MiB in three idle nodes`)
  } finally {
    await cluster.stop()
  }
}

const cached = { NODE_COMPILE_CACHE: temporaryDirectory('code-cache') }
await measure('writing the code cache', cached)
for (let run = 0; run < Number(values.runs); run += 1) {
  await measure('with the code cache', cached)
  await measure('without it', { NODE_DISABLE_COMPILE_CACHE: '1' })
}
