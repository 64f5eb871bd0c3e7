import { type OnReadOpts, Socket } from 'node:net'
import type { Receiver } from './socket-connection.ts'

/** Measured: from here on the system call no longer matters, and the buffer still fits a processor's own cache. */
const receiveBytes = 256 * 1024
/** What is received where it belongs has no buffer that a cache should hold: the fewer calls the better. */
const roomBytesMax = 3 * receiveBytes
/** So much is received in one turn from connections that have more for us, over all of them: into fresh memory it takes two milliseconds. */
const turnBytes = 1024 * 1024
/** Who was given less room than this for the beginning of something large has not had a share of the turn. */
const shareBytesMin = 16 * 1024
/** Who has room for more than this is in no hurry, and its memory may never have been touched: it gets `receiveBytes` in a turn. */
const longRoomBytes = 4 * 1024 * 1024

/**
 * Where the connections of a thread receive: all in the same buffer, one after the other, for each reads and is heard in one go. With a buffer of their
 * own for each event they take two to six times the processor time for it, most of that in V8's collector. Only the rest of something large is received where it
 * belongs (`roomForMore`).
 *
 * Node offers this (`onread`) for sockets that connect. For one that was accepted a new socket is made around its handle, which is not part of Node's
 * documented interface: where that is not what we know, the socket stays as it is, and gives buffers of its own by `data` events.
 *
 * Who sends a hundred megabytes does not hold up the others: a turn of the event loop would take eight from each connection.
 */
export class Receiving {
  private readonly buffer = Buffer.allocUnsafeSlow(receiveBytes)
  private readonly receivers = new WeakMap<Socket, Receiver>()
  private bytesInTurn = 0
  /** What they have for us comes in the next turn. */
  private waiting: Socket[] = []

  /** For the options of a socket that connects. `socketOf`: that socket. */
  optionsOf(socketOf: () => Socket | null): OnReadOpts {
    let place: Buffer = this.buffer
    let receiver: Receiver | undefined
    let isLong = false
    return {
      buffer: () => {
        const room = receiver?.roomForMore?.() ?? null
        isLong = room !== null && room.length > longRoomBytes
        return (place = room?.subarray(0, isLong ? receiveBytes : roomBytesMax) ?? this.buffer)
      },
      callback: (count) => {
        const socket = socketOf()
        if (socket === null) return true
        receiver ??= this.receivers.get(socket)
        receiver?.onData(place.subarray(0, count))
        return count < place.length || this.mayGoOn(socket, count, isLong)
      },
    }
  }

  private mayGoOn(socket: Socket, count: number, isLong: boolean): boolean {
    if (this.bytesInTurn === 0) setImmediate(this.onNextTurn)
    this.bytesInTurn += count
    if (!isLong && (count < shareBytesMin || this.bytesInTurn + receiveBytes <= turnBytes)) return true
    this.waiting.push(socket)
    return false
  }

  private readonly onNextTurn = (): void => {
    const { waiting } = this
    this.bytesInTurn = 0
    this.waiting = []
    // Whoever was told to pause meanwhile is resumed by others
    for (const socket of waiting) if (!socket.isPaused()) socket.resume()
  }

  /** A socket that receives here, around the connection of one that was accepted and has not read. */
  adopt(accepted: Socket): Socket {
    const handle: unknown = Reflect.get(accepted, '_handle')
    if (typeof handle !== 'object' || handle === null || !('readStart' in handle)) return accepted
    let socket: Socket | null = null
    const options = { allowHalfOpen: false, handle, onread: this.optionsOf(() => socket), pauseOnCreate: true }
    socket = new Socket(options)
    Reflect.set(accepted, '_handle', null)
    accepted.destroy()
    return socket
  }

  /** Nothing is read before. The socket is one of `optionsOf` or `adopt`. */
  start(socket: Socket, receiver: Receiver): void {
    this.receivers.set(socket, receiver)
    socket.on('data', (bytes: Buffer) => receiver.onData(bytes))
    socket.resume()
  }
}
