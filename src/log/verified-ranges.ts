import type { Clock, File, PageCache } from '../base/ports.ts'
import type { Millis, Offset } from '../base/units.ts'
import { batchCrcIsValid, type BatchHeader, batchHeaderBytes } from '../protocol/records/batch-header.ts'
import type { Read } from './outcomes.ts'
import { headerOrProblem } from './segments/batch.ts'
import type { Segment } from './segments/segment.ts'

/** Below this size, a copy costs less than the system calls of a range. */
const rangeBytesMin = 32 * 1024
/** Every batch starts less than this far after a mark. */
const markIntervalBytes = 16 * 1024
/** Each reader that is far from the others needs its own run. */
const runsPerSegmentMax = 8
/** An evicted page voids the verification of about this many bytes. */
const scanStepBytes = 1024 * 1024
/** More frequent misses in a segment mean that the kernel is still evicting it, so a scan would be outdated at once. */
const scanIntervalMsMin: Millis = 1_000

/** The start of a batch, or the end of a run. */
interface Boundary {
  readonly position: number
  readonly offset: Offset
}

/** Adjacent verified batches without missing offsets. Its marks make the offset index, which may be cold, unnecessary. */
interface Run {
  readonly markPositions: number[]
  readonly markOffsets: Offset[]
  endPosition: number
  endOffset: Offset
  hasTransactions: boolean
  /** The end of the latest range, where a sequential reader continues. */
  lastEnd?: Boundary
}

interface SegmentRuns {
  generation: number
  runs: Run[]
}

/** The runs that were verified during half a window. They expire together. */
interface Period {
  readonly startedAt: Millis
  /** A lent range is verified for as long as its segment keeps the same entry, or a later entry covers the range. */
  readonly segments: WeakMap<Segment, SegmentRuns>
}

/** The facts that a log contributes. Its runs are void once its generation changes. */
interface OwningLog {
  readonly generation: number
  readonly epochs: { epochForOffset(offset: Offset): number }
}

export interface RangeBounds {
  readonly offset: Offset
  readonly maxBytes: number
  readonly untilOffset: Offset
}

/**
 * Remembers the batches that this process has written or verified within the last `windowMs`, and serves them as file ranges while they
 * stay in the page cache (decision 0145).
 */
export class VerifiedRanges {
  private readonly cache: PageCache
  private readonly clock: Clock
  private readonly windowMs: Millis
  private readonly headers = Buffer.allocUnsafeSlow(markIntervalBytes + batchHeaderBytes)
  private readonly scannedAt = new WeakMap<Segment, Millis>()
  /** The newest first. */
  private periods: readonly [Period, ...Period[]]

  constructor(cache: PageCache, clock: Clock, windowMs: Millis) {
    this.cache = cache
    this.clock = clock
    this.windowMs = windowMs
    this.periods = [{ startedAt: clock.mono(), segments: new WeakMap() }]
  }

  /** `batches` follow each other from `position` on. */
  add({ generation }: OwningLog, segment: Segment, position: number, batches: readonly BatchHeader[]): void {
    const { segments } = this.currentPeriod()
    let known = segments.get(segment)
    if (known === undefined) segments.set(segment, (known = { generation, runs: [] }))
    if (known.generation !== generation) known.runs = []
    known.generation = generation
    for (const batch of batches) {
      // The broker must inspect compacted batches before a consumer gets them.
      if (batch.recordCount > batch.lastOffsetDelta) addBatch(known.runs, position, batch)
      position += batch.sizeBytes
    }
  }

  /** Null if the batches must be read and verified instead. Never waits for the disk. Throws DiskError. */
  read(log: OwningLog, segment: Segment, bounds: RangeBounds): Read | null {
    if (bounds.maxBytes < rangeBytesMin || !this.cache.isReady()) return null
    for (const period of this.periods) {
      const known = period.segments.get(segment)
      if (known?.generation !== log.generation || !this.isCurrent(period)) continue
      for (const run of known.runs) {
        if (bounds.offset < markOf(run, 0).offset || bounds.offset >= run.endOffset) continue
        const read = this.readRun(log, segment, period, run, bounds)
        if (read === 'evicted') return this.forgetEvicted(segment)
        if (read === 'changed') return this.forget(segment)
        if (read !== null) return read
      }
    }
    return null
  }

  private readRun(log: OwningLog, segment: Segment, period: Period, run: Run, bounds: RangeBounds): Read | 'evicted' | 'changed' | null {
    const { offset, maxBytes, untilOffset } = bounds
    const isNotAfterStart = (it: Boundary): boolean => it.offset <= offset
    const from = lastMark(run, isNotAfterStart).position
    // A short remainder of a run must not shorten the response.
    const isCutShort = run.endPosition < segment.size && run.endOffset < untilOffset
    if (run.endPosition - from < (isCutShort ? maxBytes / 2 : rangeBytesMin)) return null
    const file = segment.file()
    if (!this.cache.holds(file, from, Math.min(run.endPosition - from, maxBytes + 2 * this.headers.length))) return 'evicted'
    if (this.cache.takeForeignWrite(file)) return 'changed'
    const start = run.lastEnd?.offset === offset ? run.lastEnd : this.lastBoundary(file, run, isNotAfterStart)
    const end = start && this.lastBoundary(file, run, (it) => it.position - start.position <= maxBytes && it.offset <= untilOffset)
    if (start === null || end === null) return 'changed'
    const sizeBytes = end.position - start.position
    if (sizeBytes < rangeBytesMin) return null
    run.lastEnd = end
    const known = period.segments.get(segment)
    const { generation } = log
    const isCoveredBy = (it: SegmentRuns | undefined): boolean =>
      it === known || (it?.generation === generation && it.runs.some((other) => covers(other, start, end)))
    const range = this.cache.lend(file, start.position, sizeBytes, {
      isCurrent: () => this.isCurrent(period) && isCoveredBy(period.segments.get(segment)),
      repeat: (bytes) => {
        this.forget(segment)
        return areIntact(log, bytes, start.offset)
      },
    })
    const mayBeTransactional = run.hasTransactions
    return range && { kind: 'read', records: [], range, mayBeTransactional, sizeBytes, startOffset: start.offset, endOffset: end.offset }
  }

  /** Null if the file no longer has the verified headers. */
  private lastBoundary(file: File, run: Run, accepts: (boundary: Boundary) => boolean): Boundary | null {
    const end = { position: run.endPosition, offset: run.endOffset }
    if (accepts(end)) return end
    const mark = lastMark(run, accepts)
    const bytes = this.headers.subarray(0, run.endPosition - mark.position)
    if (file.read(mark.position, bytes) < bytes.length) return null
    let boundary = mark
    while (boundary.position < run.endPosition) {
      const at = boundary.position - mark.position
      const header = at + batchHeaderBytes <= bytes.length ? headerOrProblem(bytes, at) : 'beyond the next mark'
      if (typeof header === 'string' || header.baseOffset !== boundary.offset) return null
      const next = { position: boundary.position + header.sizeBytes, offset: header.lastOffset + 1 }
      if (!accepts(next)) break
      boundary = next
    }
    return boundary.position <= run.endPosition ? boundary : null
  }

  /**
   * The read that follows a miss makes the kernel read ahead, which can bring back any evicted page of the segment unverified. So this
   * finds all evicted pages first. Reading ahead never replaces a cached page.
   */
  private forgetEvicted(segment: Segment): null {
    const now = this.clock.mono()
    if (now - (this.scannedAt.get(segment) ?? -Infinity) < scanIntervalMsMin) return this.forget(segment)
    this.scannedAt.set(segment, now)
    const file = segment.file()
    const isCached = (from: number, to: number): boolean => this.cache.holds(file, from, to - from)
    for (const { segments } of this.periods) {
      const known = segments.get(segment)
      if (known === undefined) continue
      const parts = known.runs.flatMap((run) => cachedParts(run, isCached)).sort((a, b) => sizeOf(a) - sizeOf(b))
      segments.set(segment, { generation: known.generation, runs: parts.slice(-runsPerSegmentMax) })
    }
    return null
  }

  /** For corruption, and if the kernel may have read unknown pages of the segment from the disk again. */
  forget(segment: Segment): null {
    for (const { segments } of this.periods) segments.delete(segment)
    return null
  }

  private isCurrent({ startedAt }: Period): boolean {
    return this.clock.mono() - startedAt < this.windowMs
  }

  private currentPeriod(): Period {
    const [newest] = this.periods
    const now = this.clock.mono()
    if (now - newest.startedAt >= this.windowMs / 2) this.periods = [{ startedAt: now, segments: new WeakMap() }, newest]
    return this.periods[0]
  }
}

function addBatch(runs: Run[], position: number, { baseOffset, lastOffset, sizeBytes, isTransactional }: BatchHeader): void {
  let run = runs.find((it) => it.endPosition === position && it.endOffset === baseOffset)
  if (run === undefined) {
    if (runs.some((it) => markOf(it, 0).position <= position && position < it.endPosition)) return
    run = { markPositions: [], markOffsets: [], endPosition: position, endOffset: baseOffset, hasTransactions: false }
    if (runs.push(run) > runsPerSegmentMax) runs.shift()
  }
  if (position - (run.markPositions.at(-1) ?? -Infinity) >= markIntervalBytes) {
    run.markPositions.push(position)
    run.markOffsets.push(baseOffset)
  }
  run.endPosition = position + sizeBytes
  run.endOffset = lastOffset + 1
  run.hasTransactions ||= isTransactional
}

/** Splits a run at its marks, and omits the steps that are not cached completely. */
function cachedParts(run: Run, isCached: (from: number, to: number) => boolean): Run[] {
  const parts: Run[] = []
  const keep = (first: number, end: number): void => {
    if (first === end) return
    const { position: endPosition, offset: endOffset } = markOf(run, end)
    const [markPositions, markOffsets] = [run.markPositions.slice(first, end), run.markOffsets.slice(first, end)]
    parts.push({ markPositions, markOffsets, endPosition, endOffset, hasTransactions: run.hasTransactions })
  }
  const marks = run.markPositions.length
  let first = 0
  for (let at = 0; at < marks;) {
    const from = markOf(run, at).position
    const next = lastMarkIndex(run, (it) => it.position < from + scanStepBytes) + 1
    if (!isCached(from, markOf(run, next).position)) {
      keep(first, at)
      first = next
    }
    at = next
  }
  keep(first, marks)
  return parts
}

function sizeOf(run: Run): number {
  return run.endPosition - markOf(run, 0).position
}

function covers(run: Run, start: Boundary, end: Boundary): boolean {
  return markOf(run, 0).position <= start.position && end.position <= run.endPosition
}

function markOf(run: Run, index: number): Boundary {
  return { position: run.markPositions[index] ?? run.endPosition, offset: run.markOffsets[index] ?? run.endOffset }
}

function lastMark(run: Run, accepts: (boundary: Boundary) => boolean): Boundary {
  return markOf(run, lastMarkIndex(run, accepts))
}

/** `accepts` must hold for the first mark, and for no mark after one that it rejects. */
function lastMarkIndex(run: Run, accepts: (boundary: Boundary) => boolean): number {
  let low = 0
  for (let high = run.markPositions.length - 1; low < high;) {
    const middle = (low + high + 1) >>> 1
    if (accepts(markOf(run, middle))) low = middle
    else high = middle - 1
  }
  return low
}

function areIntact({ epochs }: OwningLog, bytes: Buffer, startOffset: Offset): boolean {
  let at = 0
  for (let offset = startOffset; at + batchHeaderBytes <= bytes.length;) {
    const header = headerOrProblem(bytes, at)
    if (typeof header === 'string' || header.baseOffset !== offset || at + header.sizeBytes > bytes.length) return false
    const epoch = epochs.epochForOffset(offset)
    if ((epoch >= 0 && epoch !== header.leaderEpoch) || !batchCrcIsValid(bytes, at, header.sizeBytes)) return false
    at += header.sizeBytes
    offset = header.lastOffset + 1
  }
  return at === bytes.length
}
