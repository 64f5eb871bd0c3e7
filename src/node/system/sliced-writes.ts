import type { Socket } from 'node:net'
import { assert } from '../../base/assert.ts'
import { isBuffer, type Piece } from '../../base/file-range.ts'
import { setImmediate } from './real-timers.ts'
import type { SendBuffers } from './send-buffers.ts'
import type { CachedRange } from './sendfile/cached-range.ts'

/** Writes of this size or more are sliced. */
export const longWriteBytes = 16 * 1024 * 1024
/** Takes 0.1 ms to write, or 2 ms if the kernel has to find fresh memory. */
export const iterationWriteBytes = 256 * 1024

interface Slice {
  readonly pieces: Buffer[]
  bytes: number
  onSent?: (() => void) | undefined
}

/** For a connection that encrypts, and so has to copy its file ranges. */
export interface RangeCopying {
  readonly pool: SendBuffers
  /** The size of one write. */
  readonly bytesMax: number
}

export interface SlicingOptions {
  readonly sliceBytes: number
  readonly isOwnSlice: (piece: Buffer) => boolean
  /** Null if file ranges are sent with sendfile. */
  readonly copying: RangeCopying | null
  readonly onIdle: () => void
  readonly reset: () => void
}

/**
 * Writes in slices, `iterationWriteBytes` per iteration. A write system call continues as long as the peer keeps up, so a fast peer on
 * another CPU could otherwise block this thread for a whole 100 MB write.
 *
 * Invariants:
 *  1. Bytes are sent in the order of `add`. While `isBusy`, short writes must be added here too.
 *  2. `onSent` is called when the kernel has accepted all buffers of the write.
 *  3. If the socket fails or the peer closes it, the remainder is not sent.
 *  4. A file range and its header bypass the stream, so they advance only while the stream has nothing pending.
 *  5. A file range is copied only for the next write, so a slow reader holds one block of it.
 */
export class SlicedWrites {
  private readonly socket: Socket
  private readonly options: SlicingOptions
  private readonly slices: (Slice | CachedRange)[] = []
  private bytesSinceYield = 0
  private bytes = 0
  isBusy = false

  constructor(socket: Socket, options: SlicingOptions) {
    this.socket = socket
    this.options = options
    socket.once('close', () => {
      for (const it of this.slices.splice(0)) if (isRange(it)) it.release()
    })
  }

  /** Bytes that have yet to be passed to the socket. */
  get heldBytes(): number {
    return this.socket.writable ? this.bytes : 0
  }

  add(pieces: readonly Piece[], onSent?: () => void): void {
    for (const piece of pieces) this.bytes += piece.length
    for (const slice of this.slicesOf(pieces, onSent)) this.slices.push(slice)
    if (!this.isBusy) this.writeNext()
  }

  private slicesOf(pieces: readonly Piece[], onSent?: () => void): (Slice | CachedRange)[] {
    const { sliceBytes, isOwnSlice } = this.options
    const slices: (Slice | CachedRange)[] = []
    let slice: Slice | null = null
    for (const piece of pieces) {
      if (!isBuffer(piece)) {
        assert(isRange(piece) && slices.length > 0, 'a file range comes from the page cache, and follows a header')
        slices.push(piece)
        continue
      }
      if (isOwnSlice(piece)) {
        slices.push((slice = { pieces: [piece], bytes: piece.length }))
        continue
      }
      for (let at = 0; at < piece.length;) {
        if (slice === null || slice !== slices.at(-1) || slice.bytes >= sliceBytes) slices.push((slice = { pieces: [], bytes: 0 }))
        const part = piece.subarray(at, at + sliceBytes - slice.bytes)
        slice.pieces.push(part)
        slice.bytes += part.length
        at += part.length
      }
    }
    if (slice !== null) slice.onSent = onSent
    return slices
  }

  private readonly writeNext = (): void => {
    if (!this.socket.writable) return
    const { copying, onIdle } = this.options
    if (copying !== null && this.startsWithRange(copying.bytesMax)) return this.writeCopy(copying)
    const slice = this.slices.shift()
    this.isBusy = slice !== undefined
    if (slice === undefined) return onIdle()
    if (isRange(slice)) return this.advance(slice, () => slice.advance(this.socket))
    this.bytes -= slice.bytes
    const proceed = (): void => {
      slice.onSent?.()
      this.continueAfter(slice.bytes)
    }
    const unsent = copying === null ? this.maybeSendAsHeader(slice.pieces) : slice.pieces
    if (unsent === null) proceed()
    else writeTogether(this.socket, unsent, proceed)
  }

  /** Returns the pieces that the stream must send, or null if the kernel has accepted all. */
  private maybeSendAsHeader(pieces: Buffer[]): Buffer[] | null {
    const [header] = pieces
    const [range] = this.slices
    if (header === undefined || pieces.length > 1 || !isRange(range) || this.socket.writableLength > 0) return pieces
    const sent = range.sendHeader(this.socket, header)
    return sent === header.length ? null : [header.subarray(sent)]
  }

  /** Whether a file range starts within the next `bytes`, after at most one slice. */
  private startsWithRange(bytes: number): boolean {
    const [first, second] = this.slices
    return isRange(first) || (first !== undefined && first.bytes < bytes && isRange(second))
  }

  /** Fills one block with file ranges and the headers between them, so that they share a write. */
  private writeCopy({ pool, bytesMax }: RangeCopying): void {
    this.isBusy = true
    const block = pool.take(Math.min(this.bytes, bytesMax))
    const copied: Slice[] = []
    let bytes = 0
    for (let next = this.slices[0]; next !== undefined && bytes < block.length; next = this.slices[0]) {
      if (isRange(next)) {
        bytes += next.copyTo(block.subarray(bytes))
        if (next.remaining > 0) break
        next.release()
      } else {
        if (bytes + next.bytes > block.length) break
        for (const piece of next.pieces) bytes += piece.copy(block, bytes)
        copied.push(next)
      }
      this.slices.shift()
    }
    if (bytes === 0) {
      pool.release(block)
      const range = this.slices.shift()
      assert(isRange(range), 'the first slice fits into the block')
      return this.advance(range, () => range.readAgain())
    }
    this.bytes -= bytes
    writeTogether(this.socket, [block.subarray(0, bytes)], () => {
      pool.release(block)
      for (const slice of copied) slice.onSent?.()
      this.continueAfter(bytes)
    })
  }

  private advance(range: CachedRange, step: () => Buffer | null | Promise<Buffer | null>): void {
    const { remaining } = range
    const outcome = step()
    if (range.remaining > 0) this.slices.unshift(range)
    else range.release()
    const proceed = (next: Buffer | null): void => {
      if (next === null) return this.options.reset()
      const sent = remaining - range.remaining - next.length
      this.bytes -= sent
      this.slices.unshift(...this.slicesOf([next]))
      this.continueAfter(sent)
    }
    if (outcome instanceof Promise) void outcome.then(proceed)
    else proceed(outcome)
  }

  private continueAfter(bytes: number): void {
    this.bytesSinceYield += bytes
    if (this.bytesSinceYield < iterationWriteBytes) return this.writeNext()
    this.bytesSinceYield = 0
    setImmediate(this.writeNext)
  }
}

/** With `instanceof`, the class would be part of an application's bundle. */
function isRange(item: object | undefined): item is CachedRange {
  return item !== undefined && 'sendHeader' in item
}

/** Closes with a TCP reset. libuv refuses to reset a socket that is shutting down, so that one is only closed. */
export function resetSocket(socket: Socket): void {
  if (socket.writable) socket.resetAndDestroy()
  else socket.destroy()
}

/** Writes the pieces in one system call. `onSent` is called only if the kernel accepts all of them. */
export function writeTogether(socket: Socket, pieces: readonly Buffer[], onSent?: () => void): void {
  const last = pieces.length - 1
  const done =
    onSent &&
    ((error?: Error | null): void => {
      if (error === null || error === undefined) onSent()
    })
  if (last > 0) socket.cork()
  for (let at = 0; at <= last; at += 1) socket.write(pieces[at] as Buffer, at === last ? done : undefined)
  if (last > 0) socket.uncork()
}
