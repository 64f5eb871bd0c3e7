// Repeats a case's load until the system stops getting faster. The rule is the same for every system.

/** @typedef {{ value: number, compilerCores: number }} Window a result, and the cores that the JVMs' JIT compilers used meanwhile */
/** @typedef {{ windows: Window[], seconds: number, isCapped: boolean }} WarmUp `isCapped`: the time limit ended it */

const flatWindows = 2
export const warmUpWindowsMin = flatWindows + 1
/** The length of a warm-up window, as a share of a measured one. */
export const warmUpWindowShare = 0.5
const improvementMax = 1.05
/** On few cores, a JVM's rate can stay flat for a while and then multiply, when the compiler reaches the hot methods. */
const compilerCoresMax = 0.15

/** The factor by which a value is better than another. Rates are better when higher, other units when lower. @param {string} unit @param {number} value @param {number} other */
export const timesBetter = (unit, value, other) => (unit.endsWith('/s') ? value / other : other / value)

/** Whether the last windows did not improve on the best earlier one, and the compilers are nearly idle. @param {readonly Window[]} windows @param {string} unit */
function isWarm(windows, unit) {
  const earlier = windows.slice(0, -flatWindows)
  const isFlat = (/** @type {Window} */ { value }) => earlier.some((it) => timesBetter(unit, value, it.value) <= improvementMax)
  return windows.slice(-flatWindows).every(isFlat) && windows.at(-1).compilerCores <= compilerCoresMax
}

/**
 * Runs at least one window.
 * @param {() => Promise<Window & { seconds: number }>} runWindow `seconds` includes the window's set-up
 * @param {string} unit @param {number} secondsMax @returns {Promise<WarmUp>}
 */
export async function warmUntilSteady(runWindow, unit, secondsMax) {
  const windows = []
  let seconds = 0
  do {
    const window = await runWindow()
    windows.push({ value: window.value, compilerCores: window.compilerCores })
    seconds += window.seconds
  } while (!isWarm(windows, unit) && seconds < secondsMax)
  return { windows, seconds, isCapped: !isWarm(windows, unit) }
}
