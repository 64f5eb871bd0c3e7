import type { Mutant } from './mutant.ts'

/** Lines count from 1, as in git. Both ends are inclusive. */
export interface LineRange {
  readonly first: number
  readonly last: number
}

/** The lines of the new file that the output of `git diff --unified=0` changes. A deletion changes the lines on both sides of it. */
export function changedLines(diff: string): LineRange[] {
  return [...diff.matchAll(/^@@ -\S+ \+(\d+)(?:,(\d+))? @@/gm)].map(([, start, length = '1']) => {
    const first = Number(start)
    const isDeletion = length === '0'
    return { first, last: isDeletion ? first + 1 : first + Number(length) - 1 }
  })
}

/** One shared line is enough, so a change to a part of a long condition selects the mutants of the whole condition. */
export function touchesLines({ location }: Mutant, ranges: readonly LineRange[]): boolean {
  return ranges.some(({ first, last }) => location.start.line + 1 <= last && location.end.line + 1 >= first)
}
