// The child process that runs the tests. It gets the bundle first, and then responds to one request at a time.
// src/sim/mutation/test-process.ts describes the requests and their results.
import { createRequire } from 'node:module'
import { setImmediate } from 'node:timers/promises'
import { compileFunction } from 'node:vm'
import { cpuMs, startCpuWatchdog } from './cpu-watchdog.mjs'
import { collectTests, runTest } from './declared-tests.mjs'

/** The instrumented code reads its switch from this global, and counts its hits there. */
const stryker = {
  activeMutant: null,
  hitCount: 0,
  hitLimit: Infinity,
  currentTestId: undefined,
  mutantCoverage: { static: {}, perTest: {} },
}
globalThis.__stryker__ = stryker

const limitCpu = startCpuWatchdog()
/** Evaluates the bundle again, and returns its tests. */
let loadTests
let warmTests

function compileBundle({ code, url }) {
  const evaluate = compileFunction(code, ['require'])
  const require = createRequire(url)
  loadTests = () => collectTests((nodeTest) => evaluate((name) => (name === 'node:test' ? nodeTest : require(name))))
}

const failure = (subject, tests, error) => ({ outcome: 'failed', tests, reason: `${subject} failed: ${error?.message ?? error}` })

/** Returns the test's failure, or null. */
async function failureOf(test, index) {
  try {
    await runTest(test)
    // An unhandled rejection ends the process only after the current event-loop iteration.
    await setImmediate()
    return null
  } catch (error) {
    return failure(`The test "${test.name}"`, [index], error)
  }
}

async function measureBaseline() {
  warmTests = loadTests()
  const tests = []
  for (const [index, test] of warmTests.entries()) {
    stryker.currentTestId = String(index)
    const startedMs = cpuMs()
    const failed = await failureOf(test, index)
    if (failed !== null) return failed
    tests.push({ cpuMs: cpuMs() - startedMs, hits: stryker.mutantCoverage.perTest[index] ?? {} })
  }
  return { outcome: 'passed', baseline: { hitsAtLoad: stryker.mutantCoverage.static, tests } }
}

async function runTests({ mutantId, tests, modules, hitsMax }) {
  stryker.activeMutant = null
  if (modules === 'warm') warmTests ??= loadTests()
  Object.assign(stryker, { activeMutant: mutantId, hitCount: 0, hitLimit: hitsMax })
  const declared = modules === 'warm' ? warmTests : loadTests()
  // A mutant that runs at load can shorten a table from which tests are declared.
  for (const index of tests.filter((it) => it < declared.length)) {
    const failed = await failureOf(declared[index], index)
    if (failed !== null) return failed
  }
  return { outcome: 'passed', hits: stryker.hitCount }
}

async function respond(request) {
  // Without the channel, a test that waits for a promise that never settles empties the event loop, and the process ends.
  process.channel.unref()
  limitCpu(request.cpuMsMax)
  const running = request.type === 'baseline' ? measureBaseline() : runTests(request)
  const result = await running.catch((error) => failure('Loading the tests', [], error))
  process.channel.ref()
  process.send(result)
}

process.on('message', (message) => (message.type === 'bundle' ? compileBundle(message) : void respond(message)))
process.on('disconnect', () => process.exit())
