// The limit on the paths through one function, as the linter's `complexity` rule counts them.

export const pathsMax = 20

/**
 * @typedef {{ file: string, line: number, name: string, paths: number }} ComplexFunction
 * @typedef {Record<string, Record<string, number[]>>} Allowances the paths of the functions above the limit, by file and name, highest first
 */

/** @param {{ message: string, filename: string, labels: { span: { line: number } }[] }} diagnostic @returns {ComplexFunction} */
export function complexFunctionOf({ message, filename, labels }) {
  const paths = /has a complexity of (\d+)/.exec(message)?.[1]
  if (paths === undefined) throw new Error(`${filename}: ${message}`)
  const name = /`(.+)`/.exec(message)?.[1] ?? '(anonymous)'
  return { file: filename.replaceAll('\\', '/'), line: labels[0].span.line, name, paths: Number(paths) }
}

/**
 * Returns the functions that exceed their allowance, and the allowances that the others still need. Functions of one name in one file are
 * matched in the order of their paths.
 * @param {ComplexFunction[]} functions @param {Allowances} allowances
 */
export function checkAllowances(functions, allowances) {
  const refused = []
  /** @type {Allowances} */
  const needed = {}
  for (const it of functions.toSorted((a, b) => b.paths - a.paths)) {
    const matched = needed[it.file]?.[it.name] ?? []
    const allowed = allowances[it.file]?.[it.name]?.[matched.length]
    if (allowed === undefined || it.paths > allowed) refused.push({ ...it, allowed: allowed ?? pathsMax })
    if (allowed === undefined) continue
    needed[it.file] = { ...needed[it.file], [it.name]: [...matched, Math.min(it.paths, allowed)] }
  }
  return { refused, needed }
}

/** The numbers of the lines that switch the rule off for more than one function, or without a reason. @param {string} text */
export function unexplainedExemptions(text) {
  const isExemption = (line) => /\/[/*]\s*(?:ox|es)lint-disable\S*\s.*\bcomplexity\b/.test(line)
  const isExplained = (line) => /lint-disable-next-line complexity -- \S/.test(line)
  return text.split('\n').flatMap((line, index) => (isExemption(line) && !isExplained(line) ? [index + 1] : []))
}
