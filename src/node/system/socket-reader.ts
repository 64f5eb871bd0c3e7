import { type BoundSocket, type OnReadOpts, Socket } from 'node:net'
import { isEnabled } from './fast-paths.ts'
import { setImmediate } from './real-timers.ts'
import type { Receiver } from './socket-connection.ts'

/** Measured: at this size the system call overhead is negligible, and the buffer still fits into the CPU cache. */
const receiveBytes = 256 * 1024
/** Reads directly into a frame do not benefit from the cache, so they are larger, to save system calls. */
const directReadBytesMax = 3 * receiveBytes
/** The total that backlogged connections may read in one iteration. Reading it into fresh memory takes 2 ms. */
const iterationBytes = 1024 * 1024
/** A smaller read, such as the start of a large frame, does not end a connection's share of the iteration. */
const shareBytesMin = 16 * 1024
/** A larger frame is not latency-sensitive, and its pages may be untouched. It gets `receiveBytes` per iteration. */
const longFrameBytes = 4 * 1024 * 1024
/** On Windows, libuv can read a socket again in the same iteration after a read that did not fill the buffer. */
const rereadsAfterShortRead = process.platform === 'win32'

/**
 * Reads all connections of a thread into one shared buffer, which is safe because each read is handled synchronously. A new buffer per read
 * costs two to six times the CPU time, mostly in garbage collection. Only the remainder of a large frame is read directly into its
 * destination (`nextReadBuffer`).
 *
 * Node supports this (`onread`) only for outgoing sockets. An accepted socket's handle is therefore wrapped in a new socket, through an
 * undocumented interface. If the handle looks unfamiliar or the trial at start fails, the socket stays as it is and delivers `data` events.
 *
 * Reads per iteration are limited, so that a sender of 100 MB does not delay other connections. The event loop alone would read 8 MB from
 * each.
 */
export class SocketReader {
  private readonly buffer: Buffer
  private readonly receivers = new WeakMap<Socket, Receiver>()
  private bytesInIteration = 0
  /** Sockets that resume reading in the next iteration. */
  private waiting: Socket[] = []

  /** A connection that must wait for memory keeps what it has read, up to `bufferBytes`. */
  constructor(bufferBytes = receiveBytes) {
    this.buffer = Buffer.allocUnsafeSlow(bufferBytes)
  }

  /** The `onread` option for an outgoing socket. `socketOf` returns that socket. */
  onReadOptions(socketOf: () => Socket | null, countsShortReads = rereadsAfterShortRead): OnReadOpts {
    let target: Buffer = this.buffer
    let receiver: Receiver | undefined
    let isLong = false
    return {
      buffer: () => {
        const offered = receiver?.nextReadBuffer?.() ?? null
        isLong = offered !== null && offered.length > longFrameBytes
        // Node 26.15 throws an uncaught error if it is given a SharedArrayBuffer. The receiver then copies the bytes instead.
        const isDirect = offered !== null && !(offered.buffer instanceof SharedArrayBuffer)
        target = isDirect ? offered.subarray(0, isLong ? receiveBytes : directReadBytesMax) : this.buffer
        return target
      },
      callback: (count) => {
        const socket = socketOf()
        if (socket === null) return true
        receiver ??= this.receivers.get(socket)
        receiver?.onData(target.subarray(0, count))
        return (!countsShortReads && count < target.length) || this.mayContinue(socket, count, isLong)
      },
    }
  }

  private mayContinue(socket: Socket, count: number, isLong: boolean): boolean {
    if (this.bytesInIteration === 0) setImmediate(this.onNextIteration)
    this.bytesInIteration += count
    if (!isLong && (count < shareBytesMin || this.bytesInIteration + receiveBytes <= iterationBytes)) return true
    this.waiting.push(socket)
    return false
  }

  private readonly onNextIteration = (): void => {
    const { waiting } = this
    this.bytesInIteration = 0
    this.waiting = []
    // A socket that its owner has paused in the meantime is resumed by that owner.
    for (const socket of waiting) if (!socket.isPaused()) socket.resume()
  }

  /**
   * Makes a TLS socket decrypt into the shared buffer. Node ignores `onread` for a socket that wraps another, so this sets the same
   * internal fields. If they look unfamiliar, or data has already arrived, the socket delivers `data` events.
   */
  attach(socket: Socket): void {
    const handle: unknown = Reflect.get(socket, '_handle')
    const useUserBuffer: unknown = typeof handle === 'object' && handle !== null ? Reflect.get(handle, 'useUserBuffer') : undefined
    const symbols = Object.getOwnPropertySymbols(socket)
    const [buffer, generator, callback] = ['kBuffer', 'kBufferGen', 'kBufferCb'].map((name) =>
      symbols.find((it) => it.description === name),
    )
    if (typeof useUserBuffer !== 'function' || buffer === undefined || generator === undefined || callback === undefined) return
    if (socket.readableLength > 0 || !isEnabled('shared-tls-buffer')) return
    // TLS delivers one record at a time, whatever the size of the read.
    const options = this.onReadOptions(() => socket, false)
    Reflect.set(socket, buffer, this.buffer)
    Reflect.set(socket, generator, options.buffer)
    Reflect.set(socket, callback, Reflect.get(options, 'callback'))
    useUserBuffer.call(handle, this.buffer)
  }

  /** Starts reading. The socket must have gone through `onReadOptions`, `adoptSocket` or `attach`. */
  start(socket: Socket, receiver: Receiver): void {
    this.receivers.set(socket, receiver)
    socket.on('data', (bytes: Buffer) => receiver.onData(bytes))
    socket.resume()
  }
}

/** Wraps an accepted socket that has not read yet in a socket that uses the shared buffer. */
export function adoptSocket(reader: SocketReader, accepted: Socket): Socket {
  const handle: unknown = Reflect.get(accepted, '_handle')
  if (!isEnabled('shared-read-buffer') || typeof handle !== 'object' || handle === null || !('readStart' in handle)) return accepted
  let socket: Socket | null = null
  const options = {
    allowHalfOpen: false,
    handle: handle as unknown as BoundSocket,
    onread: reader.onReadOptions(() => socket),
    pauseOnCreate: true,
  }
  socket = new Socket(options)
  Reflect.set(accepted, '_handle', null)
  accepted.destroy()
  return socket
}
