// Runs the benchmark. The clusters of all systems stay up, and take turns case by case. Writes the results file, the table and the chart.
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { optionsOf } from '../scripts/options.mjs'
import { root, without } from '../test/rig/peers.mjs'
import { baselineSupports, startBaseline } from './baseline/baseline.mjs'
import { selectCases } from './cases.mjs'
import { startPeer } from './java.mjs'
import { prefaultMemory, fileSystemOf, loadAverage, machine, freeBytes, versions } from './machine.mjs'
import { BackgroundCpu, Meter, waitUntilQuiet } from './meter.mjs'
import { chartName, report } from './report.mjs'
import { isMeasured, readResults, resume, backgroundCpuMax, withMeasured, writeResults } from './results.mjs'
import * as schedule from './schedule.mjs'
import { hasTls, isBuild, Subject } from './subject.mjs'
import { warmUp, workloads } from './workloads.mjs'

/** @typedef {import('./subject.mjs').System} System */
/** @typedef {import('./subject.mjs').Measurable} Measurable */
/** @typedef {import('./cases.mjs').Case} Case */
/** @typedef {import('./results.mjs').Measured} Measured */
/** @typedef {import('./schedule.mjs').Step} Step */

const outputDirectory = join(root, '.build', 'bench')
const GiB = 2 ** 30
const bytesNeeded = 24 * GiB
const quickScale = 0.15
/** Kafka is busy for many seconds after the deletion of 1,000 partitions. */
const quietWaitSeconds = { usual: 4, afterManyPartitions: 25 }

const print = (/** @type {string} */ text) => process.stdout.write(`${text}\n`)
const messageOf = (/** @type {unknown} */ error) => (error instanceof Error ? error.message : String(error))
const nowSeconds = () => performance.now() / 1000

/** @param {string} option @param {string} text @param {number} least */
function wholeNumber(option, text, least) {
  const value = Number(text)
  if (!Number.isSafeInteger(value) || value < least) throw new Error(`${option} must be an integer of at least ${least}`)
  return value
}

/** @param {string} word @returns {System} */
function systemOf(word) {
  if (!isBuild(word)) return word
  if (existsSync(join(word, 'cli', 'main.js'))) return resolve(word)
  throw new Error(`--systems takes odradek, kafka, bare, or the dist directory of another build; ${word} is none of these`)
}

/** @param {string[]} argv */
function options(argv) {
  const values = optionsOf(
    {
      quick: { type: 'boolean', default: false },
      only: { type: 'string', default: '' },
      rounds: { type: 'string', default: '1' },
      again: { type: 'string', default: '0' },
      scale: { type: 'string' },
      systems: { type: 'string', default: 'odradek,kafka' },
      json: { type: 'string' },
      report: { type: 'string' },
      out: { type: 'string' },
      list: { type: 'boolean', default: false },
    },
    argv,
  )
  const words = (/** @type {string} */ text) => text.split(',').filter((word) => word !== '')
  const scale = Number(values.scale ?? (values.quick ? quickScale : 1))
  if (!(scale > 0 && scale <= 100)) throw new Error('--scale must be above 0 and at most 100')
  const systems = [...new Set(words(values.systems).map(systemOf))]
  if (systems.length === 0) throw new Error('--systems needs at least one system')
  const [rounds, again] = [wholeNumber('--rounds', values.rounds, 1), wholeNumber('--again', values.again, 0)]
  return { ...values, rounds, again, scale, only: words(values.only), systems }
}

/** @param {Case} it @param {System} system */
const supports = (it, system) => (system === 'bare' ? baselineSupports(it) : !it.settings.tls || hasTls(system))

class Run {
  /** @param {ReturnType<typeof options>} given @param {string} file @param {import('./results.mjs').Results} results @param {readonly Step[]} steps */
  constructor(given, file, results, steps) {
    this.given = given
    this.file = file
    this.results = results
    this.steps = steps
    this.systems = [...new Set(steps.flatMap(({ systems }) => systems))]
    const { rounds, again, scale } = given
    this.startedAt = nowSeconds()
    this.deadline =
      this.startedAt + schedule.roundSecondsMax * rounds * (1 + again) * Math.max(1, this.systems.length / 2) * Math.max(1, scale)
    /** The running clusters. @type {Map<System, Measurable>} */
    this.subjects = new Map()
    /** @type {ReturnType<typeof startPeer> | undefined} */
    this.peer = undefined
    this.failures = 0
    /** Whether the previous measurement used many partitions. */
    this.wasManyPartitions = false
  }

  get secondsLeft() {
    return this.deadline - nowSeconds()
  }

  /** @param {string} text */
  progress(text) {
    print(`[${Math.round(nowSeconds() - this.startedAt)} s] ${text}`)
  }

  javaPeer() {
    return this.steps.some((step) => step.case.needsJava) ? (this.peer ??= startPeer()) : undefined
  }

  async all() {
    try {
      // Odradek's warm-up comes last, so that Kafka's compiler threads can finish their queue meanwhile
      for (const system of this.systems.toReversed().filter((it) => it !== 'bare'))
        await this.start(system, this.given.scale).catch((error) => this.discard(system, error))
      for (const [at, step] of this.steps.entries()) {
        const scale = schedule.scaleToFit(this.steps.slice(at), this.given.scale, this.secondsLeft)
        for (const system of step.systems) await this.runCase(step, system, scale)
      }
    } finally {
      await Promise.all([this.peer?.kill(), ...this.systems.map((system) => this.stop(system))])
    }
  }

  /** Starts and warms up a cluster. @param {System} system @param {number} scale @param {Case} [it] the no-op baseline serves one case */
  start(system, scale, it) {
    return schedule.withinLimit(schedule.startSeconds(system, scale), this.secondsLeft, async () => {
      this.progress(`starting and warming up ${system}`)
      const tls = this.steps.some((step) => step.case.settings.tls && step.systems.includes(system))
      const subject = await (system === 'bare' && it !== undefined ? startBaseline(it) : Subject.start(system, { tls }))
      this.subjects.set(system, subject)
      await warmUp(subject, schedule.clusterWarmUpFor(system, scale), this.javaPeer())
      return subject
    })
  }

  /** @param {System} system */
  async stop(system) {
    const subject = this.subjects.get(system)
    this.subjects.delete(system)
    await subject?.stop().catch((error) => {
      this.failures += 1
      print(`    FAILED: stopping ${system}: ${messageOf(error)}`)
    })
  }

  /** After a failure, the load may still be running and a node may be down, so later cases get a new cluster and client. @param {System} system @param {unknown} error */
  async discard(system, error) {
    print(`    FAILED: ${messageOf(error)}`)
    await this.peer?.kill()
    this.peer = undefined
    await this.stop(system)
  }

  /**
   * With --again, repeats a measurement that other processes disturbed, and keeps the least disturbed one.
   * @param {Step} step @param {System} system @param {number} scale
   */
  async runCase(step, system, scale) {
    this.progress(`${step.case.name}, ${system}${this.given.rounds > 1 ? `, round ${step.round}` : ''}`)
    let measured = await this.measure(step, system, scale)
    for (let left = this.given.again; left > 0 && measured.strangers > backgroundCpuMax; left -= 1) {
      print('    measuring again')
      const next = await this.measure(step, system, scale)
      if (next.value !== null && next.strangers < measured.strangers) measured = next
    }
    if (system === 'bare') await this.stop(system)
    if (measured.value === null) this.failures += 1
    this.results = withMeasured(this.results, measured)
    writeResults(this.file, this.results)
  }

  /** A failure is recorded, and does not stop the run. @param {Step} step @param {System} system @param {number} scale @returns {Promise<Measured>} */
  async measure({ case: it, round }, system, scale) {
    const since = nowSeconds()
    const common = { name: it.name, system, round, scale, build: this.results.versions.odradek, fileSystem: fileSystemOf(tmpdir()) }
    try {
      const isReplacement = !this.subjects.has(system) && system !== 'bare'
      const subject = this.subjects.get(system) ?? (await this.start(system, isReplacement ? scale / 3 : scale, it))
      const expected = schedule.caseSeconds(it, system, scale)
      const outcome = await schedule.withinLimit(expected, this.secondsLeft, () => this.observe(subject, it, scale))
      const others = `other processes used ${outcome.strangers.toFixed(2)} cores, idle clusters ${outcome.idleCores.toFixed(2)}`
      print(`    ${outcome.value.toPrecision(4)} ${it.unit}; ${others}`)
      return { ...common, seconds: nowSeconds() - since, ...outcome }
    } catch (error) {
      await this.discard(system, error)
      return { ...common, seconds: nowSeconds() - since, strangers: 0, value: null, why: messageOf(error), details: {} }
    }
  }

  /** Runs the workload, and records what may have disturbed it. @param {Measurable} subject @param {Case} it @param {number} scale */
  async observe(subject, it, scale) {
    const pidsOf = (/** @type {Measurable[]} */ subjects) => subjects.flatMap(({ pids }) => pids)
    const ownPids = () => [...pidsOf([...this.subjects.values()]), ...(this.peer === undefined ? [] : [this.peer.child.pid ?? 0])]
    const peer = this.javaPeer()
    await waitUntilQuiet(ownPids(), this.wasManyPartitions ? quietWaitSeconds.afterManyPartitions : quietWaitSeconds.usual)
    this.wasManyPartitions = it.tool === 'many-partitions'
    if (it.tool.endsWith('-produce')) await prefaultMemory(Math.min(1, scale))
    const epochs = async () => (it.tool.endsWith('-failover') ? null : subject.epochs())
    const before = await epochs()
    const since = nowSeconds()
    const background = new BackgroundCpu(ownPids)
    const idle = new Meter(pidsOf([...this.subjects.values()].filter((other) => other !== subject)))
    const warmUpSeconds = scale * schedule.warmUpFor(subject.system, it.warmUpSeconds)
    const job = {
      subject,
      peer,
      settings: it.settings,
      unit: it.unit,
      warmUpSeconds,
      seconds: scale * it.seconds,
      scale: Math.min(1, scale),
    }
    const outcome = await workloads[it.tool](job)
    idle.end()
    const disturbance = { strangers: background.cores(), idleCores: idle.sum('cpuSeconds') / (nowSeconds() - since) }
    const after = await epochs()
    return { ...outcome, ...disturbance, ...(before === null || after === null ? {} : { elections: after - before }) }
  }
}

/** The default path of the report. A quick run must not overwrite the report of a full run. @param {{ quick: boolean }} results */
export const pageFileOf = ({ quick }) => join(outputDirectory, quick ? 'quick.md' : 'benchmarks.md')

/** @param {import('./results.mjs').Results} results @param {string} [out] */
function writePage(results, out = pageFileOf(results)) {
  const { page, svg } = report(results)
  mkdirSync(dirname(out), { recursive: true })
  writeFileSync(out, page)
  writeFileSync(join(dirname(out), chartName), svg)
  print(`\n${page}\nReport: ${out}`)
}

/** Keeps the brokers' data off a tmpfs, unless TMPDIR asks for one. @param {number} scale */
async function chooseDataDirectory(scale) {
  if (process.env.TMPDIR === undefined && fileSystemOf(tmpdir()) === 'tmpfs') {
    process.env.TMPDIR = join(outputDirectory, 'data')
    mkdirSync(tmpdir(), { recursive: true })
  }
  const needed = bytesNeeded * Math.min(1, Math.max(0.25, scale))
  const free = await freeBytes(tmpdir())
  if (free >= needed) return
  const sizes = `${(free / GiB).toFixed(1)} GiB free, ${(needed / GiB).toFixed(1)} GiB needed`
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
  const hasJava = without('java') === false
  if (!hasJava) print(`skipping Kafka and the Java cases: each ${String(without('java'))}`)
  const systems = given.systems.filter((system) => hasJava || system !== 'kafka')
  if (systems.length === 0) return 1
  if (process.platform !== 'linux') throw new Error('the benchmark needs Linux, because it reads resource usage from /proc')
  await chooseDataDirectory(given.scale)
  const file = given.json ?? join(outputDirectory, `${new Date().toISOString().slice(0, 19).replaceAll(':', '')}.json`)
  mkdirSync(dirname(file), { recursive: true })
  const loadBefore = loadAverage()
  if (loadBefore > 0.5) print(`warning: the load average is ${loadBefore}. Reliable results need an idle machine.`)
  const { rounds, scale } = given
  const results = resume(file, {
    began: new Date().toISOString(),
    quick: scale < 1,
    rounds,
    loadBefore,
    machine: machine(),
    versions: versions(),
  })
  const isWanted = (/** @type {Case} */ it, /** @type {System} */ system, /** @type {number} */ round) =>
    (hasJava || !it.needsJava) && supports(it, system) && !isMeasured(results, it.name, system, round)
  const run = new Run(given, file, results, schedule.planSteps(cases, systems, rounds, isWanted))
  const seconds = run.systems.reduce((sum, system) => sum + schedule.startSeconds(system, scale), schedule.stepsSeconds(run.steps, scale))
  print(`About ${Math.round(seconds)} s. Results go to ${file}; pass that file to --json to resume an interrupted run.`)
  await run.all()
  writePage(run.results, given.out)
  return run.failures === 0 ? 0 : 1
}
