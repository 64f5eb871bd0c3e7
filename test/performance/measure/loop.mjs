// Measures event-loop delay inside three nodes with `monitorEventLoopDelay`, during the heavy work in stalls.mjs.
//   node test/performance/measure/loop.mjs [--rounds 3] [--only creation]
// --only selects cases by substring. TMPDIR sets the data location; cold reads need a real disk.
// Each case gets a new cluster per round and prints one line: the delay of the worst thread, and the latency of a trivial request. The
// latter is stricter. It counts a stall once for every request that it delays, not just once, and includes time in which the client waits
// for a CPU.
import { tmpdir } from 'node:os'
import { fileSystemOf, waitForMemoryReturn } from '../../../bench/machine.mjs'
import { BackgroundCpu } from '../../../bench/meter.mjs'
import { properties, Subject } from '../../../bench/subject.mjs'
import { warmUp } from '../../../bench/workloads.mjs'
import { optionsOf } from '../../../scripts/lib/options.mjs'
import { startCluster } from '../../rig/cluster.mjs'
import { stallsFromColdReads, stallsFromCompaction, stallsFromLargeRequests, stallsFromTopicCreation } from './stalls.mjs'
import { sampleThreads, loadIntoThreads } from './threads.mjs'

const warmUpSeconds = 5
const measuredSeconds = 10
const gigabyte = { partitions: 6, recordSize: 1024, megabytes: 1000 }
const values = optionsOf({ rounds: { type: 'string', default: '3' }, only: { type: 'string', default: '' } })
const hasDisk = fileSystemOf(tmpdir()) !== 'tmpfs'
const cases = [
  { name: 'gaps-requests', workload: stallsFromLargeRequests, settings: { recordSize: 1024, batchBytes: 100_000_000 } },
  { name: 'gaps-cold', workload: stallsFromColdReads, settings: gigabyte, needsDisk: true },
  { name: 'gaps-creation', workload: stallsFromTopicCreation, settings: { partitions: 1000 } },
  { name: 'gaps-compaction', workload: stallsFromCompaction, settings: gigabyte },
].filter(({ name, needsDisk }) => name.includes(values.only) && (hasDisk || !needsDisk))

/** @param {Subject} subject @param {(typeof cases)[number]} given */
async function measure(subject, { workload, settings }) {
  const sample = async () => (await Promise.all(subject.cluster.nodes.map(sampleThreads))).flat()
  let summary = ''
  const watch = async () => {
    await sample()
    return async () => {
      const threads = await sample()
      const worst = (/** @type {string} */ what) => Math.max(...threads.map((it) => it[what])).toFixed(1)
      summary = `event-loop delay p99 ${worst('p99')} ms, max ${worst('max')} ms`
    }
  }
  const before = await subject.epochs()
  await waitForMemoryReturn()
  const otherProcesses = new BackgroundCpu(() => subject.pids)
  const { value } = await workload({ subject, settings, amount: measuredSeconds, watch })
  const others = otherProcesses.cores().toFixed(2)
  return `${summary}; request latency p99 ${value.toFixed(1)} ms; ${(await subject.epochs()) - before} elections; other processes used ${others} CPUs`
}

for (let round = 1; round <= Number(values.rounds); round += 1) {
  for (const it of cases) {
    const cluster = await startCluster({ kind: 'odradek', properties, prepare: (node) => loadIntoThreads(node, 'loop-on-signal.mjs') })
    try {
      const subject = new Subject('odradek', cluster)
      await warmUp(subject, warmUpSeconds)
      process.stdout.write(`${it.name}, round ${round}: ${await measure(subject, it)}\n`)
    } finally {
      await cluster.stop()
    }
  }
}
process.exit(0)
