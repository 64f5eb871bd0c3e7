// Counts duplicates and reordering in numbered records.

/**
 * `reordered` counts the records that first appear after a later record of their stream.
 * @param {Iterable<readonly [stream: string, sequence: number]>} records in the order of the log, or of their delivery
 */
export function countDisorder(records) {
  const seen = new Set()
  const highest = new Map()
  const counts = { duplicated: 0, reordered: 0 }
  for (const [stream, sequence] of records) {
    if (seen.has(`${stream} ${sequence}`)) counts.duplicated += 1
    else if (sequence < (highest.get(stream) ?? -1)) counts.reordered += 1
    else highest.set(stream, sequence)
    seen.add(`${stream} ${sequence}`)
  }
  return counts
}
