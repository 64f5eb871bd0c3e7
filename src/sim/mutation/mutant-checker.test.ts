import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MutantChecker } from './mutant-checker.ts'
import type { Baseline, RunResult, TestRun } from './test-process.ts'

const baseline: Baseline = {
  hitsAtLoad: { constant: 1 },
  tests: [
    { cpuMs: 30, hits: { a: 1, b: 1 } },
    { cpuMs: 20, hits: { a: 1, b: 1 } },
    { cpuMs: 10, hits: { other: 1 } },
  ],
}

const passed: RunResult = { outcome: 'passed', hits: 1 }
const failed: RunResult = { outcome: 'failed', tests: [0], reason: 'Test 0 failed.' }

/** `respond` also learns whether the process has been replaced. */
function checkerWith(respond: (run: TestRun, isNewProcess: boolean) => RunResult) {
  const runs: string[] = []
  let isNewProcess = false
  const testProcess = {
    run: (run: TestRun) => {
      runs.push(`${run.mutantId ?? 'unmutated'} ${run.modules} ${run.tests.join(',')}`)
      return Promise.resolve(respond(run, isNewProcess))
    },
    stop: () => {
      isNewProcess = true
    },
  }
  return { checker: new MutantChecker(testProcess, baseline), runs }
}

test('a survivor runs only the tests that cover it, the quickest first', async () => {
  const { checker, runs } = checkerWith(() => passed)
  assert.equal(await checker.check('a'), 'survived')
  assert.deepEqual(runs, ['a warm 1,0'])
})

test('an uncovered mutant runs no test', async () => {
  const { checker, runs } = checkerWith(() => failed)
  assert.equal(await checker.check('unreached'), 'uncovered')
  assert.deepEqual(runs, [])
})

test('a mutant that runs at load gets fresh modules and all tests', async () => {
  const { checker, runs } = checkerWith(() => passed)
  assert.equal(await checker.check('constant'), 'survived')
  assert.deepEqual(runs, ['constant fresh 2,1,0'])
})

test('a kill is confirmed with the failed test, which then moves forward', async () => {
  const { checker, runs } = checkerWith((run) => (run.mutantId === 'a' ? failed : passed))
  assert.equal(await checker.check('a'), 'killed')
  assert.equal(await checker.check('b'), 'survived')
  assert.deepEqual(runs, ['a warm 1,0', 'a fresh 0', 'unmutated fresh 0', 'b warm 0,1'])
})

test('state in the warm modules kills no mutant', async () => {
  const { checker } = checkerWith((run) => (run.modules === 'warm' ? failed : passed))
  assert.equal(await checker.check('a'), 'survived')
})

test('state in the process kills no mutant', async () => {
  const { checker } = checkerWith((_, isNewProcess) => (isNewProcess ? passed : failed))
  assert.equal(await checker.check('a'), 'survived')
})

test('a cached result saves no mutant', async () => {
  const { checker } = checkerWith((run) => {
    if (run.modules === 'warm') return { outcome: 'passed', hits: 0 }
    return run.mutantId === null ? passed : failed
  })
  assert.equal(await checker.check('a'), 'killed')
})

test('tests that fail without the mutant in a new process give no verdict', async () => {
  const { checker } = checkerWith(() => failed)
  await assert.rejects(checker.check('a'), /failed without a mutant\. Test 0 failed\./)
})
