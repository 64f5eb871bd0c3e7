// The gaps of the event loops of three nodes while they have large things to do (the benchmark's cases `gaps-…`), seen from within by Node's `monitorEventLoopDelay`.
//   node test/measure/loop.mjs [--rounds 3] [--only creation]      (cases in whose name that stands; TMPDIR says where the data are, and only a disk has cold reads)
// Each case has a new cluster in each round, and a line: the gaps of the thread that has the worst, and beside them the benchmark's own figure. That one is stricter: a gap
// counts once here however long it is, there it counts for every question that falls into it, and so does the time for which whoever asks has no processor.
import { tmpdir } from 'node:os'
import { chosen } from '../../bench/cases.mjs'
import { fileSystemOf, settle } from '../../bench/machine.mjs'
import { Strangers } from '../../bench/meter.mjs'
import { properties, Subject } from '../../bench/subject.mjs'
import { warmUp, works } from '../../bench/works.mjs'
import { optionsOf } from '../../scripts/options.mjs'
import { startCluster } from '../rig/cluster.mjs'
import { askThreads, loadIntoThreads } from './threads.mjs'

const warmUpSeconds = 5
const values = optionsOf({ rounds: { type: 'string', default: '3' }, only: { type: 'string', default: '' } })
const hasDisk = fileSystemOf(tmpdir()) !== 'tmpfs'
const cases = chosen(['gaps'], false).filter(({ name, needsDisk }) => name.includes(values.only) && (hasDisk || !needsDisk))

/** @param {Subject} subject @param {import('../../bench/cases.mjs').Case} given */
async function measure(subject, { tool, settings, unit, amount }) {
  const ask = async () => (await Promise.all(subject.cluster.nodes.map(askThreads))).flat()
  let told = ''
  const watch = async () => {
    await ask()
    return async () => {
      const threads = await ask()
      const worst = (/** @type {string} */ what) => Math.max(...threads.map((it) => it[what])).toFixed(1)
      told = `gap p99 ${worst('p99')} ms, longest ${worst('max')}`
    }
  }
  const before = await subject.epochs()
  await settle()
  const strangers = new Strangers(() => subject.pids)
  const { value } = await works[tool]({ subject, settings, unit, amount: amount.full, scale: 1, watch })
  const others = strangers.processors().toFixed(2)
  return `${told}; answers p99 ${value.toFixed(1)} ms; ${(await subject.epochs()) - before} elections; others had ${others} processors`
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
