import type { Socket } from 'node:net'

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
 *  2. `onSent` is called when the kernel has accepted the whole write.
 *  3. If the socket fails or the peer closes it, the remainder is not sent.
 */
export class SlicedWrites {
  private readonly socket: Socket
  private readonly onIdle: () => void
  private readonly slices: Slice[] = []
  private readonly sliceBytes: number
  private bytesSinceYield = 0
  private bytes = 0
  isBusy = false

  constructor(socket: Socket, onIdle: () => void, sliceBytes = iterationWriteBytes) {
    this.sliceBytes = sliceBytes
    this.socket = socket
    this.onIdle = onIdle
  }

  /** Bytes that have yet to be passed to the socket. */
  get heldBytes(): number {
    return this.socket.writable ? this.bytes : 0
  }

  add(pieces: readonly Buffer[], onSent?: () => void): void {
    let slice: Slice = { pieces: [], bytes: 0 }
    for (const piece of pieces) {
      for (let at = 0; at < piece.length;) {
        if (slice.bytes === this.sliceBytes) {
          this.slices.push(slice)
          slice = { pieces: [], bytes: 0 }
        }
        const part = piece.subarray(at, at + this.sliceBytes - slice.bytes)
        slice.pieces.push(part)
        slice.bytes += part.length
        at += part.length
      }
      this.bytes += piece.length
    }
    slice.onSent = onSent
    if (slice.bytes > 0) this.slices.push(slice)
    if (!this.isBusy) this.writeNext()
  }

  private readonly writeNext = (): void => {
    if (!this.socket.writable) return
    const slice = this.slices.shift()
    this.isBusy = slice !== undefined
    if (slice === undefined) return this.onIdle()
    this.bytes -= slice.bytes
    writeTogether(this.socket, slice.pieces, () => {
      slice.onSent?.()
      this.bytesSinceYield += this.sliceBytes
      if (this.bytesSinceYield < iterationWriteBytes) return this.writeNext()
      this.bytesSinceYield = 0
      setImmediate(this.writeNext)
    })
  }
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
