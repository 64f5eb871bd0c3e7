import type { Socket } from 'node:net'
import { assert } from '../../base/assert.ts'
import type { Connection, ConnectionEvents } from '../../base/ports.ts'
import { longWriteBytes, SlicedWrites, writeTogether } from './sliced-writes.ts'

/** Who hears what comes. */
export type Receiver = Pick<ConnectionEvents, 'onData' | 'roomForMore'>

/** Bytes that were not sent from which `write` says false. */
const unsentBytesMax = 65_536

/** A connection over a socket of Node's; how bytes are taken in and written is up to its kinds. */
export abstract class SocketConnection implements Connection {
  readonly remoteHost: string
  readonly remotePort: number
  readonly localPort: number
  protected readonly socket: Socket
  private events: ConnectionEvents | null = null
  /** From the first long write on. */
  private sliced: SlicedWrites | null = null
  private isEnding = false
  private code: string | null = null
  private awaitsDrain = false

  constructor(socket: Socket, remote: { readonly host: string; readonly port: number }) {
    this.socket = socket
    this.remoteHost = remote.host
    this.remotePort = remote.port
    this.localPort = socket.localPort ?? 0
    socket.on('error', (error: NodeJS.ErrnoException) => (this.code = error.code ?? 'EUNKNOWN'))
  }

  start(events: ConnectionEvents): void {
    assert(this.events === null, 'a connection is started once')
    this.events = events
    this.socket.on('drain', () => this.tellDrain())
    this.socket.on('close', () => events.onClose(this.code))
    this.startReading(events)
  }

  write(buffers: readonly Buffer[]): boolean {
    // A socket that is ending or gone takes nothing; its end is on its way.
    if (this.isEnding || !this.socket.writable) return true
    this.writeOut(buffers)
    // What the kernel took at once does not count, whatever the stream said meanwhile.
    this.awaitsDrain = this.socket.writableLength + this.heldBytes >= unsentBytesMax
    return !this.awaitsDrain
  }

  /** For `writeOut`. `onSent`: the kernel has taken all of the pieces; not called where it has not. */
  protected send(pieces: readonly Buffer[], onSent?: () => void): void {
    let bytes = 0
    for (const piece of pieces) bytes += piece.length
    if (bytes < longWriteBytes && this.sliced?.isBusy !== true) return writeTogether(this.socket, pieces, onSent)
    this.sliced ??= new SlicedWrites(this.socket, () => (this.isEnding ? this.socket.end() : this.tellDrain()))
    this.sliced.add(pieces, onSent)
  }

  private get heldBytes(): number {
    return this.sliced?.heldBytes ?? 0
  }

  private tellDrain(): void {
    if (!this.awaitsDrain || this.heldBytes > 0) return
    this.awaitsDrain = false
    this.events?.onDrain()
  }

  protected abstract startReading(events: Receiver): void

  protected abstract writeOut(buffers: readonly Buffer[]): void

  pendingBytes(): number {
    return this.heldBytes + this.pendingInSocket()
  }

  /**
   * The stream counts a write until all of it has left. How much of it the kernel has taken is known to the handle only, which is not part of Node's documented interface;
   * what the stream has not given to that yet comes on top.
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
    // Whatever still comes is not looked at, but has to be read for the peer's end to be seen.
    this.socket.resume()
  }

  destroy(): void {
    this.socket.destroy()
  }
}
