import type { Millis, Offset, Uuid } from '../../base/units.ts'

/** Damage is confirmed by this many failed downloads, over at least `confirmationMs`, without a success in between. */
const failuresMin = 3
export const confirmationMs: Millis = 3_000
const partsMax = 100

/** The offsets that depend on one chunk, or on a segment's manifest and indexes. */
export interface SegmentPart {
  readonly id: Uuid
  readonly chunk: number | 'indexes'
  readonly startOffset: Offset
  readonly endOffset: Offset
}

export interface ReadFailure extends SegmentPart {
  readonly count: number
  readonly firstAt: Millis
  readonly lastAt: Millis
  readonly reason: string
}

/** The parts of one partition's segments that the store has returned as corrupt, missing or archived. */
export class ReadFailures {
  /** With the latest failure last. */
  private failures: readonly ReadFailure[] = []

  at(id: Uuid, offset: Offset): ReadFailure | undefined {
    return this.failures.findLast((it) => it.id === id && it.startOffset <= offset && offset < it.endOffset)
  }

  onFailure(part: SegmentPart, reason: string, now: Millis): void {
    const last = this.failures.find((it) => it.id === part.id && it.chunk === part.chunk)
    const failure = { ...part, reason, count: (last?.count ?? 0) + 1, firstAt: last?.firstAt ?? now, lastAt: now }
    this.failures = [...this.failures.filter((it) => it !== last), failure].slice(-partsMax)
  }

  /** A download has returned `count` valid parts, beginning with this one. */
  onSuccess({ id, chunk: first }: SegmentPart, count: number): void {
    const isValid = ({ chunk }: ReadFailure): boolean =>
      first === 'indexes' || chunk === 'indexes' ? chunk === first : first <= chunk && chunk < first + count
    this.failures = this.failures.filter((it) => it.id !== id || !isValid(it))
  }
}

export function isConfirmed(failure: ReadFailure | undefined): failure is ReadFailure {
  return failure !== undefined && failure.count >= failuresMin && failure.lastAt - failure.firstAt >= confirmationMs
}
