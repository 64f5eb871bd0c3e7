import type { Socket } from 'node:net'
import { createServer, type Server, type TLSSocket } from 'node:tls'
import { assert } from '../../base/assert.ts'
import type { Piece } from '../../base/file-range.ts'
import { type Clock, type Connection, type ConnectionEvents, type Timer, tlsFailedCode } from '../../base/ports.ts'
import { setServerContext, tcpSocketOf } from '../../base/tls-server-internals.ts'
import type { ClientAuth } from '../../base/tls-settings.ts'
import type { Millis } from '../../base/units.ts'
import { protocolOfFirstBytes } from '../../protocol/first-bytes.ts'
import type { RemoteAddress } from '../system/socket-connection.ts'
import type { SocketBuffers } from '../system/system-connection.ts'
import type { Credentials } from './credentials.ts'
import { peerOf } from './client-certificate.ts'
import { certificateFailure, handshakeFailure } from './handshake-failures.ts'
import { TlsConnection } from './tls-connection.ts'
import { serveTrial, type TrialKind, trialKindOf } from './trial-handshake.ts'

export interface HandshakeLimits {
  /** From accepting a connection to the end of its handshake. */
  readonly handshakeMsMax: Millis
  /** Per listener. Beyond it the oldest handshake is closed, so that silent peers cannot keep others out. */
  readonly handshakesMax: number
}

/** The time is the default of `socket.connection.setup.timeout.max.ms`, so that the server does not give up before a slow client does. */
const defaultLimits: HandshakeLimits = { handshakeMsMax: 30_000, handshakesMax: 4_096 }
const handshakeRecordType = 0x16

export interface AcceptorDeps {
  readonly clock: Pick<Clock, 'after'>
  readonly credentials: { readonly current: Credentials }
  /** For a controller's trial handshake with a broker. */
  readonly controllerCredentials?: () => Credentials | undefined
  readonly shared: SocketBuffers
}

/** The server side of TLS for one listener. */
export class TlsAcceptor {
  readonly deps: AcceptorDeps
  readonly limits: HandshakeLimits
  /** By TCP socket, oldest first. */
  readonly handshakes = new Map<Socket, AcceptedConnection>()
  private cached: { readonly credentials: Credentials; readonly server: Server } | null = null

  constructor(deps: AcceptorDeps, limits = defaultLimits) {
    this.deps = deps
    this.limits = limits
  }

  /** `tcp` must be paused. The handshake begins with `start`, so a connection that a limit refuses costs no cryptography. */
  accept(tcp: Socket, remote: RemoteAddress): Connection & { reset(): void } {
    return new AcceptedConnection(this, tcp, remote)
  }

  /** Never listens; it only performs handshakes. New credentials get a new server, so no session of the old ones can be resumed. */
  get server(): Server {
    const credentials = this.deps.credentials.current
    if (this.cached?.credentials === credentials) return this.cached.server
    const { clientAuth } = credentials.settings
    const server = createServer({
      ...credentials.serverOptions,
      requestCert: clientAuth !== 'none',
      rejectUnauthorized: clientAuth === 'required',
    })
    setServerContext(server, credentials.serverContext)
    const connectionOf = (socket: TLSSocket): AcceptedConnection | undefined => this.handshakes.get(tcpSocketOf(socket))
    server.on('secureConnection', (socket) => {
      const connection = connectionOf(socket)
      if (connection === undefined) socket.on('error', () => {}).destroy()
      else connection.onSecure(socket, clientAuth)
    })
    server.on('tlsClientError', (error, socket) => {
      const unverified: unknown = socket.authorizationError
      connectionOf(socket)?.fail(typeof unverified === 'string' ? certificateFailure('client', unverified) : handshakeFailure(error))
      socket.destroy()
    })
    this.cached = { credentials, server }
    return server
  }
}

/**
 * An accepted connection: silent → handshaking (the first bytes are a TLS record) → secure. Closing in the first state is not a failure,
 * because probes and load balancers do that. In the last state, every call goes to `secure`.
 */
class AcceptedConnection implements Connection {
  readonly remoteHost: string
  readonly remotePort: number
  readonly localPort: number
  readonly sendsFileRanges = true
  private readonly acceptor: TlsAcceptor
  private readonly tcp: Socket
  private events: ConnectionEvents | null = null
  private secure: TlsConnection | null = null
  private deadline: Timer | null = null
  private isSilent = true
  private isTrial = false
  private isPaused = false
  private hasFailed = false

  constructor(acceptor: TlsAcceptor, tcp: Socket, remote: RemoteAddress) {
    this.acceptor = acceptor
    this.tcp = tcp
    this.remoteHost = remote.host
    this.remotePort = remote.port
    this.localPort = tcp.localPort ?? 0
    tcp.on('error', () => {})
  }

  start(events: ConnectionEvents): void {
    assert(this.events === null, 'a connection is started once')
    this.events = events
    const { tcp } = this
    const { handshakes, limits, deps } = this.acceptor
    const [oldest] = handshakes.size >= limits.handshakesMax ? handshakes.values() : []
    oldest?.fail(`it was the oldest of ${limits.handshakesMax} unfinished handshakes`)
    handshakes.set(tcp, this)
    this.deadline = deps.clock.after(limits.handshakeMsMax, () => this.fail(`it did not finish within ${limits.handshakeMsMax} ms`))
    // Deferred, because the TLS socket reports the cause of a failure just after the TCP socket has closed.
    tcp.once('close', () => setImmediate(() => this.onTcpClosed()))
    tcp.once('data', (bytes: Buffer) => this.onFirstBytes(bytes)).resume()
  }

  private onFirstBytes(bytes: Buffer): void {
    this.isSilent = false
    if (bytes[0] === handshakeRecordType) {
      this.tcp.pause().unshift(bytes)
      const trial = trialKindOf(bytes)
      if (trial === null) this.acceptor.server.emit('connection', this.tcp)
      else this.onTrial(trial)
    } else if (protocolOfFirstBytes(bytes) === 'http') this.fail('the client sent an HTTP request, but this port serves the Kafka protocol')
    else this.fail("the client sent plaintext, but this listener uses TLS; set the client's security.protocol to SSL or SASL_SSL")
  }

  /** A trial never becomes secure, so it delivers no request. Its end is not a failure, and the handshake's limits apply to it. */
  private onTrial(kind: TrialKind): void {
    const { credentials, controllerCredentials } = this.acceptor.deps
    const tried = kind === 'listener' ? credentials.current : controllerCredentials?.()
    this.isTrial = true
    if (tried === undefined) this.tcp.destroy()
    else serveTrial(this.tcp, kind, tried)
  }

  onSecure(socket: TLSSocket, clientAuth: ClientAuth): void {
    socket.on('error', () => {})
    const peer = peerOf(socket)
    if ('problem' in peer) return this.fail(peer.problem)
    const { subject } = peer
    if (subject === null && clientAuth === 'required') return this.fail('the client sent no certificate')
    const { events } = this
    assert(events !== null, 'the handshake begins with start')
    this.leaveHandshake()
    this.secure = new TlsConnection(socket, this.tcp, { host: this.remoteHost, port: this.remotePort }, this.acceptor.deps.shared)
    this.secure.start(events)
    if (this.isPaused) this.secure.pause()
    events.onHandshake?.(subject)
  }

  fail(cause: string): void {
    if (!this.leaveHandshake()) return
    this.hasFailed = !this.isSilent && !this.isTrial
    if (this.hasFailed) this.events?.onHandshakeFailed?.(cause)
    this.tcp.destroy()
  }

  private onTcpClosed(): void {
    if (this.secure !== null) return
    this.fail('the client closed the connection')
    this.events?.onClose(this.hasFailed ? tlsFailedCode : null)
  }

  /** Returns false if the handshake has already ended. */
  private leaveHandshake(): boolean {
    this.deadline?.cancel()
    return this.acceptor.handshakes.delete(this.tcp)
  }

  write(buffers: readonly Piece[]): boolean {
    assert(this.secure !== null || this.tcp.destroyed, 'a server writes only after it has received data')
    return this.secure?.write(buffers) ?? true
  }

  pendingBytes(): number {
    return this.secure?.pendingBytes() ?? 0
  }

  pause(): void {
    this.isPaused = true
    // Defers the handshake, so that a connection rate also limits the cryptography.
    if (this.isSilent) this.tcp.pause()
    this.secure?.pause()
  }

  resume(): void {
    this.isPaused = false
    if (this.isSilent) this.tcp.resume()
    this.secure?.resume()
  }

  end(): void {
    if (this.secure === null) this.destroy()
    else this.secure.end()
  }

  destroy(): void {
    this.leaveHandshake()
    ;(this.secure ?? this.tcp).destroy()
  }

  reset(): void {
    if (this.secure === null) this.destroy()
    else this.secure.reset()
  }
}
