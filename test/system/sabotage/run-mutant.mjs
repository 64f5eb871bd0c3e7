// Runs a mutant's detectors in child processes until one kills the mutant or all seeds are used.
import { join } from 'node:path'
import { SimulationProcess } from '../../../scripts/lib/simulation-process.mjs'
import { bundle, bundleTest, root } from './bundle.mjs'

const seedMsMax = 120_000
const testMsMax = 180_000
/** A run that exceeds its time limit is a hang only if the unmodified product is this many times faster. Otherwise the machine is slow. */
const hangFactor = 5

/**
 * @typedef {{ outcome: 'killed' | 'survived' | 'stale' | 'broken' | 'inconclusive', found: object | null, why: string, wallMs: number,
 * isTooSlow?: boolean }} Result
 * `broken`: the mutant does not run at all. `inconclusive`: the unmodified product fails too, or `isTooSlow` to prove a hang.
 * @typedef {{ signal?: AbortSignal, isLowPriority?: boolean }} Options after `signal`, the result means nothing
 */

/** @param {Options} options @returns {Promise<Result>} */
export async function runMutant(mutant, clean, options = {}) {
  try {
    const program = await bundle(mutant)
    const simulations = mutant.detectors.filter(({ test }) => test === undefined)
    const result = simulations.length === 0 ? survivedSoFar : await bySimulations(program, clean, simulations, options)
    return result.outcome === 'survived' ? await byTests(mutant, result, options) : result
  } catch (error) {
    const isStale = String(error).includes('stale mutant')
    return { outcome: isStale ? 'stale' : 'broken', found: null, why: String(error).split('\n')[0], wallMs: 0 }
  }
}

const survivedSoFar = { outcome: 'survived', found: null, why: 'its tests pass', wallMs: 0 }

/** `program` and `clean` are the bundles of the mutated and the unmodified product. @returns {Promise<Result>} */
export async function bySimulations(program, clean, detectors, { limitMs = seedMsMax, ...options } = {}) {
  const result = await run(program, clean, detectors, { limitMs, ...options })
  const { died, hasTimedOut, last, tried, wallMs } = result
  if (died === undefined) return verdict(result)
  if (last === null) return { outcome: hasTimedOut ? 'inconclusive' : 'broken', found: null, why: died, wallMs, isTooSlow: hasTimedOut }
  const { simulation, overrides, seed } = last
  const found = { simulation, overrides, seed, tried, rule: hasTimedOut ? 'hang' : 'crash', line: died }
  const control = await run(clean, clean, [{ simulation, overrides, from: seed, seeds: 1 }], { limitMs, ...options })
  const failure = control.died ?? control.found?.line ?? null
  const doubt = failure ?? (hasTimedOut ? slowness(control.wallMs, limitMs) : null)
  const isTooSlow = failure === null || control.hasTimedOut
  if (doubt !== null) return { outcome: 'inconclusive', found, why: `${simulation}, seed ${seed}: ${doubt}`, wallMs, isTooSlow }
  return { outcome: 'killed', found, why: '', wallMs }
}

/** Why a time-out of the mutant proves no hang, or null if it does. */
export function slowness(cleanMs, limitMs) {
  if (cleanMs * hangFactor <= limitMs) return null
  return `the mutant exceeds ${limitMs / 1000} s, but the unmodified product takes ${Math.round(cleanMs / 1000)} s; repeat on an idle machine`
}

/** Runs the mutant's test files, after no simulation has killed it. */
async function byTests(mutant, result, options) {
  let { wallMs } = result
  for (const { test } of mutant.detectors) {
    if (test === undefined) continue
    const { failure, hasTimedOut, testMs } = await runTest(await bundleTest(mutant, test), options)
    wallMs += testMs
    if (failure === null) continue
    const control = await runTest(await bundleTest(null, test), options)
    const doubt = control.failure ?? (hasTimedOut ? slowness(control.testMs, testMsMax) : null)
    const found = { simulation: test.replace(/\.test\.ts$/, ''), seed: 0, tried: 0, rule: failure, line: failure }
    const isTooSlow = control.failure === null || control.hasTimedOut
    if (doubt !== null) return { outcome: 'inconclusive', found, why: `${test}: ${doubt}`, wallMs, isTooSlow }
    return { outcome: 'killed', found, why: '', wallMs }
  }
  return { ...result, wallMs }
}

/** `failure` is the name of the first test that fails, or null. */
async function runTest(program, options) {
  const tests = new SimulationProcess(['--test-reporter=tap', program], { limitMs: testMsMax, ...options })
  let output = ''
  tests.child.stdout.on('data', (text) => (output += text))
  const status = await tests.ended
  const failedTest = /^ *not ok \d+ - (.*)$/m.exec(output)?.[1]
  const hasTimedOut = tests.hasTimedOut && failedTest === undefined
  const failure = status === 0 ? null : (failedTest ?? (hasTimedOut ? 'the tests time out' : 'the tests crash'))
  return { failure, hasTimedOut, testMs: tests.elapsedMs() }
}

async function run(program, clean, detectors, options) {
  const script = join(root, 'test', 'system', 'sabotage', 'worker.mjs')
  const worker = new SimulationProcess(['--disable-proto=throw', script, program, clean, JSON.stringify(detectors)], options)
  let last = null
  let tried = 0
  let done = null
  worker.child.on('message', (message) => {
    if (message.type === 'done') done = message
    else {
      last = message
      tried += 1
    }
  })
  const status = await worker.ended
  const wallMs = worker.elapsedMs()
  if (done !== null) return { ...done, wallMs }
  const { hasTimedOut, errorOutput } = worker
  const crash = errorOutput.split('\n').find((it) => it.includes('Error')) ?? `${status}: ${errorOutput}`
  return { died: hasTimedOut ? `a seed takes longer than ${options.limitMs / 1000} s` : crash, hasTimedOut, last, tried, wallMs }
}

function verdict({ found, wallMs, alsoClean }) {
  if (found === null) return { outcome: 'survived', found, why: 'all its seeds pass', wallMs }
  if (alsoClean !== null)
    return { outcome: 'inconclusive', found, why: `${found.simulation}, seed ${found.seed}: ${alsoClean.line}`, wallMs }
  const isBroken = found.rule === 'ReferenceError' || found.rule === 'SyntaxError' || found.line.endsWith(' is not defined')
  if (isBroken) return { outcome: 'broken', found, why: found.line, wallMs }
  return { outcome: 'killed', found, why: '', wallMs }
}
