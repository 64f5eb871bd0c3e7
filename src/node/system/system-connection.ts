import type { Socket } from 'node:net'
import { isBuffer, type Piece } from '../../base/file-range.ts'
import type { SendBuffers } from './send-buffers.ts'
import { descriptorOf } from './sendfile/socket-descriptor.ts'
import { type Receiver, type RemoteAddress, SocketConnection } from './socket-connection.ts'
import type { SocketReader } from './socket-reader.ts'

const smallBytesMax = 1_024

/** The memory that all connections of a thread share. */
export interface SocketBuffers {
  readonly reader: SocketReader
  readonly buffers: SendBuffers
  /** `MemoryPlan.socketBytes` */
  readonly socketBytes?: number | undefined
}

/** A connection that reads into the thread's receive buffer, and returns sent buffers to their pool. */
export class SystemConnection extends SocketConnection {
  protected readonly shared: SocketBuffers

  constructor(socket: Socket, remote: RemoteAddress, shared: SocketBuffers) {
    super(socket, remote)
    this.shared = shared
  }

  get sendsFileRanges(): boolean {
    return this.copying !== null || descriptorOf(this.socket) !== null
  }

  protected startReading(receiver: Receiver): void {
    this.shared.reader.start(this.socket, receiver)
  }

  /** A buffer that was not sent completely is left to the garbage collector. */
  protected writeOut(buffers: readonly Piece[]): void {
    const pool = this.shared.buffers
    const pieces = withSmallJoined(buffers)
    const pooled = pieces.filter((piece): piece is Buffer => isBuffer(piece) && pool.isTracked(piece))
    if (pooled.length === 0) this.send(pieces)
    else this.send(pieces, () => pooled.forEach((piece) => pool.release(piece)))
  }
}

/** Concatenates runs of small buffers, which is cheaper than passing each through the stream. */
function withSmallJoined(buffers: readonly Piece[]): readonly Piece[] {
  if (buffers.length === 1) return buffers
  const pieces: Piece[] = []
  for (let at = 0; at < buffers.length;) {
    let bytes = 0
    let end = at
    for (let next = buffers[end]; next !== undefined && isBuffer(next) && next.length <= smallBytesMax; next = buffers[end]) {
      bytes += next.length
      end += 1
    }
    pieces.push(end - at > 1 ? Buffer.concat(buffers.slice(at, end) as Buffer[], bytes) : (buffers[at] as Piece))
    at = Math.max(end, at + 1)
  }
  return pieces
}
