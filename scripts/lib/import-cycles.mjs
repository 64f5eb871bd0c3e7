/**
 * The groups of files that import each other, directly or indirectly (Tarjan's strongly connected components).
 * @param {ReadonlyMap<string, readonly string[]>} importsByFile
 * @returns {string[][]}
 */
export function importCycles(importsByFile) {
  const cycles = []
  const stack = []
  /** The stack position of each visited file; Infinity once its group is complete. */
  const positions = new Map()

  /** Returns the lowest stack position that the file reaches. */
  function visit(file) {
    if (positions.has(file)) return positions.get(file)
    const position = stack.push(file) - 1
    positions.set(file, position)
    const lowest = Math.min(position, ...(importsByFile.get(file) ?? []).map(visit))
    if (lowest < position) return lowest
    const group = stack.splice(position)
    for (const member of group) positions.set(member, Infinity)
    if (group.length > 1) cycles.push(group)
    return Infinity
  }

  for (const file of importsByFile.keys()) visit(file)
  return cycles
}
