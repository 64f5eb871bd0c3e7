import type { Socket } from 'node:net'
import { isBuffer, type Piece } from '../../base/file-range.ts'
import { assert } from '../../base/assert.ts'
import type { Connection, ConnectionEvents } from '../../base/ports.ts'
import { iterationWriteBytes, longWriteBytes, type RangeCopying, resetSocket, SlicedWrites, writeTogether } from './sliced-writes.ts'

/** The part of ConnectionEvents that receives data. */
export type Receiver = Pick<ConnectionEvents, 'onData' | 'nextReadBuffer'>

export interface RemoteAddress {
  readonly host: string
  readonly port: number
}

/** `write` returns false when this many bytes are unsent. */
const unsentBytesMax = 65_536

/** A Connection over a Node socket. Subclasses implement reading and writing. */
export abstract class SocketConnection implements Connection {
  readonly remoteHost: string
  readonly remotePort: number
  readonly localPort: number
  protected readonly socket: Socket
  /** Writes of this size or more are sliced. */
  protected longWriteBytes = longWriteBytes
  protected sliceBytes = iterationWriteBytes
  /** Whether a buffer of more than `sliceBytes` is written whole, and without its neighbours. */
  protected isOwnSlice = (_piece: Buffer): boolean => false
  protected copying: RangeCopying | null = null
  private events: ConnectionEvents | null = null
  /** Created by the first long write. */
  private sliced: SlicedWrites | null = null
  private isEnding = false
  private code: string | null = null
  private awaitsDrain = false

  constructor(socket: Socket, remote: RemoteAddress) {
    this.socket = socket
    this.remoteHost = remote.host
    this.remotePort = remote.port
    this.localPort = socket.localPort ?? 0
    socket.on('error', (error: NodeJS.ErrnoException) => (this.code = error.code ?? 'EUNKNOWN'))
  }

  start(events: ConnectionEvents): void {
    assert(this.events === null, 'a connection is started once')
    this.events = events
    this.socket.on('drain', () => this.maybeReportDrain())
    this.socket.on('close', () => events.onClose(this.code))
    this.startReading(events)
  }

  write(buffers: readonly Piece[]): boolean {
    // Drop writes to a socket that is closing or closed. Its close event will follow.
    if (this.isEnding || !this.socket.writable) return true
    this.writeOut(buffers)
    // Ignore the stream's own result, because bytes that the kernel accepted immediately do not count.
    this.awaitsDrain = this.socket.writableLength + this.heldBytes >= unsentBytesMax
    return !this.awaitsDrain
  }

  /** For `writeOut`. `onSent` is called only if the kernel accepts all pieces. */
  protected send(pieces: readonly Piece[], onSent?: () => void): void {
    let bytes = 0
    for (const piece of pieces) bytes += piece.length
    if (bytes < this.longWriteBytes && this.sliced?.isBusy !== true && pieces.every(isBuffer) && !pieces.some(this.isOwnSlice))
      return writeTogether(this.socket, pieces, onSent)
    const onIdle = (): void => {
      if (this.isEnding) this.socket.end()
      else this.maybeReportDrain()
    }
    const { sliceBytes, isOwnSlice, copying } = this
    this.sliced ??= new SlicedWrites(this.socket, { sliceBytes, isOwnSlice, copying, onIdle, reset: () => this.reset() })
    this.sliced.add(pieces, onSent)
  }

  private get heldBytes(): number {
    return this.sliced?.heldBytes ?? 0
  }

  private maybeReportDrain(): void {
    if (!this.awaitsDrain || this.heldBytes > 0) return
    this.awaitsDrain = false
    this.events?.onDrain()
  }

  protected abstract startReading(events: Receiver): void

  protected abstract writeOut(buffers: readonly Piece[]): void

  pendingBytes(): number {
    return this.heldBytes + this.pendingInSocket()
  }

  /**
   * The stream counts a write as pending until all of it is sent. Only the undocumented handle knows how much the kernel has accepted.
   * Bytes that the stream has not yet passed to the handle are added to that.
   */
  private pendingInSocket(): number {
    const { writableLength, bytesWritten } = this.socket
    const handle: unknown = Reflect.get(this.socket, '_handle')
    if (writableLength === 0 || typeof handle !== 'object' || handle === null) return writableLength
    const pending = Number(Reflect.get(handle, 'writeQueueSize')) + bytesWritten - Number(Reflect.get(handle, 'bytesWritten'))
    return pending > 0 ? Math.min(pending, writableLength) : writableLength
  }

  pause(): void {
    this.socket.pause()
  }

  resume(): void {
    this.socket.resume()
  }

  end(): void {
    this.isEnding = true
    if (this.sliced?.isBusy !== true) this.socket.end()
    // Keep reading, or the peer's FIN would never be seen.
    this.socket.resume()
  }

  destroy(): void {
    this.socket.destroy()
  }

  /** Closes with a TCP reset. */
  reset(): void {
    resetSocket(this.socket)
  }
}
