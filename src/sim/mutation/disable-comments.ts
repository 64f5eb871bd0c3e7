const disableComment = /\/[/*]\s*Stryker disable\b/
const withReason = /\/\/ Stryker disable next-line [a-zA-Z, ]+:\s*\S/

/**
 * The numbers of the lines that disable mutants without a reason, or for more than the next line. The instrumenter accepts both, but the
 * first cannot be reviewed, and the second also hides code that is added later.
 */
export function invalidDisableComments(source: string): number[] {
  return source.split('\n').flatMap((line, index) => (disableComment.test(line) && !withReason.test(line) ? [index + 1] : []))
}
