// The loop of a long run: starts the check that has had the least of its share, and stores each result as soon as it is known.
import { coverageOf, openFailuresOf } from '../../../dist/sim/long-run/coverage.js'
import { readHistory } from '../../../dist/sim/long-run/git-history.js'
import { describeCoverage, describeFailure } from '../../../dist/sim/long-run/report.js'
import { createResultsFile, newId, readResults, resultsDirectory } from '../../../dist/sim/long-run/results.js'
import { isDue, nextCheck } from '../../../dist/sim/long-run/schedule.js'
import { prepare } from '../../prepare.mjs'
import { shareArchive } from '../release-archive.mjs'
import { root } from '../paths.mjs'
import { lanesOf, runInOrder, thisMachine } from '../test-lanes.mjs'
import { checksOf } from './checks.mjs'
import { runCheck } from './run-check.mjs'

/** @typedef {import('./checks.mjs').Check} Check @typedef {import('./launch.mjs').Order} Order */

/** A simulation takes one core of a lane. @param {Check} check */
const loadOf = (check) => check.jobs?.[0].load ?? 1 / 2

class LongRun {
  running = []
  attempted = new Set()

  /** @param {Order} order @param {Check[]} checks @param {AbortSignal} signal */
  constructor(order, checks, signal) {
    this.order = order
    this.checks = checks
    this.signal = signal
    this.results = readResults(resultsDirectory(process.env))
    this.history = readHistory(order.repository, order.commit, this.results)
    this.append = createResultsFile(resultsDirectory(process.env), new Date())
  }

  get remainingMs() {
    return this.order.deadlineMs - Date.now()
  }

  coverage() {
    return coverageOf(this.checks, this.results, this.history)
  }

  *jobs() {
    while (!this.signal.aborted) {
      const check = nextCheck(this.coverage(), this)
      if (check === null) return
      this.running.push(check.name)
      this.attempted.add(check.name)
      yield { check, load: loadOf(check) }
    }
  }

  /** A failure is printed first, so that a full disk cannot hide it. @param {Check} check @param {import('./run-check.mjs').Finding} finding */
  record({ name, fingerprint }, { output = '', ...verdict }) {
    const { commit, tree } = this.order
    const result = { id: newId(), check: name, fingerprint, commit, tree, atMs: Date.now(), ...verdict, ms: Math.round(verdict.ms) }
    if (result.outcome === 'failed') console.log(`\n${output}\n${describeFailure(result).join('\n')}\n`)
    else {
      const detail = result.seeds === undefined ? (result.reason ?? '') : `${result.seeds.count} from ${result.seeds.from}`
      const left = `${Math.max(0, Math.round(this.remainingMs / 60_000))} min left`
      console.log(`[${left}] ${result.outcome} in ${(result.ms / 1000).toFixed(0)} s: ${name}${detail === '' ? '' : ` (${detail})`}`)
    }
    this.append(result)
    this.results.push(result)
  }

  /** Resolves with the paths of the files that skipped a test. */
  async run() {
    // Both block this process, so they cannot wait until checks with time limits are running.
    if (this.coverage().some((it) => it.check.kind === 'file' && isDue(it, this))) {
      prepare()
      shareArchive(root)
    }
    const machine = thisMachine()
    const lanes = lanesOf({ ...machine, cores: Math.min(machine.cores, this.order.coresMax ?? Infinity) })
    const skippedFiles = []
    await runInOrder(this.jobs(), lanes, async ({ check }, lane) => {
      const context = { lane, signal: this.signal, isBackground: this.order.isBackground }
      const findings = this.signal.aborted ? [] : await runCheck(check, context)
      for (const finding of findings) this.record(check, finding)
      if (check.kind === 'file' && findings.some((it) => it.outcome === 'skipped')) skippedFiles.push(check.file.path)
      this.running.splice(this.running.indexOf(check.name), 1)
    })
    return skippedFiles
  }
}

/** Runs checks until `signal`, and prints the coverage. Resolves with the exit status. @param {Order} order @param {AbortSignal} signal */
export async function longRun(order, signal) {
  const checks = checksOf(order.words)
  // On a busy machine, tests with real processes would fail their time limits.
  const allowed = checks.filter((check) => !order.isBackground || (check.jobs?.[0].isSimulation ?? true))
  const unknown = order.words.find((word) => !allowed.some(({ name }) => name.includes(word)))
  if (unknown !== undefined) {
    console.error(`No check${order.isBackground ? ' that can run in the background' : ''} has ${JSON.stringify(unknown)} in its name.`)
    return 64
  }
  const skippedFiles = Date.now() < order.deadlineMs ? await new LongRun(order, allowed, signal).run() : []

  // Other runs may have added results meanwhile.
  const directory = resultsDirectory(process.env)
  const results = readResults(directory)
  const history = readHistory(order.repository, order.commit, results)
  const openFailures = openFailuresOf(results, history)
  console.log(`\nLong runs of commit ${order.commit.slice(0, 8)}, from ${directory}`)
  console.log(describeCoverage(coverageOf(checks, results, history), openFailures).join('\n'))
  const hasFatalSkips = order.skipsFail && skippedFiles.length > 0
  if (hasFatalSkips) console.log(`\nSkips count as failures (ODRADEK_REQUIRE_PEERS=1): ${skippedFiles.join(', ')}`)
  return openFailures.length === 0 && !hasFatalSkips ? 0 : 1
}
