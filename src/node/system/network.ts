import { connect, createServer, type Socket } from 'node:net'
import { assert } from '../../base/assert.ts'
import { type Connection, type ConnectionBudget, type Listener, type Log, type Network, NetworkError } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import type { DescriptorShortage } from '../../log/descriptors/descriptor-shortage.ts'
import { SocketReader } from './socket-reader.ts'
import { SendBuffers } from './send-buffers.ts'
import { type Receiver, SocketConnection } from './socket-connection.ts'

const smallBytesMax = 1_024
const outOfDescriptorsCodes: ReadonlySet<string> = new Set(['EMFILE', 'ENFILE'])
const lookupFailedCodes: ReadonlySet<string> = new Set(['ENOTFOUND', 'EAI_AGAIN', 'EBUSY'])
/** TCP keep-alive eventually detects a dead peer machine, even on an idle connection. */
const keepAliveAfterMs: Millis = 10_000
/**
 * For outgoing connections. A machine that rebooted after a power loss resets a stale connection only when it receives a packet on it.
 * Without early keep-alive probes, a caller waiting on a long-poll fetch would have to wait for its timeout.
 */
export const dialledKeepAliveAfterMs: Millis = 1_000

export interface SystemNetworkOptions {
  readonly backlog?: number
  readonly buffers?: SendBuffers
  /** Outgoing connections are counted in it, but never refused. */
  readonly budget?: ConnectionBudget
  readonly descriptors?: DescriptorShortage
}

/** TCP through node:net. All connections share one receive buffer (`SocketReader`), and sent buffers are reused (`SendBuffers`). */
export class SystemNetwork implements Network {
  private readonly log: Log
  private readonly backlog: number
  private readonly buffers: SendBuffers
  private readonly budget: ConnectionBudget | undefined
  private readonly descriptors: DescriptorShortage | undefined
  private readonly reader = new SocketReader()

  /** `buffers` is shared with the disk whose data this network sends. */
  constructor(log: Log, { backlog = 511, buffers = new SendBuffers(), budget, descriptors }: SystemNetworkOptions = {}) {
    this.log = log
    this.backlog = backlog
    this.buffers = buffers
    this.budget = budget
    this.descriptors = descriptors
  }

  dial(host: string, port: number, options: { readonly timeoutMs: Millis }): Promise<Connection> {
    return new Promise((resolve, reject) => {
      const onread = this.reader.onReadOptions(() => socket)
      const socket: Socket = connect({ host, port, noDelay: true, keepAlive: true, keepAliveInitialDelay: dialledKeepAliveAfterMs, onread })
      this.budget?.add('node', 1)
      socket.once('close', () => this.budget?.add('node', -1))
      const refuse = (error: Error): void => {
        clearTimeout(timer)
        socket.destroy()
        reject(this.maybeFreeDescriptors(networkError(error, `dial ${host}:${port}`)))
      }
      const timer = setTimeout(
        () => refuse(new NetworkError('ETIMEDOUT', `dial ${host}:${port}: no connection within ${options.timeoutMs} ms`)),
        options.timeoutMs,
      )
      timer.unref()
      socket.once('error', refuse)
      socket.once('connect', () => {
        clearTimeout(timer)
        socket.off('error', refuse)
        socket.pause()
        resolve(new SystemConnection(socket, { host, port }, this.reader, this.buffers))
      })
    })
  }

  listen(host: string, port: number, onConnection: (connection: Connection) => void): Promise<Listener> {
    return new Promise((resolve, reject) => {
      const options = { noDelay: true, keepAlive: true, keepAliveInitialDelay: keepAliveAfterMs, pauseOnConnect: true }
      const server = createServer(options, (socket) => {
        const { remoteAddress, remotePort } = socket
        // The peer reset the connection before it was accepted.
        if (remoteAddress === undefined || remotePort === undefined) return void socket.on('error', () => {}).destroy()
        const remote = { host: plainAddress(remoteAddress), port: remotePort }
        onConnection(new SystemConnection(this.reader.adopt(socket), remote, this.reader, this.buffers))
      })
      server.once('error', (error) => reject(networkError(error, `listen ${host}:${port}`)))
      server.listen({ ...(host === '' ? {} : { host }), port, backlog: this.backlog, exclusive: true }, () => {
        server.on('error', (error) => {
          const failure = this.maybeFreeDescriptors(networkError(error, `accept on port ${port}`))
          if (!outOfDescriptorsCodes.has(failure.code))
            this.log.write('error', 'accept-failed', `Failed to accept a connection on port ${port}: ${error.message}.`)
        })
        const address = server.address()
        assert(address !== null && typeof address === 'object', 'a TCP server has an address')
        // Does not wait for open connections, which the listener does not own.
        const close = (): Promise<void> => {
          server.close()
          return Promise.resolve()
        }
        resolve({ host: address.address, port: address.port, close })
      })
    })
  }

  /** Lets the next attempt succeed. A host name lookup without descriptors fails with codes of its own, so those are checked too. */
  private maybeFreeDescriptors(error: NetworkError): NetworkError {
    if (outOfDescriptorsCodes.has(error.code) || lookupFailedCodes.has(error.code)) this.descriptors?.tryToFree('a socket')
    return error
  }
}

/** Converts an IPv4-mapped IPv6 address to plain IPv4. */
function plainAddress(address: string): string {
  return address.startsWith('::ffff:') ? address.slice(7) : address
}

function networkError(error: Error, action: string): NetworkError {
  if (error instanceof NetworkError) return error
  const code = (error as NodeJS.ErrnoException).code ?? 'EUNKNOWN'
  return new NetworkError(code, `${action}: ${error.message === '' ? code : error.message}`)
}

/** Concatenates runs of small buffers, which is cheaper than passing each through the stream. */
function withSmallJoined(buffers: readonly Buffer[]): Buffer[] {
  const pieces: Buffer[] = []
  for (let at = 0; at < buffers.length;) {
    let bytes = 0
    let end = at
    for (let next = buffers[end]; next !== undefined && next.length <= smallBytesMax; next = buffers[end]) {
      bytes += next.length
      end += 1
    }
    if (end - at > 1) pieces.push(Buffer.concat(buffers.slice(at, end), bytes))
    else pieces.push(...buffers.slice(at, at + 1))
    at = Math.max(end, at + 1)
  }
  return pieces
}

class SystemConnection extends SocketConnection {
  private readonly reader: SocketReader
  private readonly buffers: SendBuffers

  constructor(socket: Socket, remote: { readonly host: string; readonly port: number }, reader: SocketReader, buffers: SendBuffers) {
    super(socket, remote)
    this.reader = reader
    this.buffers = buffers
  }

  protected startReading(receiver: Receiver): void {
    this.reader.start(this.socket, receiver)
  }

  /** A buffer that was not sent completely is left to the garbage collector. */
  protected writeOut(buffers: readonly Buffer[]): void {
    const pieces = withSmallJoined(buffers)
    const pooled = pieces.filter((piece) => this.buffers.isTracked(piece))
    if (pooled.length === 0) this.send(pieces)
    else this.send(pieces, () => pooled.forEach((piece) => this.buffers.release(piece)))
  }
}
