// Decides which results count for a commit.
// Promise: a pass counts only for nearly the same code, and a failure counts until a commit says that it fixes it. No pass hides a failure.
import type { Millis } from '../../base/units.ts'
import type { Result } from './results.ts'

export type Kind = 'seeds' | 'mutant' | 'file'

/** The seeds of one workload, one mutant, or one test file of the full tier. */
export type Check = {
  readonly name: string
  /** A hash of the files and definitions that belong to this check alone. */
  readonly fingerprint: string
} & ({ readonly kind: 'seeds'; readonly minimumMs: Millis } | { readonly kind: 'mutant' | 'file'; readonly estimateMs: Millis })

/** The relation of the covered commit to earlier results. */
export interface History {
  /** The lines of code in which a tree differs from the commit. Infinity if that is unknown. */
  changedLinesSince(tree: string): number
  isFixed(failureId: string): boolean
}

/** Lets a few fixes and the new version number follow a run of six hours, but no feature. */
export const changedLinesMax = 300
/** A fix can have a bug of its own, so this part of each workload's minimum must run on the commit's own code. */
export const sameCodeFraction = 0.1

export interface CheckCoverage {
  readonly check: Check
  /** The part of its minimum that the check has had. From 1 on, it is covered. */
  readonly share: number
  readonly passes: readonly Result[]
  /** Those of `passes` that ran on other code. */
  readonly carriedPasses: readonly Result[]
  readonly openFailures: readonly Result[]
  /** The attempts on the same code and files that ran out of time. Others may have had a hang that is now fixed. */
  readonly stops: readonly Result[]
  /** All its results, whether or not they count, oldest first. */
  readonly results: readonly Result[]
}

export const sumOfMs = (results: readonly Result[]): Millis => results.reduce((sum, it) => sum + it.ms, 0)

/** Includes the failures of checks that no longer exist, because renaming a test fixes nothing. */
export function openFailuresOf(results: readonly Result[], history: History): Result[] {
  return results.filter((it) => it.outcome === 'failed' && !history.isFixed(it.id))
}

function shareOf(check: Check, passes: readonly Result[], carriedPasses: readonly Result[]): number {
  if (check.kind !== 'seeds') return passes.length > 0 ? 1 : 0
  const totalMs = sumOfMs(passes)
  const sameCodeMs = totalMs - sumOfMs(carriedPasses)
  return Math.min(totalMs, sameCodeMs / sameCodeFraction) / check.minimumMs
}

function coverageOfCheck(check: Check, results: readonly Result[], history: History): CheckCoverage {
  const onSameFiles = results.filter((it) => it.fingerprint === check.fingerprint)
  const passes = onSameFiles.filter((it) => it.outcome === 'passed' && history.changedLinesSince(it.tree) <= changedLinesMax)
  const stops = onSameFiles.filter((it) => it.outcome === 'stopped' && history.changedLinesSince(it.tree) === 0)
  const carriedPasses = passes.filter((it) => history.changedLinesSince(it.tree) > 0)
  const share = shareOf(check, passes, carriedPasses)
  return { check, share, passes, carriedPasses, openFailures: openFailuresOf(results, history), stops, results }
}

export function coverageOf(checks: readonly Check[], results: readonly Result[], history: History): CheckCoverage[] {
  const resultsByCheck = new Map<string, Result[]>(checks.map((check) => [check.name, []]))
  for (const result of results) resultsByCheck.get(result.check)?.push(result)
  return checks.map((check) => coverageOfCheck(check, resultsByCheck.get(check.name) ?? [], history))
}
