// Measures event-loop delay inside three nodes with `monitorEventLoopDelay`, during the benchmark's heavy `gaps-…` cases.
//   node test/measure/loop.mjs [--rounds 3] [--only creation]
// --only selects cases by substring. TMPDIR sets the data location; cold reads need a real disk.
// Each case gets a new cluster per round and prints one line: the delay of the worst thread, and the benchmark's own latency figure. The
// latter is stricter. It counts a stall once for every request that it delays, not just once, and includes time in which the client waits
// for a CPU.
import { tmpdir } from 'node:os'
import { selectCases } from '../../bench/cases.mjs'
import { fileSystemOf, waitForMemoryReturn } from '../../bench/machine.mjs'
import { BackgroundCpu } from '../../bench/meter.mjs'
import { properties, Subject } from '../../bench/subject.mjs'
import { warmUp, workloads } from '../../bench/workloads.mjs'
import { optionsOf } from '../../scripts/options.mjs'
import { startCluster } from '../rig/cluster.mjs'
import { sampleThreads, loadIntoThreads } from './threads.mjs'

const warmUpSeconds = 5
const values = optionsOf({ rounds: { type: 'string', default: '3' }, only: { type: 'string', default: '' } })
const hasDisk = fileSystemOf(tmpdir()) !== 'tmpfs'
const cases = selectCases(['gaps'], false).filter(({ name, needsDisk }) => name.includes(values.only) && (hasDisk || !needsDisk))

/** @param {Subject} subject @param {import('../../bench/cases.mjs').Case} given */
async function measure(subject, { tool, settings, unit, amount }) {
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
  const { value } = await workloads[tool]({ subject, settings, unit, amount: amount.full, scale: 1, watch })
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
