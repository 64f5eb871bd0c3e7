import { examine } from '../history/checker.ts'
import { Violation } from '../violation.ts'

/** Fails a run for the first anomaly in its clients' history. @throws Violation */
export function checkHistory(...args: Parameters<typeof examine>): void {
  const verdict = examine(...args)
  const [first] = verdict.errors
  if (first === undefined) return
  const counts = [...verdict.errorCounts].map(([kind, count]) => `${count} ${kind}`).join(', ')
  throw new Violation(first.kind, `${counts}; first anomaly: ${JSON.stringify(first, null, 1).slice(0, 3_000)}`)
}
