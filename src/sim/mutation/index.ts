// The logic of scripts/mutate.mjs.
export { changedLines, touchesLines } from './changed-lines.ts'
export { invalidDisableComments } from './disable-comments.ts'
export { MutantChecker } from './mutant-checker.ts'
export { describeSurvivor, describeTotals } from './report.ts'
