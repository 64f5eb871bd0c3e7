import type { File } from '../../base/ports.ts'
import type { BatchHeader } from '../../protocol/records/batch-header.ts'
import { attributesAtByte, batchHeaderBytes } from '../../protocol/records/batch-header.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import { headerOrProblem } from './batch.ts'

/** A read that the scan requests. The driver resumes the scan with the number of bytes read. */
export interface ScanRead {
  readonly position: number
  readonly into: Buffer
}

export type ScanVerdict = 'continue' | 'stop' | { readonly problem: string }

/** `batch` is the whole batch if it is in the read window, otherwise null. A control batch that fits in the window is always loaded. */
export type ScanVisit = (header: BatchHeader, position: number, batch: Buffer | null) => ScanVerdict

export interface ScanOptions {
  /** The position of the first batch. */
  readonly from: number
  /** The position at which the scan ends. */
  readonly until: number
  readonly checkCrc: boolean
  readonly windowBytes: number
}

export interface ScanEnd {
  /** The end of the last batch for which the visitor returned 'continue'. All bytes before it are valid. */
  readonly position: number
  /** The reason why the scan ended before `until`. Null if it reached `until`, or if the visitor stopped it. */
  readonly problem: string | null
}

const incompleteProblems = [
  'incomplete batch header',
  'the file ends within a header',
  'incomplete batch',
  'the file ends within a batch',
] as const
type Incomplete = (typeof incompleteProblems)[number]

/** Whether a scan ended at an incomplete batch. */
export function isIncomplete(problem: string): boolean {
  return incompleteProblems.some((it) => it === problem)
}

function incomplete(position: number, problem: Incomplete): ScanEnd {
  return { position, problem }
}

export type Scan = Generator<ScanRead, ScanEnd, number>

export const recoveryWindowBytes = 1024 * 1024
export const replayWindowBytes = 64 * 1024
export const lookupWindowBytes = 8 * 1024

/** After a batch of this size, a scan without CRC checks reads only `sparseReadBytes` for the next header. */
const sparseBatchBytes = 8 * 1024
const sparseReadBytes = 512

/**
 * Scans the batches of a segment file. It yields its reads, so that the same scan can run synchronously (`runNow`) or asynchronously
 * (`run`). Memory is bounded by the window: the CRC of a larger batch is computed in chunks, and a batch length is checked against `until`
 * before it is used.
 */
export function* scanBatches(options: ScanOptions, visit: ScanVisit): Scan {
  const window = Buffer.allocUnsafe(Math.max(batchHeaderBytes, Math.min(options.windowBytes, options.until - options.from)))
  let start = options.from
  let length = 0
  let position = options.from
  let lastSize = 0
  while (position < options.until) {
    if (position + batchHeaderBytes > options.until) return incomplete(position, 'incomplete batch header')
    if (position + batchHeaderBytes > start + length) {
      const sparse = !options.checkCrc && lastSize >= sparseBatchBytes
      start = position
      length = yield* fill(sparse ? window.subarray(0, sparseReadBytes) : window, start, options.until)
      if (length < batchHeaderBytes) return incomplete(position, 'the file ends within a header')
    }
    const header = headerOrProblem(window, position - start)
    if (typeof header === 'string') return { position, problem: header }
    if (header.sizeBytes > options.until - position) return incomplete(position, 'incomplete batch')
    const wanted = options.checkCrc || header.isControl
    if (wanted && position + header.sizeBytes > start + length && header.sizeBytes <= window.length) {
      start = position
      length = yield* fill(window, start, options.until)
      if (length < header.sizeBytes) return incomplete(position, 'the file ends within a batch')
    }
    const whole =
      position + header.sizeBytes <= start + length ? window.subarray(position - start, position - start + header.sizeBytes) : null
    if (options.checkCrc && !(yield* crcMatches(header, position, whole))) return { position, problem: 'CRC-32C does not match' }
    const verdict = visit(header, position, whole)
    if (verdict === 'stop') return { position, problem: null }
    if (verdict !== 'continue') return { position, problem: verdict.problem }
    position += header.sizeBytes
    lastSize = header.sizeBytes
  }
  return { position, problem: null }
}

function* fill(window: Buffer, position: number, until: number): Generator<ScanRead, number, number> {
  return yield { position, into: window.subarray(0, Math.min(window.length, until - position)) }
}

function* crcMatches(header: BatchHeader, position: number, whole: Buffer | null): Generator<ScanRead, boolean, number> {
  if (whole !== null) return crc32c(whole.subarray(attributesAtByte)) === header.crc
  const piece = Buffer.allocUnsafe(replayWindowBytes)
  let crc = 0
  for (let at = attributesAtByte; at < header.sizeBytes; at += piece.length) {
    const wanted = piece.subarray(0, Math.min(piece.length, header.sizeBytes - at))
    const read = yield { position: position + at, into: wanted }
    if (read < wanted.length) return false
    crc = crc32c(wanted, crc)
  }
  return crc === header.crc
}

/** Runs a scan synchronously. Throws DiskError. */
export function runNow(scan: Scan, file: File): ScanEnd {
  let step = scan.next()
  while (step.done !== true) step = scan.next(file.read(step.value.position, step.value.into))
  return step.value
}

/** Runs a scan with asynchronous reads. Rejects with DiskError. */
export async function run(scan: Scan, file: File): Promise<ScanEnd> {
  let step = scan.next()
  while (step.done !== true) step = scan.next(await file.readAsync(step.value.position, step.value.into))
  return step.value
}
