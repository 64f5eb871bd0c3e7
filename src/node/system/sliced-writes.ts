import type { Socket } from 'node:net'
import { assert } from '../../base/assert.ts'
import { isBuffer, type Piece } from '../../base/file-range.ts'
import { CachedRange } from './sendfile/cached-range.ts'

/** Writes of this size or more are sliced. */
export const longWriteBytes = 16 * 1024 * 1024
/** Takes 0.1 ms to write, or 2 ms if the kernel has to find fresh memory. */
export const iterationWriteBytes = 256 * 1024

interface Slice {
  readonly pieces: Buffer[]
  bytes: number
  onSent?: (() => void) | undefined
}

/**
 * Writes in slices, `iterationWriteBytes` per iteration. A write system call continues as long as the peer keeps up, so a fast peer on
 * another CPU could otherwise block this thread for a whole 100 MB write.
 *
 * Invariants:
 *  1. Bytes are sent in the order of `add`. While `isBusy`, short writes must be added here too.
 *  2. `onSent` is called when the kernel has accepted all buffers of the write.
 *  3. If the socket fails or the peer closes it, the remainder is not sent.
 *  4. A file range bypasses the stream, so it advances only while the stream has nothing pending.
 */
export class SlicedWrites {
  private readonly socket: Socket
  private readonly onIdle: () => void
  private readonly slices: (Slice | CachedRange)[] = []
  private readonly sliceBytes: number
  private readonly isOwnSlice: (piece: Buffer) => boolean
  private bytesSinceYield = 0
  private bytes = 0
  isBusy = false

  constructor(socket: Socket, onIdle: () => void, sliceBytes: number, isOwnSlice: (piece: Buffer) => boolean) {
    this.isOwnSlice = isOwnSlice
    this.sliceBytes = sliceBytes
    this.socket = socket
    this.onIdle = onIdle
    socket.once('close', () => {
      for (const it of this.slices.splice(0)) if (it instanceof CachedRange) it.release()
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
    const slices: (Slice | CachedRange)[] = []
    let slice: Slice | null = null
    for (const piece of pieces) {
      if (!isBuffer(piece)) {
        assert(piece instanceof CachedRange && slices.length > 0, 'a file range comes from the page cache, and follows a header')
        slices.push(piece)
        continue
      }
      if (this.isOwnSlice(piece)) {
        slices.push((slice = { pieces: [piece], bytes: piece.length }))
        continue
      }
      for (let at = 0; at < piece.length;) {
        if (slice === null || slice !== slices.at(-1) || slice.bytes >= this.sliceBytes) slices.push((slice = { pieces: [], bytes: 0 }))
        const part = piece.subarray(at, at + this.sliceBytes - slice.bytes)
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
    const slice = this.slices.shift()
    this.isBusy = slice !== undefined
    if (slice === undefined) return this.onIdle()
    if (slice instanceof CachedRange) return this.advance(slice)
    this.bytes -= slice.bytes
    writeTogether(this.socket, slice.pieces, () => {
      slice.onSent?.()
      this.continueAfter(slice.bytes)
    })
  }

  private advance(range: CachedRange): void {
    const { remaining } = range
    const outcome = range.advance(this.socket)
    if (range.remaining > 0) this.slices.unshift(range)
    else range.release()
    const proceed = (next: Buffer | null): void => {
      if (next === null) return resetSocket(this.socket)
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
  for (const [at, piece] of pieces.entries()) socket.write(piece, at === last ? done : undefined)
  if (last > 0) socket.uncork()
}
