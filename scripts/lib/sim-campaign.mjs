// Cluster simulation commands for scripts/sim.mjs: a campaign of many seeds on all CPUs, or one seed to explain or shrink.
import { execFileSync } from 'node:child_process'
import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { root } from './paths.mjs'
import { commandFor, runSeeds } from './sim-seeds.mjs'
import { loadRunner, loadSimulation, workloads } from './sim-workloads.mjs'

const resultsDirectory = join(root, '.build', 'sim')
const progressMs = 10_000

/** Runs `count` seeds starting at `from`, or as many as fit into `minutes`. Resolves with the exit status. */
export async function runCampaign({ dist, quorum, workload, from, count, minutes, jobs, savesResults }) {
  const { addReport, emptyTotals, resultsHeader, resultsRow, nextSeed } = await loadSimulation(dist, 'campaign/results')
  // One file per quorum type and workload, because the same seed is a different run in each.
  const resultsPath = join(resultsDirectory, `results-${quorum}${workload === 'mixed' ? '' : `-${workload}`}.md`)
  const known = existsSync(resultsPath) ? readFileSync(resultsPath, 'utf8') : resultsHeader
  const first = from ?? (minutes === null ? 1 : nextSeed(known))
  const totals = emptyTotals()
  const started = performance.now()
  const deadline = minutes === null ? Infinity : started + minutes * 60_000
  let next = first
  const take = () => (next < first + count && performance.now() < deadline ? next++ : null)
  const printProgress = () => {
    totals.wallMs = performance.now() - started
    process.stdout.write(`${progressOf(totals)}\n`)
  }
  const timer = setInterval(printProgress, progressMs)
  const processes = Array.from({ length: jobs ?? availableParallelism() }, () =>
    runSeeds({ dist, workload, quorum }, take, (result) => onResult(result, { quorum, workload }, totals, addReport)),
  )
  await Promise.all(processes)
  clearInterval(timer)
  printProgress()
  if (savesResults) {
    const commit = execFileSync('git', ['rev-parse', '--short', 'HEAD'], { cwd: root, encoding: 'utf8' }).trim()
    const row = resultsRow(totals, { date: new Date().toISOString().slice(0, 10), commit, first })
    mkdirSync(resultsDirectory, { recursive: true })
    appendFileSync(resultsPath, existsSync(resultsPath) ? row : resultsHeader + row)
    process.stdout.write(`Appended the results to ${resultsPath}\n`)
  }
  return totals.findings.length === 0 ? 0 : 1
}

function onResult({ seed, report, failure }, { quorum, workload }, totals, addReport) {
  if (failure === null) return addReport(totals, report)
  totals.findings.push({ seed, rule: failure.rule })
  const { shrinks } = workloads[workload]
  const hint = shrinks === undefined ? '' : `   (--shrink minimizes the ${shrinks})`
  process.stdout.write(`${failure.description}\nTo reproduce: ${commandFor({ workload, quorum }, seed)}${hint}\n\n`)
}

function progressOf(totals) {
  const seconds = totals.wallMs / 1000
  const faults = [...totals.faults.values()].reduce((all, it) => all + it, 0)
  const simulated = totals.simulatedMs / 3_600_000
  return [
    `${seconds.toFixed(0)} s: ${totals.seeds} seeds passed, ${totals.findings.length} failed`,
    `${simulated.toFixed(2)} simulated hours (${(totals.simulatedMs / 1000 / seconds).toFixed(1)} times real time)`,
    `${(totals.events / seconds).toFixed(0)} events/s`,
    `${faults} faults, ${totals.acknowledged} records acknowledged, ${totals.commits} transactions committed`,
    ...(totals.moves > 0 ? [`${totals.moves} automatic moves`] : []),
    ...[...totals.outcomes].map(([name, count]) => `${count} ${name}`),
  ].join('; ')
}

/** Runs one seed, and optionally prints its timeline or shrinks its faults or steps. Resolves with the exit status. */
export async function runOne({ dist, quorum, workload, seed, explain, shrinks }) {
  const { runSeed, describeFailure } = await loadRunner(dist, workload)
  const overrides = { quorum, workload }
  if (shrinks) return shrinkOne(dist, overrides, seed, { runSeed, describeFailure })
  const { report, failure, options, explained, timeline } = await runSeed(seed, { overrides })
  if (explain) process.stdout.write(`Seed ${seed}\n${explained}\n\nAll options: ${options}\n\n${timeline}\n\n`)
  if (failure !== null) {
    process.stdout.write(explain ? `The seed violates ${failure.rule}: ${failure.message}\n` : describeFailure(failure))
    return 1
  }
  const { simulatedMs, events, acknowledged, commits, operations, digest } = report
  process.stdout.write(
    `seed ${seed} passed: ${(simulatedMs / 1000).toFixed(1)} simulated seconds, ${events} events, ${operations} operations, ` +
      `${acknowledged} records acknowledged, ${commits} transactions committed, digest ${digest}\n`,
  )
  return 0
}

async function shrinkOne(dist, overrides, seed, { runSeed, describeFailure }) {
  const { shrinks } = workloads[overrides.workload]
  const { shrinkFaults } = await loadSimulation(dist, 'campaign/shrink')
  const { shrinkSteps } = await loadSimulation(dist, 'scenario/shrink')
  const shrunk = await (shrinks === 'faults' ? shrinkFaults(seed, overrides) : shrinkSteps(seed, overrides, runSeed))
  if (shrunk === null) {
    process.stdout.write(`seed ${seed} passed\n`)
    return 0
  }
  const names = shrinks === 'faults' ? shrunk.kept.map((it) => `#${it.number}`) : shrunk.kept
  process.stdout.write(`${names.length} ${shrinks} reproduce the failure (found in ${shrunk.runs} runs): ${names.join(' ')}\n`)
  process.stdout.write(describeFailure(shrunk.failure))
  return 1
}
