// Checks the mutants of one file, and prints its survivors and totals.
import { readFileSync } from 'node:fs'
import { bundleTests } from './bundle-tests.mjs'
import { instrument } from './instrument.mjs'
import { describeSurvivor, describeTotals, MutantChecker, touchesLines } from './logic.mjs'
import { TestProcess } from './test-process.mjs'

const progressIntervalMs = 10_000

/**
 * Returns the number of survivors.
 * @param {{ path: string, tests: string[], lines: { first: number, last: number }[] }} target
 */
export async function mutateFile({ path, tests, lines }) {
  const startedMs = performance.now()
  const source = readFileSync(path, 'utf8')
  const { instrumented, mutants } = await instrument(path, source)
  const selected = mutants.filter((mutant) => touchesLines(mutant, lines))
  const enabled = selected.filter((mutant) => mutant.status !== 'Ignored')

  const verdicts = []
  const printProgress = () => process.stderr.write(`${path}: ${verdicts.length} of ${enabled.length} mutants checked\n`)
  const testProcess = new TestProcess(await bundleTests(tests, path, instrumented))
  const progress = setInterval(printProgress, progressIntervalMs)
  try {
    const checker = new MutantChecker(testProcess, await testProcess.measureBaseline())
    for (const mutant of enabled) {
      const verdict = await checker.check(mutant.id)
      verdicts.push(verdict)
      if (verdict !== 'killed') process.stdout.write(`${describeSurvivor(path, source, mutant, verdict)}\n\n`)
    }
  } finally {
    clearInterval(progress)
    testProcess.stop()
  }

  const seconds = ((performance.now() - startedMs) / 1000).toFixed(1)
  process.stdout.write(`${path}: ${describeTotals(verdicts, selected.length - enabled.length)}, in ${seconds} s\n`)
  return verdicts.filter((verdict) => verdict !== 'killed').length
}
