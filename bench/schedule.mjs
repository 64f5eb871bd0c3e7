// The order and the time limits of a run. Each case runs on every system before the next case starts.
// A run ends by its deadline: when it is late, the remaining cases are shortened, equally for all systems, and no time limit reaches beyond
// the deadline.

/** @typedef {import('./cases.mjs').Case} Case */
/** @typedef {import('./subject.mjs').System} System */
/** @typedef {{ case: Case, round: number, systems: readonly System[] }} Step */

/** For one round of two systems. Stopping the clusters adds a few seconds. */
export const roundSecondsMax = 990
const clusterWarmUpSeconds = 30
const baselineWarmUpSeconds = 5
/** The JVM's optimizing compiler needs longer than V8's. */
const kafkaWarmUpFactor = 3
const shorteningMin = 0.3
/** A measurement fails after twice its expected time plus this margin. */
const marginSeconds = 50

/** @param {System} system @param {number} seconds Odradek's warm-up */
export const warmUpFor = (system, seconds) => (system === 'kafka' ? kafkaWarmUpFactor : 1) * seconds

/** @param {System} system @param {number} scale */
export const clusterWarmUpFor = (system, scale) =>
  scale * warmUpFor(system, system === 'bare' ? baselineWarmUpSeconds : clusterWarmUpSeconds)

/** The expected seconds to start and warm up a cluster. @param {System} system @param {number} scale */
export const startSeconds = (system, scale) => (system === 'kafka' ? 32 : 10) + clusterWarmUpFor(system, scale)

/** The expected seconds of one measurement. @param {Case} it @param {System} system @param {number} scale */
export const caseSeconds = (it, system, scale) =>
  it.setUpSeconds[system === 'kafka' ? 'kafka' : 'odradek'] + scale * (warmUpFor(system, it.warmUpSeconds) + it.seconds)

/** @param {readonly Step[]} steps @param {number} scale */
export const stepsSeconds = (steps, scale) =>
  steps.flatMap((step) => step.systems.map((system) => caseSeconds(step.case, system, scale))).reduce((sum, it) => sum + it, 0)

/**
 * The rounds of a case follow each other, with the order of the systems reversed in every other round.
 * @param {readonly Case[]} cases
 * @param {readonly System[]} systems
 * @param {number} rounds
 * @param {(it: Case, system: System, round: number) => boolean} isWanted
 * @returns {Step[]}
 */
export function planSteps(cases, systems, rounds, isWanted) {
  const stepOf = (/** @type {Case} */ it, /** @type {number} */ round) => ({
    case: it,
    round,
    systems: (round % 2 === 1 ? systems : systems.toReversed()).filter((system) => isWanted(it, system, round)),
  })
  return cases.flatMap((it) => Array.from({ length: rounds }, (_, at) => stepOf(it, at + 1))).filter((step) => step.systems.length > 0)
}

/** The scale, at most `scale`, at which the steps fit into the time left. @param {readonly Step[]} steps @param {number} scale @param {number} secondsLeft */
export function scaleToFit(steps, scale, secondsLeft) {
  const fixed = stepsSeconds(steps, 0)
  const share = (secondsLeft - fixed) / (stepsSeconds(steps, scale) - fixed)
  return scale * Math.min(1, Math.max(shorteningMin, share))
}

/**
 * Runs `work` unless the deadline has passed, and rejects when its time limit is over. The caller must then stop whatever `work` uses.
 * @template T @param {number} expectedSeconds @param {number} secondsLeft @param {() => Promise<T>} work @returns {Promise<T>}
 */
export function withinLimit(expectedSeconds, secondsLeft, work) {
  if (secondsLeft <= 0) return Promise.reject(new Error('the run reached its time limit before this case'))
  const seconds = Math.min(2 * expectedSeconds + marginSeconds, secondsLeft)
  let timer
  const expired = new Promise((_, reject) => {
    timer = setTimeout(() => reject(new Error(`not finished after ${Math.round(seconds)} s`)), seconds * 1000)
  })
  return Promise.race([Promise.resolve().then(work), expired]).finally(() => clearTimeout(timer))
}
