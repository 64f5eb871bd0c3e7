// Runs a mutant's detectors in child processes until one kills the mutant or all seeds are used.
import { execFile, fork } from 'node:child_process'
import { join } from 'node:path'
import { bundle, bundleTest, root } from './bundle.mjs'

/** A seed that takes longer counts as a hang, which also kills the mutant. */
const seedMsMax = 120_000
const testMsMax = 180_000

/**
 * @typedef {{ outcome: 'killed' | 'survived' | 'stale' | 'broken' | 'inconclusive', found: object | null, why: string, wallMs: number }}
 * Result
 * `broken`: the mutant does not run at all. `inconclusive`: the unmodified product fails too.
 */

/** @returns {Promise<Result>} */
export async function runMutant(mutant, clean) {
  let program = ''
  try {
    program = await bundle(mutant)
  } catch (error) {
    const isStale = String(error).includes('stale mutant')
    return { outcome: isStale ? 'stale' : 'broken', found: null, why: String(error).split('\n')[0], wallMs: 0 }
  }
  const simulations = mutant.detectors.filter(({ test }) => test === undefined)
  const result = simulations.length === 0 ? survivedSoFar : verdict(await run(program, clean, simulations))
  return result.outcome === 'survived' ? byTests(mutant, result) : result
}

const survivedSoFar = { outcome: 'survived', found: null, why: 'its tests pass', wallMs: 0 }

/** Runs the mutant's test files, after no simulation has killed it. */
async function byTests(mutant, result) {
  let { wallMs } = result
  for (const { test } of mutant.detectors) {
    if (test === undefined) continue
    const started = performance.now()
    const failure = await failureOf(await bundleTest(mutant, test))
    wallMs += performance.now() - started
    if (failure === null) continue
    const alsoClean = await failureOf(await bundleTest(null, test))
    const found = { simulation: test.replace(/\.test\.ts$/, ''), seed: 0, tried: 0, rule: failure, line: failure }
    if (alsoClean !== null) return { outcome: 'inconclusive', found, why: `${test}: ${alsoClean}`, wallMs }
    return { outcome: 'killed', found, why: '', wallMs }
  }
  return { ...result, wallMs }
}

/** The name of the first test that fails, or null. */
function failureOf(program) {
  return new Promise((resolve) => {
    const options = { cwd: root, timeout: testMsMax, maxBuffer: 64 * 1024 * 1024, killSignal: 'SIGKILL' }
    execFile(process.execPath, ['--test-reporter=tap', program], options, (error, stdout) => {
      if (error === null) return resolve(null)
      resolve(/^ *not ok \d+ - (.*)$/m.exec(stdout)?.[1] ?? 'the tests time out or crash')
    })
  })
}

function run(program, clean, detectors) {
  return new Promise((resolve) => {
    const started = performance.now()
    const child = fork(join(root, 'test', 'system', 'sabotage', 'worker.mjs'), [program, clean, JSON.stringify(detectors)], {
      cwd: root,
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
      execArgv: ['--disable-proto=throw'],
    })
    let last = null
    let tried = 0
    let done = null
    let output = ''
    let watch = setTimeout(() => child.kill('SIGKILL'), seedMsMax)
    child.stderr.setEncoding('utf8').on('data', (text) => (output = (output + text).slice(-4000)))
    child.on('message', (message) => {
      clearTimeout(watch)
      watch = setTimeout(() => child.kill('SIGKILL'), seedMsMax)
      if (message.type === 'done') done = message
      else {
        last = message
        tried += 1
      }
    })
    child.on('exit', (code, signal) => {
      clearTimeout(watch)
      const wallMs = performance.now() - started
      if (done !== null) resolve(done)
      else
        resolve({
          died: signal === 'SIGKILL' ? `a seed takes longer than ${seedMsMax / 1000} s` : `${signal ?? code}: ${output}`,
          last,
          tried,
          wallMs,
        })
    })
  })
}

function verdict({ died, last, tried, found, wallMs, alsoClean }) {
  if (died !== undefined) {
    const line = died.split('\n').find((it) => /Error|longer/.test(it)) ?? died
    if (last === null) return { outcome: 'broken', found: null, why: line, wallMs }
    return { outcome: 'killed', found: { ...last, tried, rule: 'crash or hang', line }, why: '', wallMs }
  }
  if (found === null) return { outcome: 'survived', found, why: 'all its seeds pass', wallMs }
  if (alsoClean !== null)
    return { outcome: 'inconclusive', found, why: `${found.simulation}, seed ${found.seed}: ${alsoClean.line}`, wallMs }
  const isBroken = found.rule === 'ReferenceError' || found.rule === 'SyntaxError' || found.line.endsWith(' is not defined')
  if (isBroken) return { outcome: 'broken', found, why: found.line, wallMs }
  return { outcome: 'killed', found, why: '', wallMs }
}
