// Checks, results and histories for the tests of this directory.
import type { Check, History } from './coverage.ts'
import type { Result } from './results.ts'

export const minuteMs = 60_000

export const workload = (name: string, minutes = 10): Check => ({ kind: 'seeds', name, fingerprint: '', minimumMs: minutes * minuteMs })
export const mutant = (name: string): Check => ({ kind: 'mutant', name, fingerprint: 'first', estimateMs: 1_000 })
export const file = (name: string, estimateMs = 1_000): Check => ({ kind: 'file', name, fingerprint: 'first', estimateMs })

export function resultOf({ name, fingerprint }: Check, fields: Partial<Result> = {}): Result {
  return { id: '0123abcd', check: name, fingerprint, commit: 'c0ffee00c0ffee', tree: '0', atMs: 1, outcome: 'passed', ms: 1_000, ...fields }
}

/** The name of a tree is its number of changed lines. */
export const historyWith = (...fixedIds: string[]): History => ({ changedLinesSince: Number, isFixed: (id) => fixedIds.includes(id) })
