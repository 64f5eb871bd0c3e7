export interface DiffLine {
  readonly kind: 'same' | 'removed' | 'added'
  readonly text: string
}

/** 32 MB. The shorter side then has at most 4,000 lines, so a length fits 16 bits. */
const cellsMax = 16_000_000

/** Appending a JSON member adds a comma to the line before it, and nesting changes the indentation. Neither counts. */
const keyOf = (line: string): string => line.trim().replace(/,$/, '')

/** By the longest common subsequence. Beyond `cellsMax`, all lines from the first change to the last count as replaced. */
export function diffLines(before: readonly string[], after: readonly string[]): DiffLine[] {
  const [a, b] = [before.map(keyOf), after.map(keyOf)]
  let [start, aEnd, bEnd] = [0, a.length, b.length]
  while (start < Math.min(aEnd, bEnd) && a[start] === b[start]) start += 1
  while (start < Math.min(aEnd, bEnd) && a[aEnd - 1] === b[bEnd - 1]) [aEnd, bEnd] = [aEnd - 1, bEnd - 1]
  const width = bEnd - start + 1
  const cells = (aEnd - start + 1) * width
  const lengths = new Uint16Array(cells > cellsMax ? 0 : cells)
  const cell = (i: number, j: number): number => (i - start) * width + j - start
  const common = (i: number, j: number): number => lengths[cell(i, j)] ?? 0
  for (let i = aEnd - 1; i >= start && lengths.length > 0; i -= 1) {
    for (let j = bEnd - 1; j >= start; j -= 1)
      lengths[cell(i, j)] = a[i] === b[j] ? common(i + 1, j + 1) + 1 : Math.max(common(i + 1, j), common(i, j + 1))
  }
  const same = (text = ''): DiffLine => ({ kind: 'same', text })
  const lines = after.slice(0, start).map(same)
  for (let [i, j] = [start, start]; i < aEnd || j < bEnd;) {
    if (i < aEnd && j < bEnd && a[i] === b[j]) {
      lines.push(same(after[j++]))
      i += 1
    } else if (i < aEnd && (j === bEnd || common(i + 1, j) >= common(i, j + 1))) lines.push({ kind: 'removed', text: before[i++] ?? '' })
    else lines.push({ kind: 'added', text: after[j++] ?? '' })
  }
  return [...lines, ...after.slice(bEnd).map(same)]
}
