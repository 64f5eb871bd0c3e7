import { counted } from '../../admin/counted.ts'
import type { Mutant } from './mutant.ts'
import type { Verdict } from './mutant-checker.ts'

/** The mutant's location and mutator, and the lines that it changes as a diff. */
export function describeSurvivor(path: string, source: string, mutant: Mutant, verdict: Verdict): string {
  const { start, end } = mutant.location
  const original = source.split(/\r?\n/).slice(start.line, end.line + 1)
  const before = (original[0] ?? '').slice(0, start.column)
  const after = (original.at(-1) ?? '').slice(end.column)
  const mutated = `${before}${replacementText(source, mutant)}${after}`.split('\n')
  const outcome = verdict === 'uncovered' ? 'survived, because no test runs this code' : 'survived'
  return [
    `${path}:${start.line + 1}:${start.column + 1} ${mutant.mutatorName} ${outcome}`,
    ...original.map((line) => `-${line}`),
    ...mutated.map((line) => `+${line}`),
  ].join('\n')
}

/** The mutant `a || b` of `a && b && c` runs as `(a || b) && c`, so its text needs the parentheses too. */
function replacementText(source: string, { mutatorName, location, replacement }: Mutant): string {
  const rest = source.split('\n').slice(location.end.line).join('\n').slice(location.end.column)
  const needsParentheses = mutatorName === 'LogicalOperator' && /^\s*(&&|\?\?)/.test(rest)
  return needsParentheses ? `(${replacement})` : replacement
}

export function describeTotals(verdicts: readonly Verdict[], disabled: number): string {
  const killed = verdicts.filter((it) => it === 'killed').length
  const uncovered = verdicts.filter((it) => it === 'uncovered').length
  const parts = [counted(verdicts.length, 'mutant'), `${killed} killed`, `${verdicts.length - killed} survived (${uncovered} uncovered)`]
  if (disabled > 0) parts.push(`${disabled} more disabled by comments`)
  return parts.join(', ')
}
