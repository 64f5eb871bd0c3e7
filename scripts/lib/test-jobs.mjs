// Runs test processes side by side, and collects their results. The default export is the node:test reporter of those processes.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, existsSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { SourceMap } from 'node:module'
import { constants, setPriority, tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { root } from './paths.mjs'
import { simulationFlags } from './simulation-flags.mjs'
import { runInOrder, runQueue } from './test-lanes.mjs'

/**
 * @typedef {object} Job one Node process
 * @property {string} name
 * @property {string[]} args a script and its arguments
 * @property {string[]} [nodeFlags]
 * @property {number} seconds the estimated duration
 * @property {number} load the share of a lane that the job reserves, at most 1
 * @property {boolean} [isBackground] runs at the lowest priority, on the CPU time that the other jobs leave idle
 * @property {boolean} [isSimulation] gets the V8 flags for simulations
 * @property {NodeJS.ProcessEnv} [env]
 * @property {number} [timeoutMs] by default, the limit of its tier
 * @typedef {{ name: string, file: string, result: 'passed' | 'failed' | 'skipped', cause?: string, isSuite?: boolean, ms?: number }} Outcome
 * @typedef {import('./test-lanes.mjs').Lane} Lane
 * @typedef {{ job: Job, ms: number, outcomes: Outcome[], output: string, wasStopped: boolean }} JobResult
 */

const timeoutMs = 20 * 60_000
/** For background jobs, and for the full tier with its emulated hosts. On two cores, that tier's campaign takes over two hours. */
const longTimeoutMs = 360 * 60_000
/** The time in which a stopped process may clean up. One whose event loop is blocked never runs its handler for SIGTERM. */
const killAfterMs = 10_000
/** The summary repeats this much of each failure, because CI services often show only the end of the output. */
const causeCharsMax = 600
/** A run that CI kills prints no summary, so its failures are repeated at this interval. */
const progressEveryMs = 2 * 60_000
const totalsOfProcess = /^ℹ (tests|suites|pass|fail|cancelled|skipped|todo|duration_ms) [\d.]+\n/gm

/** Writes one Outcome per line. Only top-level tests and suites have a duration, so the durations of a file add up. */
export default async function* reportOutcomes(events) {
  for await (const { type, data } of events) {
    if (type !== 'test:pass' && type !== 'test:fail') continue
    const { name, file = root, skip, nesting, details } = data
    const outcome = {
      name: skip === undefined ? name : `${name}: ${skip === true ? 'no reason given' : skip}`,
      file: relative(root, file.startsWith('file:') ? fileURLToPath(file) : file).replaceAll('\\', '/'),
      result: type === 'test:fail' ? 'failed' : skip === undefined ? 'passed' : 'skipped',
      cause: details.error?.message.replaceAll(/\s+/g, ' ').slice(0, causeCharsMax),
      isSuite: details.type === 'suite',
      ms: nesting === 0 ? details.duration_ms : 0,
    }
    yield `${JSON.stringify(outcome)}\n`
  }
}

/** Rewrites positions in dist/ to those in src/. Node's own `--enable-source-maps` costs a simulation a quarter more CPU time. */
export function withSourcePositions(text) {
  return text.replaceAll(/\bdist([\\/][\w\\/.-]+)\.js:(\d+):(\d+)/g, (position, path, line, column) => {
    const mapFile = join(root, 'dist', `${path}.js.map`)
    if (!existsSync(mapFile)) return position
    const { originalLine, originalColumn } = new SourceMap(JSON.parse(readFileSync(mapFile, 'utf8'))).findEntry(line - 1, column - 1)
    return originalLine === undefined ? position : `src${path}.ts:${originalLine + 1}:${originalColumn + 1}`
  })
}

let countedCpuTicks = 0

/**
 * The CPU time of the child processes that have exited since the last call, with the descendants that they waited for. Undefined without
 * Linux's /proc.
 */
function takeChildCpuSeconds() {
  if (!existsSync('/proc/self/stat')) return undefined
  // cutime and cstime of proc(5), in hundredths of a second.
  const [user, system] = readFileSync('/proc/self/stat', 'utf8').split(') ').at(-1).split(' ').slice(13).map(Number)
  const ticks = user + system - countedCpuTicks
  countedCpuTicks += ticks
  return ticks / 100
}

/** @param {Job} job @param {Lane} lane @param {string} outcomesFile @param {boolean} isLive */
function commandOf(job, lane, outcomesFile, isLive) {
  const reporter = (name, destination) => [`--test-reporter=${name}`, `--test-reporter-destination=${destination}`]
  const flags = [...reporter('spec', 'stdout'), ...reporter(import.meta.url, outcomesFile), ...(job.nodeFlags ?? [])]
  if (job.isSimulation) flags.push(...simulationFlags)
  if (isLive) flags.push('--enable-source-maps')
  const pinning = lane.cpus === undefined ? [] : ['taskset', '--cpu-list', lane.cpus.join(',')]
  return [...pinning, process.execPath, ...flags, ...job.args]
}

/** @param {string} file @returns {Outcome[]} */
function readOutcomes(file) {
  const lines = readFileSync(file, 'utf8').split('\n').slice(0, -1)
  return lines.map((line) => JSON.parse(line))
}

/**
 * `signal` stops the job, which then has only the outcomes from before the signal. With `isLive`, the output goes to the terminal instead
 * of the result.
 * @param {Job} job @param {Lane} lane @param {{ isLive?: boolean, signal?: AbortSignal }} options @returns {Promise<JobResult>}
 */
export async function runJob(job, lane, { isLive = false, signal }) {
  const started = performance.now()
  const directory = mkdtempSync(join(tmpdir(), 'odradek-job-'))
  const [outputFile, outcomesFile] = [join(directory, 'output'), join(directory, 'outcomes')]
  writeFileSync(outcomesFile, '')
  const descriptor = openSync(outputFile, 'a')
  const [command, ...args] = commandOf(job, lane, outcomesFile, isLive)
  const env = { ...process.env, ...job.env }
  const child = spawn(command, args, {
    cwd: root,
    env,
    stdio: isLive ? ['ignore', 'inherit', 'inherit'] : ['ignore', descriptor, descriptor],
  })
  closeSync(descriptor)
  if (job.isBackground) setPriority(child.pid, constants.priority.PRIORITY_LOW)

  const timers = []
  const terminate = () => {
    child.kill()
    timers.push(setTimeout(() => child.kill('SIGKILL'), killAfterMs))
  }
  const limitMs = job.timeoutMs ?? (job.isBackground || env.ODRADEK_TIER === 'full' ? longTimeoutMs : timeoutMs)
  timers.push(setTimeout(terminate, limitMs))
  /** @type {Outcome[] | undefined} */
  let outcomesBeforeStop
  const stop = () => {
    if (child.killed) return
    outcomesBeforeStop = readOutcomes(outcomesFile)
    terminate()
  }
  const cleanUp = () => {
    child.kill()
    rmSync(directory, { recursive: true, force: true, maxRetries: 3 })
  }
  signal?.addEventListener('abort', stop)
  if (signal?.aborted) stop()
  process.once('exit', cleanUp)
  const [status, exitSignal] = await once(child, 'exit')
  for (const timer of timers) clearTimeout(timer)
  signal?.removeEventListener('abort', stop)

  const wasStopped = outcomesBeforeStop !== undefined
  const outcomes = outcomesBeforeStop ?? readOutcomes(outcomesFile)
  if (!wasStopped) {
    if (child.killed) outcomes.push({ name: 'the process timed out', file: job.name, result: 'failed' })
    else if (status !== 0 && !outcomes.some((it) => it.result === 'failed' && !it.isSuite))
      outcomes.push({ name: `the process exited with ${exitSignal ?? status}`, file: job.name, result: 'failed' })
  }
  const output = withSourcePositions(readFileSync(outputFile, 'utf8').replace(totalsOfProcess, ''))
  process.off('exit', cleanUp)
  cleanUp()
  return { job, ms: performance.now() - started, outcomes, output, wasStopped }
}

/** @param {JobResult} result */
function printResult({ job, ms, output, wasStopped }) {
  const cpuSeconds = takeChildCpuSeconds()
  const cpu = cpuSeconds === undefined ? '' : `, ${cpuSeconds.toFixed(1)} s of CPU`
  process.stdout.write(`\n── ${job.name}: ${wasStopped ? 'stopped after ' : ''}${(ms / 1000).toFixed(1)} s${cpu}\n${output}`)
}

/** @param {JobResult[]} results @param {Set<Job>} running @param {number} total */
function printProgress(results, running, total) {
  const failures = results.flatMap(({ job, outcomes }) =>
    outcomes
      .filter((it) => it.result === 'failed' && !it.isSuite)
      .map(({ name, cause }) => `  ${name} (${job.name})\n${cause ? `    ${cause}\n` : ''}`),
  )
  const names = [...running].map((job) => job.name).join(', ')
  process.stdout.write(
    `\nAfter ${process.uptime().toFixed(0)} s, ${results.length} of ${total} processes have finished. Running: ${names}\n`,
  )
  process.stdout.write(`Failures so far: ${failures.length}\n${failures.join('')}`)
}

/**
 * Prints each result, and the progress. `schedule` decides which jobs run, and when.
 * @param {Job[]} jobs @param {(run: (job: Job, lane: Lane, signal?: AbortSignal) => Promise<void>) => Promise<unknown>} schedule
 * @returns {Promise<JobResult[]>}
 */
async function runAndPrint(jobs, schedule) {
  const isLive = jobs.length === 1
  const [results, running] = [[], new Set()]
  // The build's CPU time belongs to no job.
  takeChildCpuSeconds()
  const progress = isLive ? undefined : setInterval(() => printProgress(results, running, jobs.length), progressEveryMs).unref()
  await schedule(async (job, lane, signal) => {
    running.add(job)
    const result = await runJob(job, job.isBackground || isLive ? {} : lane, { isLive, signal })
    printResult(result)
    results.push(result)
    running.delete(job)
  })
  clearInterval(progress)
  return results
}

/** Background jobs have their own queue, and take idle time on any core. @param {Job[]} jobs @param {Lane[]} lanes */
export function runJobs(jobs, lanes) {
  const queues = [jobs.filter((it) => !it.isBackground), jobs.filter((it) => it.isBackground)]
  return runAndPrint(jobs, (run) => Promise.all(queues.map((queue) => runQueue(queue, lanes, run))))
}

/**
 * Runs the jobs in their order, for at most `budgetMs`. A job whose estimate exceeds the remaining time does not start, and has no result.
 * @param {Job[]} jobs @param {Lane[]} lanes @param {number} budgetMs
 */
export function runJobsWithin(jobs, lanes, budgetMs) {
  const deadlineMs = performance.now() + budgetMs
  const signal = AbortSignal.timeout(Math.max(0, Math.ceil(budgetMs)))
  const fits = (job) => performance.now() + job.seconds * 1000 <= deadlineMs
  return runAndPrint(jobs, (run) => runInOrder(jobs, lanes, async (job, lane) => (fits(job) ? run(job, lane, signal) : undefined)))
}
