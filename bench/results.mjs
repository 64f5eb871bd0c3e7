// The results file. It is JSON and is rewritten for every recorded round, so that an interrupted run can resume. It is the only input of the
// report.
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs'

/** @typedef {import('./subject.mjs').System} System */
/**
 * @typedef {object} Measured one case with one system in one round
 * @property {string} name of the case
 * @property {System} system
 * @property {number} round starts at 1
 * @property {number | null} value null if the case failed
 * @property {string} [why] the reason for the failure
 * @property {number} seconds the duration, including set-up
 * @property {number} strangers the cores that unrelated processes used during the case
 * @property {number} [idleCores] the cores that the clusters of the other systems used
 * @property {number} [compilerCores] the cores that the JIT compilers of the measured JVMs used
 * @property {import('./warm-up.mjs').WarmUp} [warmUp] the warm-up before this round and its neighbours
 * @property {number} [windowSeconds] the measured time, in a case that warms up
 * @property {number} [sharedWarmUpSeconds] the warm-up of the cluster before its first case
 * @property {number} [scale] the factor applied to the case's durations
 * @property {number} [elections] controller and leader elections during the case (`Subject.epochs`); omitted if unknown
 * @property {string} [fileSystem] the file system of the brokers' data
 * @property {string} [build] the Odradek build that was measured; defaults to the newest in the file
 * @property {Record<string, unknown>} details
 */
/**
 * @typedef {object} Results
 * @property {1} format
 * @property {string} began ISO 8601
 * @property {boolean} quick
 * @property {number} rounds
 * @property {number} loadBefore the load average at the start
 * @property {import('./machine.mjs').Machine} machine
 * @property {import('./machine.mjs').Versions} versions
 * @property {Measured[]} measured
 */

/** A result is unreliable if unrelated processes used more than this share of a core. */
export const backgroundCpuMax = 0.15

/** @param {string} file @returns {Results} */
export function readResults(file) {
  const results = JSON.parse(readFileSync(file, 'utf8'))
  if (results.format !== 1 || !Array.isArray(results.measured)) throw new Error(`${file} is not a results file`)
  return results
}

/**
 * Loads the results of an interrupted run, or creates empty ones. Another Odradek build may resume a run; its measurements replace those of
 * the earlier build.
 * @param {string} file
 * @param {Omit<Results, 'measured' | 'format'>} fresh
 * @throws if the file is from another machine or another kind of run, because such results are not comparable
 */
export function resume(file, fresh) {
  if (!existsSync(file)) return /** @type {Results} */ ({ format: 1, ...fresh, measured: [] })
  const found = readResults(file)
  const kind = (/** @type {Omit<Results, 'measured' | 'format'>} */ { quick, versions, machine }) =>
    JSON.stringify({ quick, versions: { ...versions, odradek: '' }, machine })
  if (kind(found) !== kind(fresh)) {
    throw new Error(
      `${file} is from a different run (${JSON.stringify(found.versions)}, quick: ${found.quick}). Choose another file or delete this one.`,
    )
  }
  const measured = found.measured.map((it) => ({ build: found.versions.odradek, ...it }))
  return { ...found, measured, versions: fresh.versions, rounds: Math.max(found.rounds, fresh.rounds) }
}

/** @param {string} file @param {Results} results */
export function writeResults(file, results) {
  writeFileSync(`${file}.draft`, `${JSON.stringify(results, null, 1)}\n`)
  renameSync(`${file}.draft`, file)
}

/**
 * Whether the current build has a successful measurement. Failed ones are repeated.
 * @param {Results} results
 * @param {string} name
 * @param {System} system
 * @param {number} round
 */
export function isMeasured({ measured, versions }, name, system, round) {
  const isOfThisBuild = (/** @type {Measured} */ { build = versions.odradek }) => build === versions.odradek
  return measured.some((it) => it.name === name && it.system === system && it.round === round && it.value !== null && isOfThisBuild(it))
}

/**
 * Adds a measurement. It replaces an earlier failure, and all rounds of the case from earlier builds.
 * @param {Results} results
 * @param {Measured} measured
 * @returns {Results}
 */
export function withMeasured(results, measured) {
  const isOther = (/** @type {Measured} */ it) => it.name !== measured.name || it.system !== measured.system
  const others = results.measured.filter((it) => isOther(it) || (it.round !== measured.round && it.build === measured.build))
  return { ...results, measured: [...others, measured] }
}

/** @param {readonly number[]} values at least one */
export function median(values) {
  const sorted = values.toSorted((a, b) => a - b)
  const middle = Math.floor(sorted.length / 2)
  const upper = sorted[middle] ?? Number.NaN
  return sorted.length % 2 === 1 ? upper : ((sorted[middle - 1] ?? upper) + upper) / 2
}

/** @param {readonly number[]} values at least one */
export function percentiles(values) {
  const sorted = values.toSorted((a, b) => a - b)
  const at = (/** @type {number} */ share) => sorted[Math.ceil(share * sorted.length) - 1] ?? Number.NaN
  return { p50: at(0.5), p99: at(0.99), p999: at(0.999), max: at(1) }
}

/** @typedef {{ median: number, min: number, max: number, rounds: number }} Summary */

/**
 * Summarizes the rounds of a case, or the kills of all its rounds.
 * @param {Results} results @param {string} name @param {System} system
 * @param {readonly string[]} [path] selects a number in the details instead of the case's value
 * @returns {Summary | null} null if no round succeeded
 */
export function summaryOf(results, name, system, path) {
  const values = results.measured
    .filter((it) => it.name === name && it.system === system)
    .flatMap((it) =>
      path === undefined
        ? (it.details.kills?.map(({ ms }) => ms) ?? it.value)
        : path.reduce((found, key) => found?.[key], /** @type {any} */ (it.details)),
    )
    .filter((value) => typeof value === 'number')
  if (values.length === 0) return null
  return { median: median(values), min: Math.min(...values), max: Math.max(...values), rounds: values.length }
}
