import type { Offset } from './units.ts'

export interface OffsetRange {
  readonly firstOffset: Offset
  readonly lastOffset: Offset
}

export function offsetCount(ranges: readonly OffsetRange[]): number {
  return ranges.reduce((sum, it) => sum + it.lastOffset - it.firstOffset + 1, 0)
}

/** The parts of the ranges from `start` to before `end`. */
export function clipped(ranges: readonly OffsetRange[], start: Offset, end: Offset): OffsetRange[] {
  return ranges
    .map((it) => ({ firstOffset: Math.max(it.firstOffset, start), lastOffset: Math.min(it.lastOffset, end - 1) }))
    .filter((it) => it.firstOffset <= it.lastOffset)
}

/** The offsets from `start` to before `end` that are in none of the ranges, ascending. The ranges can overlap, and have any order. */
export function complement(ranges: readonly OffsetRange[], start: Offset, end: Offset): OffsetRange[] {
  const gaps: OffsetRange[] = []
  let firstOffset = start
  for (const range of clipped(ranges, start, end).sort((a, b) => a.firstOffset - b.firstOffset)) {
    if (range.firstOffset > firstOffset) gaps.push({ firstOffset, lastOffset: range.firstOffset - 1 })
    firstOffset = Math.max(firstOffset, range.lastOffset + 1)
  }
  return firstOffset < end ? [...gaps, { firstOffset, lastOffset: end - 1 }] : gaps
}
