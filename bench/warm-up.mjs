// Repeats a case's load until the system stops getting faster, and takes the last windows as the rounds. The rule is the same for every system.

/** @typedef {{ value: number, compilerCores: number }} Window a result, and the cores that the JVMs' JIT compilers used meanwhile */
/** @typedef {{ windows: Window[], seconds: number, isCapped: boolean }} WarmUp `isCapped`: the time limit ended it */

const flatWindows = 2
const improvementMax = 1.05
/** On few cores, a JVM's rate can stay flat for a while and then multiply, when the compiler reaches the hot methods. */
export const compilerCoresMax = 0.15

/** The factor by which a value is better than another. Rates are better when higher, other units when lower. @param {string} unit @param {number} value @param {number} other */
export const timesBetter = (unit, value, other) => (unit.endsWith('/s') ? value / other : other / value)

/** Whether the last windows did not improve on the best earlier one, and the compilers are nearly idle. @param {readonly Window[]} windows @param {string} unit */
function isWarm(windows, unit) {
  const earlier = windows.slice(0, -flatWindows)
  const isFlat = (/** @type {Window} */ { value }) => earlier.some((it) => timesBetter(unit, value, it.value) <= improvementMax)
  return windows.slice(-flatWindows).every((window) => isFlat(window) && window.compilerCores <= compilerCoresMax)
}

/**
 * Runs at least one window more than the rounds. All windows before the rounds are the warm-up.
 * @template {Window & { seconds: number }} T `seconds` includes the window's set-up
 * @param {() => Promise<T>} runWindow
 * @param {{ unit: string, roundCount: number, secondsMax: number }} options `secondsMax` includes the rounds
 * @returns {Promise<{ warmUp: WarmUp, rounds: T[] }>}
 */
export async function repeatUntilSteady(runWindow, { unit, roundCount, secondsMax }) {
  const all = []
  const secondsOf = (/** @type {T[]} */ some) => some.reduce((sum, { seconds }) => sum + seconds, 0)
  while (all.length <= roundCount || (!isWarm(all, unit) && secondsOf(all) < secondsMax)) all.push(await runWindow())
  const earlier = all.slice(0, -roundCount)
  const windows = earlier.map(({ value, compilerCores }) => ({ value, compilerCores }))
  return { warmUp: { windows, seconds: secondsOf(earlier), isCapped: !isWarm(all, unit) }, rounds: all.slice(-roundCount) }
}
