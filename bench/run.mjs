// Runs the benchmark. The clusters of all systems stay up, and take turns case by case. Writes the results file, the table and the chart.
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { optionsOf } from '../scripts/lib/options.mjs'
import { root, without } from '../test/rig/peers.mjs'
import { baselineSupports, startBaseline } from './baseline/baseline.mjs'
import { selectCases } from './cases.mjs'
import { startPeer } from './java.mjs'
import { prefaultMemory, fileSystemOf, loadAverage, machine, freeBytes, versions, whileSpaceLasts } from './machine.mjs'
import { BackgroundCpu, compilerSeconds, Meter, waitUntilQuiet } from './meter.mjs'
import { chartName, figureText, report } from './report.mjs'
import { isMeasured, readResults, resume, backgroundCpuMax, withMeasured, writeResults } from './results.mjs'
import * as schedule from './schedule.mjs'
import { hasTls, isBuild, Subject } from './subject.mjs'
import { compilerCoresMax, repeatUntilSteady } from './warm-up.mjs'
import { mixedLoad, prepareJob, warmUp, workloads } from './workloads.mjs'

/** @typedef {import('./subject.mjs').System} System */
/** @typedef {import('./subject.mjs').Measurable} Measurable */
/** @typedef {import('./cases.mjs').Case} Case */
/** @typedef {import('./results.mjs').Measured} Measured */
/** @typedef {import('./schedule.mjs').Step} Step */
/** @typedef {import('./workload-helpers.mjs').Job} Job */

const outputDirectory = join(root, '.build', 'bench')
const GiB = 2 ** 30
const bytesNeeded = 12 * GiB
const freeBytesMin = 2 * GiB
const firstLoadSeconds = 8
const sharedWarmUpWindowSeconds = 30
/** A window of this length gets the full amount of `prefaultMemory`. */
const prefaultedSeconds = 12
const fillSeconds = 30
const quickScale = 0.15
/** Kafka is busy for many seconds after the deletion of this many partitions. */
const manyPartitions = 200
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
      all: { type: 'boolean', default: false },
      only: { type: 'string', default: '' },
      rounds: { type: 'string' },
      again: { type: 'string', default: '0' },
      scale: { type: 'string' },
      minutes: { type: 'string' },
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
  const [rounds, again] = [wholeNumber('--rounds', values.rounds ?? (values.quick ? '1' : '3'), 1), wholeNumber('--again', values.again, 0)]
  const secondsMax = values.minutes === undefined ? undefined : 60 * wholeNumber('--minutes', values.minutes, 1)
  return { ...values, secondsMax, rounds, again, scale, only: words(values.only), systems }
}

/** @param {Case} it @param {System} system */
function supports(it, system) {
  if (it.kafkaVariant !== undefined) return system === 'kafka'
  return system === 'bare' ? baselineSupports(it) : !it.settings.tls || hasTls(system)
}

/** @param {Step} step */
const hasOwnCluster = (step) => step.system === 'bare' || step.case.kafkaVariant !== undefined

class Run {
  /** @param {ReturnType<typeof options>} given @param {string} file @param {import('./results.mjs').Results} results @param {readonly Step[]} steps */
  constructor(given, file, results, steps) {
    this.given = given
    this.file = file
    this.results = results
    this.steps = steps
    /** The current step, and those that follow it. */
    this.remaining = steps
    this.startedAt = nowSeconds()
    this.secondsMax = given.secondsMax ?? schedule.runSecondsMax(steps, given.scale)
    /** The seconds of each cluster's shared warm-up. @type {WeakMap<Measurable, number>} */
    this.sharedWarmUps = new WeakMap()
    /** The running clusters. @type {Map<System, Measurable>} */
    this.subjects = new Map()
    /** @type {ReturnType<typeof startPeer> | undefined} */
    this.peer = undefined
    this.failures = 0
    /** Whether the previous measurement used many partitions. */
    this.wasManyPartitions = false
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
      // All clusters start first, so that each system is measured beside the idle others
      const stepBySystem = new Map(this.steps.filter((step) => !hasOwnCluster(step)).map((step) => [step.system, step]))
      for (const [system, step] of stepBySystem) await this.subjectFor(step).catch((error) => this.discard(system, error))
      const [warm, cold] = [true, false].map((warmsUp) => this.steps.filter((step) => step.case.warmsUp === warmsUp))
      await this.runSteps(warm, cold)
      for (let again = this.stepsToRepeat(warm, cold); again.length > 0; again = this.stepsToRepeat(warm, cold)) {
        this.progress('repeating cases whose warm-up reached its time limit')
        await this.runSteps(again, cold)
      }
      await this.runSteps(cold, [])
    } finally {
      await Promise.all([this.peer?.kill(), ...[...this.subjects.keys()].map((system) => this.stop(system))])
    }
  }

  /** @param {readonly Step[]} steps @param {readonly Step[]} later the steps whose time is reserved */
  async runSteps(steps, later) {
    for (const [at, step] of steps.entries()) {
      this.remaining = [...steps.slice(at), ...later]
      if (hasOwnCluster(step)) await this.stop(step.system)
      await this.runStep(step)
      if (hasOwnCluster(step)) await this.stop(step.system)
    }
  }

  /** @param {readonly Step[]} steps @param {readonly Step[]} later */
  stepsToRepeat(steps, later) {
    const { quick, scale } = this.given
    if (quick) return []
    const isCapped = (/** @type {Step} */ { case: { name }, system, rounds }) =>
      this.results.measured.some((it) => it.name === name && it.system === system && rounds.includes(it.round) && it.warmUp?.isCapped)
    return schedule.stepsToRepeat(steps, isCapped, scale, this.secondsLeft() - schedule.stepsSeconds(later, scale))
  }

  secondsLeft() {
    return this.startedAt + this.secondsMax - nowSeconds()
  }

  /** @param {Step} step */
  async subjectFor(step) {
    return this.subjects.get(step.system) ?? schedule.withinLimit(schedule.startSeconds, () => this.start(step))
  }

  /** @param {Step} step */
  async start({ case: it, system }) {
    this.progress(`starting ${system}`)
    const tls = this.steps.some((step) => step.case.settings.tls && step.system === system)
    const subject = await (system === 'bare' ? startBaseline(it) : Subject.start(system, { tls, overrides: it.kafkaVariant?.properties }))
    this.subjects.set(system, subject)
    // Under full load, cold JVMs could miss the short timeouts of a variant
    if (it.kafkaVariant === undefined) await warmUp(subject, firstLoadSeconds)
    return subject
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

  /** Applies a time limit of the schedule to the rest of the run. @param {typeof schedule.stepLimit} limit */
  secondsFor(limit) {
    return this.given.quick ? 0 : limit(this.remaining, this.given.scale, this.secondsLeft())
  }

  /** Warms up the code of all cases together, with fewer pauses than their short windows have. @param {Measurable} subject */
  async warmUpCluster(subject) {
    const since = nowSeconds()
    const secondsMax = this.secondsFor(schedule.sharedWarmUpLimit)
    const seconds = this.given.scale * sharedWarmUpWindowSeconds
    while (nowSeconds() - since < secondsMax) {
      const [before, from] = [compilerSeconds(subject.pids), nowSeconds()]
      await schedule.withinLimit(seconds, () => mixedLoad(subject, this.javaPeer(), seconds))
      const cores = (compilerSeconds(subject.pids) - before) / (nowSeconds() - from)
      print(`    shared warm-up; cores: JVM compilers ${cores.toFixed(2)}`)
      if (cores <= compilerCoresMax) break
    }
    this.sharedWarmUps.set(subject, nowSeconds() - since)
  }

  /** Warms up and measures one case on one system. A failure is recorded, and ends only this step. @param {Step} step */
  async runStep(step) {
    const { case: it, system } = step
    this.progress(`${it.name}, ${system}`)
    const since = nowSeconds()
    let [round] = step.rounds
    try {
      const subject = await this.subjectFor(step)
      if (it.warmsUp && !hasOwnCluster(step) && !this.sharedWarmUps.has(subject)) await this.warmUpCluster(subject)
      const job = await schedule.withinLimit(fillSeconds, () => prepareJob(subject, this.javaPeer(), it, this.given.scale))
      const runWindow = () => this.runWindow(step, job, 'window')
      const rule = { unit: it.unit, roundCount: step.rounds.length, secondsMax: this.secondsFor(schedule.stepLimit) }
      const steady = it.warmsUp ? await repeatUntilSteady(runWindow, rule) : undefined
      if (steady?.warmUp.isCapped) print('    the time limit ended the warm-up')
      const method = steady && { warmUp: steady.warmUp, windowSeconds: job.seconds, sharedWarmUpSeconds: this.sharedWarmUps.get(subject) }
      for (round of step.rounds) {
        const window = steady?.rounds.shift() ?? (await runWindow())
        this.record(step, { ...(await this.leastDisturbed(step, job, window)), round, ...method })
      }
      if (job.filledTopic !== undefined) await subject.remove(job.filledTopic)
      this.wasManyPartitions = Number(it.settings.partitions) >= manyPartitions
    } catch (error) {
      this.failures += 1
      await this.discard(system, error)
      this.record(step, { round, seconds: nowSeconds() - since, strangers: 0, value: null, why: messageOf(error), details: {} })
    }
  }

  /** @param {Step} step @param {Omit<Measured, 'name' | 'system'>} result */
  record({ case: { name }, system }, result) {
    const conditions = { scale: this.given.scale, build: this.results.versions.odradek, fileSystem: fileSystemOf(tmpdir()) }
    this.results = withMeasured(this.results, { name, system, ...conditions, ...result })
    writeResults(this.file, this.results)
  }

  /** With --again, repeats a window that other processes disturbed, and keeps the least disturbed one. @param {Step} step @param {Job} job @param {Awaited<ReturnType<Run['runWindow']>>} first */
  async leastDisturbed(step, job, first) {
    let kept = first
    for (let left = this.given.again; left > 0 && kept.strangers > backgroundCpuMax; left -= 1) {
      const next = await this.runWindow(step, job, 'again')
      if (next.strangers < kept.strangers) kept = next
    }
    return kept
  }

  /** @param {Step} step @param {Job} job @param {string} label */
  async runWindow(step, job, label) {
    const since = nowSeconds()
    const work = schedule.withinLimit(schedule.windowSeconds(step, this.given.scale), () => this.observe(step.case, job))
    const outcome = await whileSpaceLasts(tmpdir(), freeBytesMin, work)
    const [others, idle, compilers] = [outcome.strangers, outcome.idleCores, outcome.compilerCores].map((cores) => cores.toFixed(2))
    print(
      `    ${label}: ${figureText(outcome.value)} ${job.unit}; cores: other processes ${others}, idle clusters ${idle}, JVM compilers ${compilers}`,
    )
    return { ...outcome, seconds: nowSeconds() - since }
  }

  /** Runs the workload, and records what may have disturbed it. @param {Case} it @param {Job} job */
  async observe(it, job) {
    const { subject, peer } = job
    const peerPids = peer === undefined ? [] : [peer.child.pid ?? 0]
    const pidsOf = (/** @type {Measurable[]} */ subjects) => subjects.flatMap(({ pids }) => pids)
    const ownPids = () => [...pidsOf([...this.subjects.values()]), ...peerPids]
    await waitUntilQuiet(ownPids(), this.wasManyPartitions ? quietWaitSeconds.afterManyPartitions : quietWaitSeconds.usual)
    this.wasManyPartitions = it.tool === 'many-partitions'
    if (it.tool.endsWith('-produce')) await prefaultMemory(Math.min(1, job.seconds / prefaultedSeconds))
    const epochs = async () => (it.tool.endsWith('-failover') ? null : subject.epochs())
    const before = await epochs()
    const since = nowSeconds()
    const background = new BackgroundCpu(ownPids)
    const idle = new Meter(pidsOf([...this.subjects.values()].filter((other) => other !== subject)))
    const compiled = () => compilerSeconds([...subject.pids, ...peerPids])
    const compiledBefore = compiled()
    const outcome = await workloads[it.tool](job)
    idle.end()
    const seconds = nowSeconds() - since
    const compilerCores = Math.max(0, compiled() - compiledBefore) / seconds
    const disturbance = { strangers: background.cores(), idleCores: idle.sum('cpuSeconds') / seconds, compilerCores }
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
  const needed = bytesNeeded * Math.min(2, Math.max(0.5, scale))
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
  const usualSet = given.list ? 'all' : 'default'
  const cases = selectCases(given.only, given.all ? 'all' : given.quick ? 'quick' : usualSet)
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
    quick: given.quick || scale < 1,
    rounds,
    loadBefore,
    machine: machine(),
    versions: versions(),
  })
  const isWanted = (/** @type {Case} */ it, /** @type {System} */ system, /** @type {number} */ round) =>
    (hasJava || !it.needsJava) && supports(it, system) && !isMeasured(results, it.name, system, round)
  const run = new Run(given, file, results, schedule.planSteps(cases, systems, rounds, isWanted))
  const [least, most] = [schedule.stepsSeconds(run.steps, scale), run.secondsMax].map((it) => Math.ceil(it / 60))
  print(`About ${least} to ${Math.max(least, most)} minutes. Results go to ${file}; pass that file to --json to resume an interrupted run.`)
  await run.all()
  writePage(run.results, given.out)
  return run.failures === 0 ? 0 : 1
}
