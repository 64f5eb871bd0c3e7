import { assert } from '../base/assert.ts'
import { type BorrowedBytes, viewBytes } from '../base/borrowed.ts'
import type { Clock } from '../base/ports.ts'
import { yieldToEventLoop } from '../base/time-slices.ts'
import type { Epoch, Offset } from '../base/units.ts'
import { batchHeaderBytes, type BatchHeader, batchHeaders } from '../protocol/records/batch-header.ts'
import { IncrementalCrcCheck } from '../protocol/records/incremental-crc.ts'
import { headerOrProblem } from './segments/batch.ts'
import type { OpenFiles } from './open-files.ts'
import type { LocalLog } from './local-log.ts'
import { CorruptLogError, type Read, type ReadOutcome } from './outcomes.ts'
import type { IndexRebuilder } from './scrubbing/index-rebuilder.ts'
import { lookupOffset } from './segments/lookup.ts'
import type { Segment } from './segments/segment.ts'
import { maySendInPlace, retainForSend } from './tail-memory.ts'
import type { CachedAppend, TailRange } from './tail.ts'
import type { RangeBounds } from './verified-ranges.ts'

/** Extra bytes to read, because the sparse index points to a position before the requested batch. */
const searchBytes = 8 * 1024
/** Bytes verified between two yields to the event loop: about two milliseconds of work. */
const sliceBytes = 4 * 1024 * 1024
const readHintsMax = 8

export interface ReadBounds {
  readonly offset: Offset
  readonly maxBytes: number
  readonly untilOffset: Offset
  readonly minOneMessage: boolean
  /** The result is passed to one connection and nowhere else (`Disk.bufferToSend`). */
  readonly isToSend: boolean
}

/** The position at which an earlier read ended. It saves a sequential reader the index lookup. */
interface ReadHint {
  readonly offset: Offset
  readonly segment: Segment
  readonly position: number
}

/** Serves the reads of one log, from the tail or from the segment files. It verifies everything that it reads from a file. */
export class LogReader {
  private readonly log: LocalLog
  private readonly indexRebuilder: IndexRebuilder
  /** Most recent first. They are valid while the log's generation equals `hintsGeneration`. */
  private hints: readonly ReadHint[] = []
  private hintsGeneration = 0
  private successor: LogReader | null = null

  constructor(log: LocalLog, indexRebuilder: IndexRebuilder) {
    this.log = log
    this.indexRebuilder = indexRebuilder
  }

  read(bounds: ReadBounds): ReadOutcome | Promise<ReadOutcome> {
    const { log } = this
    const { offset } = bounds
    if (this.successor !== null) return this.successor.read(bounds)
    log.checkOpen()
    const { logStartOffset, logEndOffset } = log
    if (offset < log.localLogStartOffset || offset > logEndOffset) return { kind: 'out-of-range', logStartOffset, logEndOffset }
    if (offset >= Math.min(logEndOffset, bounds.untilOffset)) return emptyRead(offset)
    if (bounds.isToSend) log.tail.onFetch()
    if (offset >= log.tail.startOffset) return readFromTail(log.options.shared.files, log.tail.take(offset, bounds.maxBytes), bounds)
    const corrupt = log.corruptRanges.atOrAfter(offset)?.error
    if (corrupt !== undefined && corrupt.validUntil <= offset) return Promise.reject(log.reportIfCorrupt(corrupt))
    return this.readFromFiles(bounds).catch((error: unknown) => {
      // The requested batch may be valid, and only a later one corrupt. There may be no other replica to serve it.
      if (!(error instanceof CorruptLogError) || !log.corruptRanges.has(error.path) || bounds.maxBytes <= 1) throw error
      return this.read({ ...bounds, maxBytes: 1 })
    })
  }

  readAsRange(bounds: RangeBounds): Read | null {
    const { log } = this
    const { verified } = log.options.shared
    const { offset, untilOffset } = bounds
    log.tail.onFetch()
    if (verified === undefined || this.successor !== null || offset < log.localLogStartOffset) return null
    if (offset >= Math.min(log.tail.startOffset, untilOffset)) return null
    log.checkOpen()
    const segment = log.segments[log.segmentIndexFor(offset)]
    return segment === undefined ? null : verified.read(log, segment, bounds)
  }

  /** Reads from the batch at `position`, even below the log start offset. The result is invalid if the log's generation changes. */
  async readSegment(segment: Segment, position: number, offset: Offset, maxBytes: number): Promise<Read> {
    const { log } = this
    const { generation } = log
    const source = { files: log.options.shared.files, segment, clock: log.ports.clock }
    const start = this.startAt(log.segmentIndexFor(segment.baseOffset), position, offset, null, null)
    const bounds = { offset, maxBytes, untilOffset: Infinity, minOneMessage: true, isToSend: false }
    const found = await readFromSegment(source, start, bounds).catch((error: unknown) => {
      throw log.generation === generation ? log.reportIfCorrupt(error) : error
    })
    assert(found !== 'unconfirmed', 'a read from a known position uses no index entry')
    return found.read
  }

  /** Call this after a future log has replaced the closed log. Later reads, and reads in progress, continue in `successor`. */
  redirectTo(successor: LogReader): void {
    this.successor = successor
  }

  private async readFromFiles(bounds: ReadBounds): Promise<ReadOutcome> {
    const { log } = this
    for (let i = log.segmentIndexFor(bounds.offset); ; i++) {
      const segment = log.segments[i]
      if (segment === undefined) return emptyRead(bounds.offset)
      const { generation } = log
      const found = await log.options.shared.files.readSlots
        .run(async () => (log.generation === generation ? this.readThroughIndex(segment, i, bounds) : null))
        .catch((error: unknown) => {
          if (log.generation === generation) throw log.reportIfCorrupt(error)
          return null
        })
      // The bytes may have been truncated or deleted during the read, so start over.
      if (found === null || log.generation !== generation) return this.read(bounds)
      if (found.exhausted) continue
      if (found.read.sizeBytes > 0) this.onVerified(segment, found)
      return found.read
    }
  }

  /** If the index leads to invalid bytes, the segment is read from its start to find out whether the index or the segment is corrupt. */
  private async readThroughIndex(segment: Segment, i: number, bounds: ReadBounds): Promise<SegmentRead> {
    const { log } = this
    const { generation } = log
    const source = { files: log.options.shared.files, segment, clock: log.ports.clock }
    const hint = this.validHints().find((it) => it.offset === bounds.offset && it.segment === segment)
    const next = log.corruptRanges.atOrAfter(bounds.offset)?.error
    const corrupt = next?.path === segment.logPath ? next : null
    const segmentStart = this.startAt(i, 0, segment.baseOffset, null, corrupt)
    const entry = lookupOffset(segment, bounds.offset)
    if (entry.isInvalid) this.dropCorruptIndex(segment)
    const isAtStart = hint === undefined && entry.position === 0
    const start =
      hint === undefined
        ? this.startAt(i, entry.position, segment.baseOffset, isAtStart ? null : entry.offset, corrupt)
        : this.startAt(i, hint.position, hint.offset, null, corrupt)
    let isIndexSuspect = false
    try {
      const found = await readFromSegment(source, start, bounds)
      if (found !== 'unconfirmed') return found
    } catch (error) {
      if (!(error instanceof CorruptLogError) || isAtStart || hint !== undefined || log.generation !== generation) throw error
      isIndexSuspect = true
    }
    const found = await readFromSegment(source, segmentStart, bounds)
    assert(found !== 'unconfirmed', 'a read from the start of a segment uses no index entry')
    if (isIndexSuspect && log.generation === generation) this.dropCorruptIndex(segment)
    return found
  }

  /** The read ends before `corrupt`, which is known corruption later in the segment. */
  private startAt(segmentIndex: number, position: number, from: Offset, entry: Offset | null, corrupt: CorruptLogError | null): ReadStart {
    const { log } = this
    const until = corrupt?.validUntil ?? log.segmentEnd(segmentIndex)
    const untilPosition = corrupt?.position ?? Infinity
    return {
      position,
      from,
      entry,
      until,
      untilPosition,
      isContiguous: log.isContiguous,
      epochOf: (offset) => log.epochs.epochForOffset(offset),
    }
  }

  /** Empties the offset index and starts its rebuild. Until that is done, lookups scan the segment from its start. */
  private dropCorruptIndex(segment: Segment): void {
    this.log.ports.log.write('warn', 'index-rotten', `Found a corrupt offset index (${segment.index.file.path}). Dropping its entries.`)
    segment.resetOffsetIndex()
    void this.indexRebuilder.rebuild(segment, () => Promise.resolve())
  }

  private onVerified(segment: Segment, { read, nextPosition }: SegmentRead): void {
    const { log } = this
    const headersOf = (bytes: Buffer) => Array.from(batchHeaders(bytes), (it) => it.header)
    this.addHint({ offset: read.endOffset, segment, position: nextPosition })
    log.options.shared.verified?.add(log, segment, nextPosition - read.sizeBytes, read.records.flatMap(headersOf))
  }

  private validHints(): readonly ReadHint[] {
    return this.hintsGeneration === this.log.generation ? this.hints : []
  }

  private addHint(hint: ReadHint): void {
    const others = this.validHints().filter((it) => it.offset !== hint.offset)
    this.hints = [hint, ...others.slice(0, readHintsMax - 1)]
    this.hintsGeneration = this.log.generation
  }
}

export function emptyRead(offset: Offset): Read {
  return { kind: 'read', records: [], sizeBytes: 0, startOffset: offset, endOffset: offset }
}

/** The whole batches in a buffer that a read may return: bytes [from, to). */
interface Selection {
  readonly from: number
  readonly to: number
  readonly baseOffset: Offset
  readonly endOffset: Offset
  /** The position of the batch that ended the selection. It may lie beyond the buffer. */
  readonly at: number
  /** The reason why the selection ended: a bound of the read, the end of the buffer, or an incomplete batch that needs `needs` bytes. */
  readonly ended: 'bound' | 'bytes' | 'within-batch'
  readonly needs: number
  /** The lowest valid base offset for the batch at `at`. */
  readonly next: Offset
}

/**
 * Selects the batches to return. `first` is the lowest valid base offset. Throws CorruptLogError, with a position relative to `bytes`, for
 * a malformed or out-of-order batch.
 */
function selectBatches(bytes: Buffer, bounds: ReadBounds, bytesMax: number, atLeastOne: boolean, first: Offset): Selection {
  let at = 0
  let next = first
  let from = 0
  let to = 0
  let baseOffset = bounds.offset
  let endOffset = bounds.offset
  while (at + batchHeaderBytes <= bytes.length) {
    const header = headerOrProblem(bytes, at)
    if (typeof header === 'string' && to - from >= bytesMax && to > 0)
      return { from, to, baseOffset, endOffset, at, ended: 'bound', needs: 0, next }
    if (typeof header === 'string') throw new CorruptLogError('', at, bounds.offset, header)
    const { sizeBytes, lastOffset } = header
    if (header.baseOffset < next)
      throw new CorruptLogError('', at, bounds.offset, `found offset ${header.baseOffset}, expected ${next} or later`)
    if (lastOffset >= bounds.offset) {
      const fits = to - from + sizeBytes <= bytesMax || (to === 0 && atLeastOne)
      if (!fits || lastOffset >= bounds.untilOffset) return { from, to, baseOffset, endOffset, at, ended: 'bound', needs: 0, next }
      if (at + sizeBytes > bytes.length) return { from, to, baseOffset, endOffset, at, ended: 'within-batch', needs: sizeBytes, next }
      if (to === 0) {
        from = at
        baseOffset = header.baseOffset
      }
      to = at + sizeBytes
      endOffset = lastOffset + 1
    }
    at += sizeBytes
    next = lastOffset + 1
  }
  return { from, to, baseOffset, endOffset, at, ended: at < bytes.length ? 'within-batch' : 'bytes', needs: batchHeaderBytes, next }
}

/**
 * Reads from the tail. Lent buffers, and large slices for a connection, are returned in place. Each run of other slices is copied into one
 * buffer, because the tail reuses its memory, and small batches are cheaper to send together.
 */
function readFromTail(files: OpenFiles, { appends, isLent }: TailRange, bounds: ReadBounds): Read {
  const records: Buffer[] = []
  const toCopy: BorrowedBytes[] = []
  let sizeBytes = 0
  let startOffset = bounds.offset
  let endOffset = bounds.offset
  for (const cached of appends) {
    const { location } = cached
    const append = location.records
    const selection = selectCached(cached, bounds, sizeBytes)
    if (selection.to > selection.from) {
      if (sizeBytes === 0) startOffset = selection.baseOffset
      endOffset = selection.endOffset
      sizeBytes += selection.to - selection.from
      const slice = selection.from === 0 && selection.to === append.length ? append : append.subarray(selection.from, selection.to)
      if (isLent || (bounds.isToSend && maySendInPlace(location, slice))) {
        if (toCopy.length > 0) records.push(joined(files, toCopy.splice(0), bounds))
        records.push(retainForSend(location, slice))
      } else toCopy.push(slice)
    }
    if (selection.ended !== 'bytes') break
  }
  if (toCopy.length > 0) records.push(joined(files, toCopy, bounds))
  return { kind: 'read', records, sizeBytes, startOffset, endOffset }
}

/** An append that lies within the bounds is selected without reading its headers, which were checked when it was appended. */
function selectCached({ baseOffset, lastOffset, location }: CachedAppend, bounds: ReadBounds, takenBytes: number): Selection {
  const bytes = viewBytes(location.records)
  const bytesMax = bounds.maxBytes - takenBytes
  if (baseOffset < bounds.offset || lastOffset >= bounds.untilOffset || bytes.length > bytesMax)
    return selectBatches(bytes, bounds, bytesMax, bounds.minOneMessage && takenBytes === 0, 0)
  const endOffset = lastOffset + 1
  return { from: 0, to: bytes.length, baseOffset, endOffset, at: bytes.length, ended: 'bytes', needs: batchHeaderBytes, next: endOffset }
}

function joined(files: OpenFiles, pieces: readonly BorrowedBytes[], bounds: ReadBounds): Buffer {
  const sizeBytes = pieces.reduce((sum, piece) => sum + piece.length, 0)
  const into = bufferFor(files, sizeBytes, bounds)
  let at = 0
  for (const piece of pieces) at += piece.copy(into, at)
  return into
}

function bufferFor(files: OpenFiles, bytes: number, { isToSend }: ReadBounds): Buffer {
  return isToSend ? files.bufferToSend(bytes) : Buffer.allocUnsafe(bytes)
}

interface SegmentRead {
  readonly read: Read
  /** The position after the last batch returned. */
  readonly nextPosition: number
  /** The rest of the segment has no batch at or after the offset, so the read continues in the next segment. */
  readonly exhausted: boolean
}

interface Source {
  readonly files: OpenFiles
  readonly segment: Segment
  readonly clock: Clock
}

/** The position at which a file read starts, and the facts against which its batches are verified. */
interface ReadStart {
  /** A batch boundary. */
  readonly position: number
  /** The lowest valid base offset from `position` on. */
  readonly from: Offset
  /** The offset of the index entry that gave `position`. Null if the position did not come from the index. */
  readonly entry: Offset | null
  /** The base offset of the next segment, or the log end offset. */
  readonly until: Offset
  readonly untilPosition: number
  /** The log was never compacted, so the segment must end at `until`. */
  readonly isContiguous: boolean
  /** Looks up the leader epoch cache. Returns -1 if the epoch is unknown. */
  epochOf(offset: Offset): Epoch
}

/**
 * Reads from a segment file, and returns only verified batches: each has a valid CRC, is in order with both its neighbours, and has the
 * expected leader epoch. If the requested offset is missing, the skipped batches are verified too. Returns 'unconfirmed' for an offset gap
 * after an index entry that the segment does not confirm; the caller must then read from the start of the segment. Rejects with DiskError,
 * CorruptLogError.
 */
async function readFromSegment(source: Source, start: ReadStart, bounds: ReadBounds): Promise<SegmentRead | 'unconfirmed'> {
  const { files, segment } = source
  const until = Math.min(segment.size, start.untilPosition)
  let { position, from: next } = start
  let wanted = firstReadBytes(start, bounds)
  let fits = start.entry === null
  while (position < until) {
    const length = Math.min(wanted, until - position)
    const bytes = await bytesAt(source, position, bufferFor(files, length, bounds), bounds)
    const selection = selectFromFile(segment, position, bytes, bounds, next)
    if (position === start.position && start.entry !== null) fits = confirmsIndexEntry(segment, start, bytes, bounds)
    if (selection.to > selection.from) {
      const isGap = selection.baseOffset > bounds.offset
      if (isGap && !fits) return 'unconfirmed'
      await checkBatches(source, position, bytes, isGap ? 0 : selection.from, selection.to, start)
      await checkNextBatch(source, position, bytes, selection, start, until, bounds)
      return { read: toRead(bytes, selection), nextPosition: position + selection.to, exhausted: false }
    }
    if (selection.ended === 'bound') {
      await checkBound(source, position + selection.at, until, bounds, start)
      return { read: emptyRead(bounds.offset), nextPosition: position + selection.at, exhausted: false }
    }
    position += selection.at
    next = selection.next
    if (selection.ended === 'within-batch') wanted = Math.max(selection.needs, searchBytes)
    if (position < until && selection.needs > until - position) {
      throw new CorruptLogError(segment.logPath, position, bounds.offset, 'a batch extends beyond the end of its segment')
    }
  }
  if (start.isContiguous && next !== start.until)
    throw new CorruptLogError(segment.logPath, position, bounds.offset, `the segment ends at offset ${next}, not at ${start.until}`)
  return { read: emptyRead(bounds.offset), nextPosition: position, exhausted: true }
}

/**
 * A read that starts at the requested batch needs no search. Without the extra bytes, a fetch of 1 MiB takes a pooled buffer of 1 MiB instead
 * of 2 MiB, so the pool covers twice as many partitions.
 */
function firstReadBytes(start: ReadStart, { offset, maxBytes }: ReadBounds): number {
  return start.entry === null && start.from === offset ? Math.max(maxBytes, searchBytes) : maxBytes + searchBytes
}

async function bytesAt({ files, segment }: Source, position: number, into: Buffer, bounds: ReadBounds): Promise<Buffer> {
  const got = await files.pinned(segment.logPath, (file) => file.readAsync(position, into))
  if (got < into.length) throw new CorruptLogError(segment.logPath, position + got, bounds.offset, 'the file is shorter than the log')
  return into
}

function selectFromFile(segment: Segment, position: number, bytes: Buffer, bounds: ReadBounds, next: Offset): Selection {
  try {
    return selectBatches(bytes, bounds, bounds.maxBytes, bounds.minOneMessage, next)
  } catch (error) {
    if (!(error instanceof CorruptLogError)) throw error
    throw new CorruptLogError(segment.logPath, position + error.position, bounds.offset, error.reason)
  }
}

/**
 * Whether the first batch confirms the index entry. Odradek's entries name that batch's last offset; Kafka's may name a later batch of the
 * same append.
 */
function confirmsIndexEntry(segment: Segment, { entry, position }: ReadStart, bytes: Buffer, bounds: ReadBounds): boolean {
  const header = headerOrProblem(bytes, 0)
  if (typeof header === 'string' || entry === null) return true
  if (header.baseOffset <= entry) return header.lastOffset === entry
  throw new CorruptLogError(
    segment.logPath,
    position,
    bounds.offset,
    `found offset ${header.baseOffset} at the position of index entry ${entry}`,
  )
}

/** Verifies the CRCs and leader epochs of the batches in [from, to). Yields to the event loop during a large range. */
async function checkBatches(
  { segment, clock }: Source,
  position: number,
  bytes: Buffer,
  from: number,
  to: number,
  start: ReadStart,
): Promise<void> {
  const sums = new IncrementalCrcCheck(bytes, from, to)
  let sliceEnd = from + sliceBytes
  for (let at = from; at < to;) {
    const header = headerOrProblem(bytes, at)
    if (typeof header === 'string') throw new CorruptLogError(segment.logPath, position + at, start.from, header)
    const end = at + header.sizeBytes
    for (; sliceEnd < end && sums.upTo(sliceEnd); sliceEnd += sliceBytes) await yieldToEventLoop(clock)
    const problem = sums.upTo(end) ? epochMismatch(header, start) : 'CRC-32C does not match'
    if (problem !== null) throw new CorruptLogError(segment.logPath, position + at, header.baseOffset, problem)
    at = end
  }
}

function epochMismatch(header: BatchHeader, start: ReadStart): string | null {
  const epoch = start.epochOf(header.baseOffset)
  if (epoch < 0 || header.leaderEpoch === epoch) return null
  return `the batch has leader epoch ${header.leaderEpoch}, but the leader epoch cache has ${epoch}`
}

/** A valid batch at the wrong position may be detectable only from the batch after it. */
async function checkNextBatch(
  source: Source,
  position: number,
  bytes: Buffer,
  selection: Selection,
  start: ReadStart,
  until: number,
  bounds: ReadBounds,
): Promise<void> {
  const { segment } = source
  const after = position + selection.to
  if (after === until) {
    if (selection.endOffset <= start.until && (!start.isContiguous || selection.endOffset === start.until)) return
    throw new CorruptLogError(
      segment.logPath,
      position + selection.from,
      selection.baseOffset,
      `the segment ends at offset ${selection.endOffset}, not at ${start.until}`,
    )
  }
  const isHere = selection.to + batchHeaderBytes <= bytes.length
  if (!isHere && after + batchHeaderBytes > until)
    throw new CorruptLogError(segment.logPath, after, selection.endOffset, 'a batch extends beyond the end of its segment')
  const header = isHere
    ? headerOrProblem(bytes, selection.to)
    : headerOrProblem(await bytesAt(source, after, Buffer.allocUnsafe(batchHeaderBytes), bounds), 0)
  // A malformed next batch is reported when it is read.
  if (typeof header === 'string' || header.baseOffset >= selection.endOffset) return
  throw new CorruptLogError(
    segment.logPath,
    after,
    selection.baseOffset,
    `offset ${header.baseOffset} is out of order after ${selection.endOffset - 1}`,
  )
}

/** Verifies the batch that made a read return nothing. Otherwise a corrupt header could make a consumer wait forever. */
async function checkBound(source: Source, position: number, until: number, bounds: ReadBounds, start: ReadStart): Promise<void> {
  const { segment } = source
  const header = headerOrProblem(await bytesAt(source, position, Buffer.allocUnsafe(batchHeaderBytes), bounds), 0)
  if (typeof header === 'string') throw new CorruptLogError(segment.logPath, position, bounds.offset, header)
  if (header.sizeBytes > until - position)
    throw new CorruptLogError(segment.logPath, position, bounds.offset, 'a batch extends beyond the end of its segment')
  const bytes = await bytesAt(source, position, Buffer.allocUnsafe(header.sizeBytes), bounds)
  await checkBatches(source, position, bytes, 0, bytes.length, start)
}

function toRead(bytes: Buffer, selection: Selection): Read {
  const sizeBytes = selection.to - selection.from
  return {
    kind: 'read',
    records: [bytes.subarray(selection.from, selection.to)],
    sizeBytes,
    startOffset: selection.baseOffset,
    endOffset: selection.endOffset,
  }
}
