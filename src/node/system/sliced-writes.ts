import type { Socket } from 'node:net'

/** A write of so many bytes is long. */
export const longWriteBytes = 16 * 1024 * 1024
/** A tenth of a millisecond, or two where the system has no memory at hand. */
const sliceBytes = 256 * 1024

interface Slice {
  readonly pieces: Buffer[]
  bytes: number
  onSent?: (() => void) | undefined
}

/**
 * Gives a socket one slice in each turn of the event loop. A system call goes on for as long as the peer keeps up with it: one that takes a hundred megabytes on another
 * processor would have the thread until it has them all.
 *
 * Invariants:
 *  1. Bytes leave in the order of `add`. Whoever has a short write while this `isBusy` adds it here, too.
 *  2. `onSent` is called when the kernel has all of that write.
 *  3. When the socket fails, or the peer ends it, the rest is not sent.
 */
export class SlicedWrites {
  private readonly socket: Socket
  private readonly onIdle: () => void
  private readonly slices: Slice[] = []
  private bytes = 0
  isBusy = false

  constructor(socket: Socket, onIdle: () => void) {
    this.socket = socket
    this.onIdle = onIdle
  }

  /** Not given to the socket yet, and still to be. */
  get heldBytes(): number {
    return this.socket.writable ? this.bytes : 0
  }

  add(pieces: readonly Buffer[], onSent?: () => void): void {
    let slice: Slice = { pieces: [], bytes: 0 }
    for (const piece of pieces) {
      for (let at = 0; at < piece.length;) {
        if (slice.bytes === sliceBytes) {
          this.slices.push(slice)
          slice = { pieces: [], bytes: 0 }
        }
        const part = piece.subarray(at, at + sliceBytes - slice.bytes)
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
      setImmediate(this.writeNext)
    })
  }
}

/** In one system call. `onSent`: the kernel has taken all of them; not called where it has not. */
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
