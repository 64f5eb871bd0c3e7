// The benchmark: every case with both systems, alternating, round after round; the figures in a file of JSON, the page and the chart made of it.
import { mkdirSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { optionsOf } from '../scripts/options.mjs'
import { root, without } from '../test/rig/peers.mjs'
import { canDo, startBare } from './bare/bare.mjs'
import { amountOf, chosen } from './cases.mjs'
import { floorOf } from './floor.mjs'
import { claimMemory, fileSystemOf, load, machine, room, settle, versions } from './machine.mjs'
import { Strangers } from './meter.mjs'
import { report } from './report.mjs'
import { isMeasured, readResults, resume, strangersMax, withMeasured, writeResults } from './results.mjs'
import { Subject } from './subject.mjs'
import { warmUp, works } from './works.mjs'

/** @typedef {import('./subject.mjs').System} System */
/** @typedef {import('./subject.mjs').Measurable} Measurable */
/** @typedef {import('./cases.mjs').Case} Case */
/** @typedef {import('./results.mjs').Measured} Measured */
/** @typedef {{ system: System, round: number, cases: readonly Case[] }} Leg what is done with one start of a cluster */

const pageFile = join(root, 'docs', 'reference', 'benchmarks.md')
const runsFolder = join(root, '.build', 'bench')
const GiB = 2 ** 30
const roomNeeded = { full: 24 * GiB, quick: 6 * GiB }
/** Of a leg, beside its cases: start, warm-up, stop. */
const startSeconds = { odradek: 10, kafka: 35, bare: 6 }
const warmUpSeconds = { full: 5, quick: 1 }
/** A quick case takes about so much of the time of a whole one, and at least a few seconds. */
const quickSeconds = 5
const floorSeconds = { full: 8, quick: 2 }
/** @type {readonly System[]} */
const systems = ['odradek', 'kafka', 'bare']

const say = (/** @type {string} */ text) => process.stdout.write(`${text}\n`)

/** @param {string} option @param {string | number} text @param {number} least */
function wholeNumber(option, text, least) {
  const value = Number(text)
  if (!Number.isSafeInteger(value) || value < least) throw new Error(`${option} wants a whole number from ${least}`)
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
  const asked = systems.filter((system) => named.includes(system))
  if (asked.length === 0 || asked.length < named.length) throw new Error(`--systems wants one or more of ${systems.join(', ')}`)
  return { ...values, rounds, again, only: words(values.only), systems: asked }
}

/** What can be run here; the rest is named. @param {readonly Case[]} wanted @param {string} fileSystem */
function runnable(wanted, fileSystem) {
  const lacking = without('java')
  return wanted.filter(({ name, needsDisk, needsJava }) => {
    if (needsDisk && fileSystem === 'tmpfs') {
      say(`left out: ${name}, which reads from a disk, and ${tmpdir()} is memory (TMPDIR names another folder)`)
      return false
    }
    if (!needsJava || lacking === false) return true
    say(`left out: ${name}, which ${lacking}`)
    return false
  })
}

/**
 * The first system of a round is the last of the next. Bare processes are started for each case that they can do.
 * @param {readonly Case[]} cases @param {readonly System[]} asked @param {number} rounds @returns {Leg[]}
 */
export function legsOf(cases, asked, rounds) {
  const alone = cases.filter(canDo).map((it) => [it])
  return Array.from({ length: rounds }, (_, index) => index + 1).flatMap((round) => {
    const order = round % 2 === 1 ? asked : asked.toReversed()
    return order.flatMap((system) => (system === 'bare' ? alone : [cases]).map((some) => ({ system, round, cases: some })))
  })
}

/** @param {Case} given @param {boolean} quick */
const expectedSeconds = ({ seconds }, quick) => (quick ? quickSeconds : seconds)

/** @param {readonly Leg[]} legs @param {boolean} quick */
export function expected(legs, quick) {
  return legs.reduce(
    (sum, { system, cases }) => sum + startSeconds[system] + cases.reduce((all, it) => all + expectedSeconds(it, quick), 0),
    0,
  )
}

/** @param {number} seconds */
const span = (seconds) => (seconds < 90 ? `${Math.round(seconds)} s` : `${Math.round(seconds / 60)} min`)

/** @param {System} system @param {readonly Case[]} cases @returns {Promise<Measurable>} */
function start(system, [first]) {
  if (system !== 'bare') return Subject.start(system)
  if (first === undefined) throw new Error('bare processes are started for a case')
  return startBare(first)
}

class Run {
  /** @param {ReturnType<typeof options> & { fileSystem: string }} given @param {string} file @param {import('./results.mjs').Results} results @param {readonly Leg[]} legs */
  constructor(given, file, results, legs) {
    this.given = given
    this.file = file
    this.results = results
    this.left = expected(legs, given.quick)
    this.done = 0
    this.count = legs.reduce((sum, { cases }) => sum + cases.length, 0)
    this.failures = 0
    /** How much slower than expected it goes. */
    this.pace = { expected: 0, seen: 0 }
  }

  /** @param {string} text */
  progress(text) {
    const slower = this.pace.expected < 20 ? 1 : this.pace.seen / this.pace.expected
    say(`[${this.done}/${this.count}, ${span(this.left * slower)} left] ${text}`)
  }

  /** @param {number} expectedSpan @param {number} since ms */
  passed(expectedSpan, since) {
    this.left -= expectedSpan
    this.pace.expected += expectedSpan
    this.pace.seen += (performance.now() - since) / 1000
  }

  /** @param {Leg} leg */
  async leg({ system, round, cases }) {
    this.progress(`round ${round} of ${this.given.rounds}: ${system} starts and warms up`)
    const since = performance.now()
    const subject = await start(system, cases)
    if (this.given.quick) subject.restMs = 0
    try {
      await warmUp(subject, this.given.quick ? warmUpSeconds.quick : warmUpSeconds.full)
      this.passed(startSeconds[system], since)
      for (const it of cases) await this.one(subject, it, round)
    } finally {
      await subject.stop()
    }
  }

  /** Where something else was at work too, it is measured again if that was asked for, and the quietest counts. @param {Measurable} subject @param {Case} it @param {number} round */
  async one(subject, it, round) {
    this.progress(`${subject.system}: ${it.title}`)
    const since = performance.now()
    let measured = await this.measure(subject, it, round)
    for (let left = this.given.again; left > 0 && measured.strangers > strangersMax; left -= 1) {
      say(`    something else used ${measured.strangers.toFixed(2)} processors meanwhile: once more`)
      const next = await this.measure(subject, it, round)
      if (next.value !== null && (measured.value === null || next.strangers < measured.strangers)) measured = next
    }
    this.passed(expectedSeconds(it, this.given.quick), since)
    this.done += 1
    this.results = withMeasured(this.results, measured)
    writeResults(this.file, this.results)
    if (measured.value === null) this.failures += 1
    if (measured.strangers > strangersMax)
      say(`    warning: something else used ${measured.strangers.toFixed(2)} processors beside what counts`)
  }

  /** A case that fails is told and noted; the others go on. @param {Measurable} subject @param {Case} it @param {number} round @returns {Promise<Measured>} */
  async measure(subject, it, round) {
    if (!this.given.quick) await (it.tool.startsWith('gaps') ? settle() : claimMemory())
    // A restart is meant to have elections; of a cluster that does not answer the case itself will tell
    const epochs = async () => (it.tool === 'start-up' ? null : subject.epochs().catch(() => null))
    const before = await epochs()
    const since = performance.now()
    const strangers = new Strangers(() => subject.pids)
    const job = { subject, settings: it.settings, unit: it.unit, amount: amountOf(it, this.given.quick), scale: this.given.quick ? 0.1 : 1 }
    /** @type {import('./works.mjs').Outcome | { value: null, why: string, details: {} }} */
    const outcome = await works[it.tool](job).catch((error) => ({ value: null, why: String(error?.message ?? error), details: {} }))
    const seconds = (performance.now() - since) / 1000
    say(outcome.value === null ? `    FAILED: ${'why' in outcome ? outcome.why : ''}` : `    ${outcome.value.toPrecision(4)} ${it.unit}`)
    const { fileSystem } = this.given
    const build = this.results.versions.odradek
    const measured = {
      name: it.name,
      system: subject.system,
      round,
      build,
      seconds,
      strangers: strangers.processors(),
      fileSystem,
      ...outcome,
    }
    const after = await epochs()
    if (before === null || after === null) return measured
    if (after > before) say('    warning: a controller or a leader was elected meanwhile')
    return { ...measured, elections: after - before }
  }
}

/** Where a page goes when nobody says: that of a quick run must not take the place of real figures. @param {{ quick: boolean }} results */
export const pageFileOf = ({ quick }) => (quick ? join(runsFolder, 'quick.md') : pageFile)

/** @param {import('./results.mjs').Results} results @param {string} [out] */
function writePage(results, out = pageFileOf(results)) {
  const { page, svg } = report(results)
  mkdirSync(dirname(out), { recursive: true })
  writeFileSync(out, page)
  writeFileSync(join(dirname(out), 'benchmarks.svg'), svg)
  say(
    `\n${page
      .split('\n')
      .filter((line) => line.startsWith('|'))
      .join('\n')}\n\nThe page: ${out}`,
  )
  if (results.quick) say('Both systems were cold, which costs Kafka far more. For figures to quote, run it without --quick.')
}

/** @param {boolean} quick */
async function checkRoom(quick) {
  const needed = quick ? roomNeeded.quick : roomNeeded.full
  const free = await room(tmpdir())
  if (free >= needed) return
  const sizes = `${(free / GiB).toFixed(1)} GiB are free, ${needed / GiB} GiB are needed`
  throw new Error(`too little room in ${tmpdir()}: ${sizes}. Set TMPDIR to a folder on a larger disk.`)
}

/** @param {string[]} argv @returns {Promise<number>} exit status: 0, or 1 when a case failed */
export async function bench(argv) {
  const given = options(argv)
  if (given.report !== undefined) {
    writePage(readResults(given.report), given.out)
    return 0
  }
  const cases = chosen(given.only, given.quick)
  if (given.list) {
    for (const { name, title, unit } of cases) say(`${name.padEnd(16)} ${title} (${unit})`)
    return 0
  }
  const asked = without('java') === false ? given.systems : given.systems.filter((system) => system !== 'kafka')
  if (asked.length < given.systems.length) say(`Kafka is left out: this ${String(without('java'))}`)
  if (asked.length === 0) return 1
  if (process.platform !== 'linux') throw new Error('the benchmark reads /proc for what the processes take: it needs Linux')
  await checkRoom(given.quick)
  const file = given.json ?? join(runsFolder, `${new Date().toISOString().slice(0, 19).replaceAll(':', '')}.json`)
  mkdirSync(dirname(file), { recursive: true })
  const loadBefore = load()
  if (loadBefore > 0.5) say(`warning: the load average is ${loadBefore}. Figures want a machine that does nothing else.`)
  if (!given.quick) await claimMemory()
  const fresh = {
    began: new Date().toISOString(),
    quick: given.quick,
    rounds: given.rounds,
    loadBefore,
    machine: machine(),
    versions: versions(),
    floor: await floorOf(given.quick ? floorSeconds.quick : floorSeconds.full),
  }
  const results = resume(file, fresh)
  const fileSystem = fileSystemOf(tmpdir())
  const legs = legsOf(runnable(cases, fileSystem), asked, given.rounds)
    .map((leg) => ({ ...leg, cases: leg.cases.filter(({ name }) => !isMeasured(results, name, leg.system, leg.round)) }))
    .filter((leg) => leg.cases.length > 0)
  say(
    `${legs.length} starts of a cluster, about ${span(expected(legs, given.quick))}; results in ${file} (the same --json goes on where it was broken off)`,
  )
  const run = new Run({ ...given, fileSystem }, file, results, legs)
  for (const leg of legs) await run.leg(leg)
  writePage(run.results, given.out)
  return run.failures === 0 ? 0 : 1
}
