// A dead letter is handled once it is retried or discarded. The offset of a retry group is that of the first letter that is still dead, and
// the offset's metadata ends with the handled ranges above it. `; handled 17,2+3` is offset 17, then two other offsets, and then 20 to 23.
import { clipped, type OffsetRange } from '../../base/offset-ranges.ts'
import type { Offset } from '../../base/units.ts'
import { parseCompanionGroup } from './layout.ts'

interface Commit {
  readonly group: string
  readonly metadata: string
}

/** Also written without ranges, to show that the writer knows about them. */
const mark = '; handled '

/** Replaces the ranges of the metadata. They must be ascending and disjoint. */
export function withHandled(metadata: string, ranges: readonly OffsetRange[]): string {
  const entries = ranges.map(({ firstOffset, lastOffset }, index) => {
    const gap = firstOffset - (ranges[index - 1]?.lastOffset ?? -1) - 1
    return lastOffset === firstOffset ? gap : `${gap}+${lastOffset - firstOffset}`
  })
  return [metadata.split(mark)[0], entries.join() || 'none'].join(mark)
}

/** Empty for text in another format, which therefore hides no dead letter. */
export function handledIn(metadata: string): OffsetRange[] {
  const ranges: OffsetRange[] = []
  for (const entry of metadata.split(mark)[1]?.split(',') ?? []) {
    const [, gap, further = 0] = /^(\d+)(?:\+(\d+))?$/.exec(entry) ?? []
    const firstOffset = (ranges.at(-1)?.lastOffset ?? -1) + 1 + Number(gap)
    const lastOffset = firstOffset + Number(further)
    if (!Number.isSafeInteger(lastOffset)) return []
    ranges.push({ firstOffset, lastOffset })
  }
  return ranges
}

export function hasHandled({ group, metadata }: Commit): boolean {
  return parseCompanionGroup(group)?.role === 'retry' && handledIn(metadata).length > 0
}

/** Whether the writer of `next` cannot have read the stored ranges. */
export function ignoresHandled(stored: Commit, next: string): boolean {
  return hasHandled(stored) && !next.includes(mark)
}

/** The metadata for a copy of the log that ends at `endOffset`. New dead letters get the later offsets there. */
export function metadataWithin(commit: Commit, endOffset: Offset): string {
  const { metadata } = commit
  return hasHandled(commit) ? withHandled(metadata, clipped(handledIn(metadata), 0, endOffset)) : metadata
}
