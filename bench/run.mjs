// Runs the benchmark: every case with every system, in alternating rounds. Writes the results file, the report page and the chart.
import { mkdirSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { optionsOf } from '../scripts/options.mjs'
import { root, without } from '../test/rig/peers.mjs'
import { baselineSupports, startBaseline } from './baseline/baseline.mjs'
import { amountOf, selectCases } from './cases.mjs'
import { calibrate } from './calibration.mjs'
import { prefaultMemory, fileSystemOf, loadAverage, machine, freeBytes, waitForMemoryReturn, versions } from './machine.mjs'
import { BackgroundCpu } from './meter.mjs'
import { report } from './report.mjs'
import { isMeasured, readResults, resume, backgroundCpuMax, withMeasured, writeResults } from './results.mjs'
import { Subject } from './subject.mjs'
import { warmUp, workloads } from './workloads.mjs'

/** @typedef {import('./subject.mjs').System} System */
/** @typedef {import('./subject.mjs').Measurable} Measurable */
/** @typedef {import('./cases.mjs').Case} Case */
/** @typedef {import('./results.mjs').Measured} Measured */
/** @typedef {{ system: System, round: number, cases: readonly Case[] }} Session the cases that run on one started cluster */

const outputDirectory = join(root, '.build', 'bench')
const GiB = 2 ** 30
const bytesNeeded = { full: 24 * GiB, quick: 6 * GiB }
/** The overhead of a session: start-up, warm-up and shutdown. */
const startSeconds = { odradek: 10, kafka: 35, bare: 6 }
const warmUpSeconds = { full: 5, quick: 1 }
/** The estimated duration of a case in a quick run. */
const quickSeconds = 5
const calibrationSeconds = { full: 8, quick: 2 }
/** @type {readonly System[]} */
const systems = ['odradek', 'kafka', 'bare']
/** @type {ReadonlySet<import('./cases.mjs').Tool>} */
const restartingTools = new Set(['start-up', 'transaction-failover', 'share-failover'])

const print = (/** @type {string} */ text) => process.stdout.write(`${text}\n`)

/** @param {string} option @param {string | number} text @param {number} least */
function wholeNumber(option, text, least) {
  const value = Number(text)
  if (!Number.isSafeInteger(value) || value < least) throw new Error(`${option} must be an integer of at least ${least}`)
  return value
}

/** @param {string[]} argv */
function options(argv) {
  const values = optionsOf(
    {
      quick: { type: 'boolean', default: false },
      only: { type: 'string', default: '' },
      rounds: { type: 'string' },
      again: { type: 'string', default: '0' },
      systems: { type: 'string' },
      json: { type: 'string' },
      report: { type: 'string' },
      out: { type: 'string' },
      list: { type: 'boolean', default: false },
    },
    argv,
  )
  const words = (/** @type {string} */ text) => text.split(',').filter((word) => word !== '')
  const rounds = wholeNumber('--rounds', values.rounds ?? (values.quick ? 1 : 3), 1)
  const again = wholeNumber('--again', values.again, 0)
  const named = words(values.systems ?? (values.quick ? 'odradek,kafka' : systems.join()))
  const requested = systems.filter((system) => named.includes(system))
  if (requested.length === 0 || requested.length < named.length) throw new Error(`--systems must be one or more of ${systems.join(', ')}`)
  return { ...values, rounds, again, only: words(values.only), systems: requested }
}

/**
 * Returns the cases that can run on this machine, and prints the skipped ones.
 * @param {readonly Case[]} wanted
 * @param {string} fileSystem
 */
function runnable(wanted, fileSystem) {
  const missing = without('java')
  return wanted.filter(({ name, needsDisk, needsJava }) => {
    if (needsDisk && fileSystem === 'tmpfs') {
      print(`skipping ${name}: it reads from disk, but ${tmpdir()} is a tmpfs (set TMPDIR to a directory on a disk)`)
      return false
    }
    if (!needsJava || missing === false) return true
    print(`skipping ${name}: it ${missing}`)
    return false
  })
}

/**
 * Reverses the order of the systems in every other round. The no-op baseline gets a separate session for each case that it supports.
 * The TLS cases share a cluster of their own.
 * @param {readonly Case[]} cases
 * @param {readonly System[]} requested
 * @param {number} rounds
 * @returns {Session[]}
 */
export function planSessions(cases, requested, rounds) {
  const baselineCases = cases.filter(baselineSupports).map((it) => [it])
  const tlsCases = cases.filter(({ settings }) => settings.security === 'tls')
  const plaintextCases = cases.filter((it) => !tlsCases.includes(it))
  const clusters = tlsCases.length === 0 ? [cases] : [plaintextCases, tlsCases].filter((some) => some.length > 0)
  return Array.from({ length: rounds }, (_, index) => index + 1).flatMap((round) => {
    const order = round % 2 === 1 ? requested : requested.toReversed()
    return order.flatMap((system) => (system === 'bare' ? baselineCases : clusters).map((some) => ({ system, round, cases: some })))
  })
}

/** @param {Case} given @param {boolean} quick */
const expectedSeconds = ({ seconds }, quick) => (quick ? quickSeconds : seconds)

/** @param {readonly Session[]} sessions @param {boolean} quick */
export function expected(sessions, quick) {
  return sessions.reduce(
    (sum, { system, cases }) => sum + startSeconds[system] + cases.reduce((all, it) => all + expectedSeconds(it, quick), 0),
    0,
  )
}

/** @param {number} seconds */
const formatDuration = (seconds) => (seconds < 90 ? `${Math.round(seconds)} s` : `${Math.round(seconds / 60)} min`)

/** @param {System} system @param {readonly Case[]} cases @returns {Promise<Measurable>} */
function start(system, [first]) {
  if (system !== 'bare') return Subject.start(system, first?.settings.security)
  if (first === undefined) throw new Error('a session of the no-op baseline needs a case')
  return startBaseline(first)
}

class Run {
  /** @param {ReturnType<typeof options> & { fileSystem: string }} given @param {string} file @param {import('./results.mjs').Results} results @param {readonly Session[]} sessions */
  constructor(given, file, results, sessions) {
    this.given = given
    this.file = file
    this.results = results
    this.left = expected(sessions, given.quick)
    this.done = 0
    this.count = sessions.reduce((sum, { cases }) => sum + cases.length, 0)
    this.failures = 0
    /** Expected and actual seconds so far, for scaling the estimate of the remaining time. */
    this.timing = { expected: 0, seen: 0 }
  }

  /** @param {string} text */
  progress(text) {
    const slower = this.timing.expected < 20 ? 1 : this.timing.seen / this.timing.expected
    print(`[${this.done}/${this.count}, ${formatDuration(this.left * slower)} left] ${text}`)
  }

  /** @param {number} expectedSpan @param {number} since ms */
  advance(expectedSpan, since) {
    this.left -= expectedSpan
    this.timing.expected += expectedSpan
    this.timing.seen += (performance.now() - since) / 1000
  }

  /** @param {Session} session */
  async session({ system, round, cases }) {
    this.progress(`round ${round} of ${this.given.rounds}: starting and warming up ${system}`)
    const since = performance.now()
    const subject = await start(system, cases)
    if (this.given.quick) subject.deletePauseMs = 0
    try {
      await warmUp(subject, this.given.quick ? warmUpSeconds.quick : warmUpSeconds.full)
      this.advance(startSeconds[system], since)
      for (const it of cases) await this.runCase(subject, it, round)
    } finally {
      await subject.stop()
    }
  }

  /**
   * Runs one case. With --again, repeats a measurement that other processes disturbed, and keeps the least disturbed one.
   * @param {Measurable} subject
   * @param {Case} it
   * @param {number} round
   */
  async runCase(subject, it, round) {
    this.progress(`${subject.system}: ${it.title}`)
    const since = performance.now()
    let measured = await this.measure(subject, it, round)
    for (let left = this.given.again; left > 0 && measured.strangers > backgroundCpuMax; left -= 1) {
      print(`    other processes used ${measured.strangers.toFixed(2)} cores; measuring again`)
      const next = await this.measure(subject, it, round)
      if (next.value !== null && (measured.value === null || next.strangers < measured.strangers)) measured = next
    }
    this.advance(expectedSeconds(it, this.given.quick), since)
    this.done += 1
    this.results = withMeasured(this.results, measured)
    writeResults(this.file, this.results)
    if (measured.value === null) this.failures += 1
    if (measured.strangers > backgroundCpuMax)
      print(`    warning: other processes used ${measured.strangers.toFixed(2)} cores during this measurement`)
  }

  /**
   * A failure is printed and recorded, and does not stop the run.
   * @param {Measurable} subject
   * @param {Case} it
   * @param {number} round
   * @returns {Promise<Measured>}
   */
  async measure(subject, it, round) {
    if (!this.given.quick) await (it.tool.startsWith('gaps') ? waitForMemoryReturn() : prefaultMemory())
    // Elections are expected during a restart. If the cluster is unresponsive, the case itself reports the failure
    const epochs = async () => (restartingTools.has(it.tool) ? null : subject.epochs().catch(() => null))
    const before = await epochs()
    const since = performance.now()
    const backgroundCpu = new BackgroundCpu(() => subject.pids)
    const job = { subject, settings: it.settings, unit: it.unit, amount: amountOf(it, this.given.quick), scale: this.given.quick ? 0.1 : 1 }
    /** @type {import('./workloads.mjs').Outcome | { value: null, why: string, details: {} }} */
    const outcome = await workloads[it.tool](job).catch((error) => ({ value: null, why: String(error?.message ?? error), details: {} }))
    const seconds = (performance.now() - since) / 1000
    print(outcome.value === null ? `    FAILED: ${'why' in outcome ? outcome.why : ''}` : `    ${outcome.value.toPrecision(4)} ${it.unit}`)
    const { fileSystem } = this.given
    const build = this.results.versions.odradek
    const measured = {
      name: it.name,
      system: subject.system,
      round,
      build,
      seconds,
      strangers: backgroundCpu.cores(),
      fileSystem,
      ...outcome,
    }
    const after = await epochs()
    if (before === null || after === null) return measured
    if (after > before) print('    warning: a controller or partition leader was elected during this measurement')
    return { ...measured, elections: after - before }
  }
}

/** The default path of the report. A quick run must not overwrite the report of a full run. @param {{ quick: boolean }} results */
export const pageFileOf = ({ quick }) => join(outputDirectory, quick ? 'quick.md' : 'benchmarks.md')

/** @param {import('./results.mjs').Results} results @param {string} [out] */
function writePage(results, out = pageFileOf(results)) {
  const { page, svg } = report(results)
  mkdirSync(dirname(out), { recursive: true })
  writeFileSync(out, page)
  writeFileSync(join(dirname(out), 'benchmarks.svg'), svg)
  print(
    `\n${page
      .split('\n')
      .filter((line) => line.startsWith('|'))
      .join('\n')}\n\nReport: ${out}`,
  )
  if (results.quick) print('The warm-up was short, which penalizes Kafka far more. Run without --quick for meaningful figures.')
}

/** @param {boolean} quick */
async function checkFreeSpace(quick) {
  const needed = quick ? bytesNeeded.quick : bytesNeeded.full
  const free = await freeBytes(tmpdir())
  if (free >= needed) return
  const sizes = `${(free / GiB).toFixed(1)} GiB free, ${needed / GiB} GiB needed`
  throw new Error(`not enough free space in ${tmpdir()}: ${sizes}. Set TMPDIR to a directory on a larger disk.`)
}

/** @param {string[]} argv @returns {Promise<number>} the exit status: 0, or 1 if a case failed */
export async function bench(argv) {
  const given = options(argv)
  if (given.report !== undefined) {
    writePage(readResults(given.report), given.out)
    return 0
  }
  const cases = selectCases(given.only, given.quick)
  if (given.list) {
    for (const { name, title, unit } of cases) print(`${name.padEnd(16)} ${title} (${unit})`)
    return 0
  }
  const requested = without('java') === false ? given.systems : given.systems.filter((system) => system !== 'kafka')
  if (requested.length < given.systems.length) print(`skipping Kafka: it ${String(without('java'))}`)
  if (requested.length === 0) return 1
  if (process.platform !== 'linux') throw new Error('the benchmark needs Linux, because it reads resource usage from /proc')
  await checkFreeSpace(given.quick)
  const file = given.json ?? join(outputDirectory, `${new Date().toISOString().slice(0, 19).replaceAll(':', '')}.json`)
  mkdirSync(dirname(file), { recursive: true })
  const loadBefore = loadAverage()
  if (loadBefore > 0.5) print(`warning: the load average is ${loadBefore}. Reliable results need an idle machine.`)
  if (!given.quick) await prefaultMemory()
  const fresh = {
    began: new Date().toISOString(),
    quick: given.quick,
    rounds: given.rounds,
    loadBefore,
    machine: machine(),
    versions: versions(),
    floor: await calibrate(given.quick ? calibrationSeconds.quick : calibrationSeconds.full),
  }
  const results = resume(file, fresh)
  const fileSystem = fileSystemOf(tmpdir())
  const sessions = planSessions(runnable(cases, fileSystem), requested, given.rounds)
    .map((session) => ({
      ...session,
      cases: session.cases.filter(({ name }) => !isMeasured(results, name, session.system, session.round)),
    }))
    .filter((session) => session.cases.length > 0)
  print(
    `${sessions.length} cluster starts, about ${formatDuration(expected(sessions, given.quick))}. Results go to ${file}; pass that file to --json to resume an interrupted run.`,
  )
  const run = new Run({ ...given, fileSystem }, file, results, sessions)
  for (const session of sessions) await run.session(session)
  writePage(run.results, given.out)
  return run.failures === 0 ? 0 : 1
}
