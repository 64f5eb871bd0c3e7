// The order and the time limits of a run. Each case runs on every system before the next case starts.
// A late run shortens its warm-ups, and never its measured windows.

/** @typedef {import('./cases.mjs').Case} Case */
/** @typedef {import('./subject.mjs').System} System */
/** @typedef {{ case: Case, system: System, rounds: readonly number[] }} Step one warm-up, and directly after it one window for each round */

/** The expected time to start a cluster and give it its first load. */
export const startSeconds = 45
const warmUpSecondsMax = 360
const sharedWarmUpSecondsMax = 600
/** A JVM needs several times as long as Node to compile a new code path. */
const kafkaWarmUpWeight = 4
/** The least time that a run allows for all warm-ups that need more than the minimum. */
const spareSecondsMin = 1260
/** A case is repeated only if the spare time is this multiple of its least time. */
const repeatTimeFactor = 1.25
/** A window fails after twice its expected time plus this margin. */
const marginSeconds = 90

/** The expected seconds of one window, with its set-up. @param {Step} step @param {number} scale */
export const windowSeconds = ({ case: it, system }, scale) =>
  it.setUpSeconds[system === 'kafka' ? 'kafka' : 'odradek'] + scale * (it.leadInSeconds + it.seconds)

/** The expected seconds with warm-ups of one window. @param {readonly Step[]} steps @param {number} scale */
export const stepsSeconds = (steps, scale) =>
  steps.reduce((sum, step) => sum + (step.rounds.length + Number(step.case.warmsUp)) * windowSeconds(step, scale), 0)

/** The time within which a run aims to end. @param {readonly Step[]} steps @param {number} scale */
export function runSecondsMax(steps, scale) {
  const seconds = stepsSeconds(steps, scale)
  return seconds + Math.max(scale * spareSecondsMin, seconds / 3)
}

/** The time limit of a new cluster's warm-up. It leaves half of the spare time to the steps. @param {readonly Step[]} steps @param {number} scale @param {number} secondsLeft */
export const sharedWarmUpLimit = (steps, scale, secondsLeft) =>
  Math.min(scale * sharedWarmUpSecondsMax, (secondsLeft - stepsSeconds(steps, scale)) / 2)

/** @param {Step} step */
const weightOf = ({ case: it, system }) => (it.warmsUp ? it.warmUpWeight * (system === 'kafka' ? kafkaWarmUpWeight : 1) : 0)

/** The time limit of the first step's warm-up and rounds. Unused time goes to later steps. @param {readonly Step[]} steps @param {number} scale @param {number} secondsLeft */
export function stepLimit(steps, scale, secondsLeft) {
  const spare = Math.max(0, secondsLeft - stepsSeconds(steps, scale))
  const share = steps[0].case.warmsUp ? weightOf(steps[0]) / steps.reduce((sum, step) => sum + weightOf(step), 0) : 0
  return stepsSeconds(steps.slice(0, 1), scale) + Math.min(scale * warmUpSecondsMax, share * spare)
}

/**
 * Selects the steps that run a second time, because the time limit ended a warm-up and other cases then left time unused. All systems
 * repeat such a case, so that they are still measured one directly after the other. Cases with a higher weight come first.
 * @param {readonly Step[]} steps @param {(step: Step) => boolean} isCapped @param {number} scale @param {number} spareSeconds
 */
export function stepsToRepeat(steps, isCapped, scale, spareSeconds) {
  const capped = [...new Set(steps.filter(isCapped).map((step) => step.case))].sort((a, b) => b.warmUpWeight - a.warmUpWeight)
  /** @type {Step[]} */
  const selected = []
  for (const it of capped) {
    const again = steps.filter((step) => step.case === it)
    if (repeatTimeFactor * stepsSeconds([...selected, ...again], scale) <= spareSeconds) selected.push(...again)
  }
  return selected
}

/**
 * @param {readonly Case[]} cases
 * @param {readonly System[]} systems
 * @param {number} roundCount
 * @param {(it: Case, system: System, round: number) => boolean} isWanted
 * @returns {Step[]}
 */
export function planSteps(cases, systems, roundCount, isWanted) {
  const rounds = Array.from({ length: roundCount }, (_, at) => at + 1)
  return cases
    .flatMap((it) => systems.map((system) => ({ case: it, system, rounds: rounds.filter((round) => isWanted(it, system, round)) })))
    .filter((step) => step.rounds.length > 0)
}

/**
 * Rejects when the time limit of `work` is over. The caller must then stop whatever `work` uses.
 * @template T @param {number} expectedSeconds @param {() => Promise<T>} work @returns {Promise<T>}
 */
export function withinLimit(expectedSeconds, work) {
  const seconds = 2 * expectedSeconds + marginSeconds
  let timer
  const expired = new Promise((_, reject) => {
    timer = setTimeout(() => reject(new Error(`not finished after ${Math.round(seconds)} s`)), seconds * 1000)
  })
  return Promise.race([Promise.resolve().then(work), expired]).finally(() => clearTimeout(timer))
}
