// The part of the long run that a release of the checkout's HEAD still needs.
import { compile } from '../compile.mjs'
import { root } from '../paths.mjs'

/** Both are lines of text. The working tree must have no changes. @returns {Promise<{ missing: string[], failures: string[] }>} */
export async function longRunGaps() {
  compile()
  const { checksOf } = await import('./checks.mjs')
  const { coverageOf, openFailuresOf } = await import('../../../dist/sim/long-run/coverage.js')
  const { readHistory } = await import('../../../dist/sim/long-run/git-history.js')
  const { describeFailure, describeMissing } = await import('../../../dist/sim/long-run/report.js')
  const { readResults, resultsDirectory } = await import('../../../dist/sim/long-run/results.js')
  const results = readResults(resultsDirectory(process.env))
  const history = readHistory(root, 'HEAD', results)
  return {
    missing: describeMissing(coverageOf(checksOf(), results, history)),
    failures: openFailuresOf(results, history).flatMap(describeFailure),
  }
}
