import { printable } from '../../base/log-text.ts'

export { counted } from '../../admin/counted.ts'

/** Shows control and invisible characters as `\uXXXX`. Every string from the cluster passes it before it reaches a terminal. */
export const escapeText: (text: string) => string = printable

/** Null and an empty list show as `-`. */
export type Cell = string | number | boolean | null | readonly (string | number)[]

/** With their milliseconds, the largest first. */
export const timeUnits = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['m', 60_000],
  ['s', 1_000],
] as const

/** A longer cell does not widen its column. */
const columnWidthMax = 60

/** Aligned and escaped lines. Pass no header for a list of names and values. */
export function table(header: readonly string[], rows: readonly (readonly Cell[])[]): string[] {
  const lines = [...(header.length === 0 ? [] : [header]), ...rows.map((row) => row.map(cellText))]
  const widths: number[] = []
  for (const line of lines) {
    for (const [at, text] of line.entries()) widths[at] = Math.max(widths[at] ?? 0, Math.min(columnWidthMax, text.length))
  }
  return lines.map((line) =>
    line
      .map((text, at) => text.padEnd(widths[at] ?? 0))
      .join('  ')
      .trimEnd(),
  )
}

function cellText(cell: Cell): string {
  if (cell === null) return '-'
  return escapeText(typeof cell === 'object' ? cell.join(',') || '-' : String(cell))
}

export { formatBytes } from '../../base/format-bytes.ts'
