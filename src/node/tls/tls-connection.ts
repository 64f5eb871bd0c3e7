import { isIP, type Socket } from 'node:net'
import { connect, type SecureContext, type TLSSocket } from 'node:tls'
import type { Piece } from '../../base/file-range.ts'
import { NetworkError, tlsFailedCode } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import { clearTimeout, setTimeout } from '../system/real-timers.ts'
import type { Receiver, RemoteAddress } from '../system/socket-connection.ts'
import { type SocketBuffers, SystemConnection } from '../system/system-connection.ts'
import type { Credentials } from './credentials.ts'
import { dialFailureOf, handshakeFailure } from './handshake-failures.ts'

/** A write is encrypted at once, into memory of the same size. Longer writes are sliced, so that they delay no other connection. */
const longTlsWriteBytes = 2 * 1024 * 1024
/** Node.js joins the buffers of a write before it encrypts them. From this size, a separate write costs less than that copy. */
const ownWriteBytesMin = 768 * 1024
/** The default fetch size of one partition. */
const ownWriteBytesMax = 1024 * 1024
/** The most plain text in one TLS record. */
const recordBytes = 16 * 1024

/** A connection after its handshake. Smaller buffers of one write are encrypted together, so they fill whole TLS records. */
export class TlsConnection extends SystemConnection {
  protected override longWriteBytes = longTlsWriteBytes
  private readonly tcp: Socket

  constructor(socket: TLSSocket, tcp: Socket, remote: RemoteAddress, shared: SocketBuffers) {
    super(socket, remote, shared)
    this.tcp = tcp
    // Node keeps the memory of a connection's largest write until the connection closes.
    const { socketBytes = Infinity } = shared
    if (socketBytes < this.sliceBytes)
      this.longWriteBytes = this.sliceBytes = Math.max(1, Math.floor(socketBytes / recordBytes)) * recordBytes
    else this.isOwnSlice = ({ length }) => length >= ownWriteBytesMin && length <= ownWriteBytesMax
    this.copying = { pool: shared.buffers, bytesMax: Math.min(this.longWriteBytes, ownWriteBytesMax) }
    // A TLS error after the handshake, such as a corrupt record or an alert, does not close the socket by itself.
    socket.on('error', () => socket.destroy())
  }

  protected override startReading(receiver: Receiver): void {
    this.shared.reader.attach(this.socket)
    super.startReading(receiver)
  }

  /** An empty write would make Node.js deliver input from within this call, into the shared buffer that a caller may be reading. */
  protected override writeOut(buffers: readonly Piece[]): void {
    super.writeOut(buffers.filter((it) => it.length > 0))
  }

  override reset(): void {
    if (this.socket.writable) this.tcp.resetAndDestroy()
    else this.socket.destroy()
  }
}

/** The latest session ticket of each server, by address. Reloaded stores have a new context, so they resume no session. */
const sessions = new WeakMap<SecureContext, Map<string, Buffer>>()

/** Performs the client's handshake on a connected socket. On failure, destroys the socket and rejects with NetworkError. */
export function secureOutgoing(
  tcp: Socket,
  remote: RemoteAddress,
  { clientContext, settings }: Credentials,
  timeoutMs: Millis,
  shared: SocketBuffers,
  onStarted?: (abort: () => void) => void,
): Promise<TlsConnection> {
  return new Promise((resolve, reject) => {
    const { host, port } = remote
    const address = `${host}:${port}`
    const known = sessions.getOrInsertComputed(clientContext, () => new Map<string, Buffer>())
    const session = known.get(address)
    // RFC 8446 recommends using a ticket once. Each connection brings a new one.
    known.delete(address)
    const socket = connect({
      ...(session === undefined ? {} : { session }),
      socket: tcp,
      host,
      secureContext: clientContext,
      rejectUnauthorized: true,
      // SNI does not allow IP addresses.
      ...(isIP(host) === 0 ? { servername: host } : {}),
      ...(settings.checksHostName ? {} : { checkServerIdentity: () => undefined }),
    })
    const fail = (code: string, cause: string, systemCode?: string): void => {
      clearTimeout(timer)
      socket.destroy()
      reject(Object.assign(new NetworkError(code, `dial ${host}:${port}: ${cause}`, dialFailureOf(systemCode)), { cause: systemCode }))
    }
    const timer = setTimeout(() => fail('ETIMEDOUT', `no TLS handshake within ${Math.round(timeoutMs)} ms`), timeoutMs).unref()
    const onError = (error: NodeJS.ErrnoException): void => fail(tlsFailedCode, handshakeFailure(error), error.code)
    socket.on('error', onError)
    onStarted?.(() => fail('ETIMEDOUT', 'the TLS handshake was cancelled'))
    socket.on('session', (ticket: Buffer) => {
      if (socket.authorized) known.set(address, ticket)
    })
    socket.once('secureConnect', () => {
      clearTimeout(timer)
      socket.off('error', onError)
      resolve(new TlsConnection(socket, tcp, remote, shared))
    })
  })
}
