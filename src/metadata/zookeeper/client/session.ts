import { withOwnBytes } from '../../../base/own-bytes.ts'
import { type Connection, NetworkError, type Timer } from '../../../base/ports.ts'
import type { Millis } from '../../../base/units.ts'
import { connectProblems } from './advice.ts'
import { type ConnectString } from './connect-string.ts'
import { responseBytesMax, requestBytesMax, requestsWaitingMax, type ZooKeeperOptions, type ZooKeeperPorts } from './options.ts'
import { RefusedHandshakes } from './refused-handshakes.ts'
import { SaslLogin } from './sasl-login.ts'
import { ServerList } from './server-list.ts'
import { type Outstanding, ServerLink, type ServerLinkEvents } from './server-link.ts'
import { Watched } from './watched.ts'
import { expectOp, type Response, type WatchEvent } from './wire/responses.ts'
import { type ConnectResponse, passwordBytes } from './wire/handshake.ts'
import { type Request, writeRequest, xids } from './wire/requests.ts'
import type { SessionState, ZooKeeperErrorCode } from './zookeeper.ts'

export interface SessionEvents {
  onSession(state: SessionState): void
  onWatch(event: WatchEvent): void
  /** Runs on each new connection, before queued requests are sent, until it has called `ready` once. After `fail` the client reconnects. */
  prepare(ready: () => void, fail: (problem: string) => void): void
}

type Callbacks = Pick<Outstanding, 'onResponse' | 'onError'>

const xidMax = 0x7fff_ffff
const closeMsMax: Millis = 1_000

/**
 * A ZooKeeper session, which outlives its connections.
 *
 *   new → connecting (dial, handshake, SASL login) → preparing (only the first time) → connected → connecting (connection lost) → …
 *   any state → ended (closed, reported as expired by a server, ahead of a restored ensemble, or authentication failed)
 *
 * Requests are queued while the session is not connected. A request in flight on a lost connection fails with `connectionLoss` and is not
 * resent. A write on a lost connection is never executed after a write on the next one, because the leader rejects writes from a server
 * that the session has left (org.apache.zookeeper.server.SessionTracker).
 */
export class Session {
  sessionId = 0n
  timeoutMs: Millis = 0
  /** See `ZooKeeper.connectProblem`. */
  problem: string | null = null
  readonly sasl: SaslLogin | null
  /** The send time of the last acknowledged request. */
  private acknowledgedAt: Millis = 0
  private password: Buffer = Buffer.alloc(passwordBytes)
  private lastZxid = 0n
  private readonly ports: ZooKeeperPorts
  private readonly options: ZooKeeperOptions
  private readonly events: SessionEvents
  private readonly servers: ServerList
  private readonly refusals: RefusedHandshakes
  private watched = new Watched()
  private state: 'new' | 'connecting' | 'preparing' | 'connected' | 'ended' = 'new'
  private isPrepared = false
  private endedBy: ZooKeeperErrorCode = 'sessionExpired'
  private link: ServerLink | null = null
  /** When the handshake of `link` completed; null until then. */
  private linkOpenedAt: Millis | null = null
  private queued: Outstanding[] = []
  /** The time for the next attempt to create the session. That is a write, which waits for the ensemble's disks, so the time doubles. */
  private creationMs: Millis = 0
  private dialledAt: Millis = 0
  private nextXid = 1
  private pause: Timer | null = null
  private closing: Promise<void> | null = null

  constructor(ports: ZooKeeperPorts, options: ZooKeeperOptions, servers: ConnectString['servers'], events: SessionEvents) {
    this.ports = ports
    this.options = options
    this.events = events
    this.servers = new ServerList(servers, ports.entropy)
    this.refusals = new RefusedHandshakes(servers.length)
    this.sasl = options.sasl === undefined ? null : new SaslLogin(options.sasl, ports.entropy)
  }

  get expiresAt(): Millis {
    return this.timeoutMs === 0 ? 0 : this.acknowledgedAt + this.timeoutMs
  }

  private get hasTimedOut(): boolean {
    return this.lastZxid > 0n && this.ports.clock.mono() > this.expiresAt
  }

  start(): void {
    if (this.state !== 'new') return
    this.state = 'connecting'
    this.dial()
  }

  /** Requests are sent in call order. `onResponse` and `onError` run in the same order, synchronously when the response is parsed. */
  send(request: Request, { onResponse, onError }: Callbacks): void {
    if (this.state === 'ended' || this.closing !== null) return onError(this.endedBy)
    if (this.queued.length + (this.link?.waiting ?? 0) >= (this.options.requestsWaitingMax ?? requestsWaitingMax))
      return onError('systemError')
    const pending = this.outstanding(request, { onResponse, onError })
    if (pending.frame.length - 4 > (this.options.requestBytesMax ?? requestBytesMax)) return onError('badArguments')
    if (this.state === 'connected') this.link?.send(pending)
    else this.queued.push(pending)
  }

  /** Sends a request ahead of the queue. For use in `prepare`. */
  sendFirst(request: Request, send: Callbacks): void {
    if (this.link === null) send.onError('connectionLoss')
    else this.link.send(this.outstanding(request, send))
  }

  close(): Promise<void> {
    this.closing ??= this.state === 'connected' ? this.closeSession() : Promise.resolve(this.end('sessionExpired'))
    return this.closing
  }

  private outstanding(request: Request, { onResponse, onError }: Callbacks): Outstanding {
    const xid = this.nextXid
    this.nextXid = xid === xidMax ? 1 : xid + 1
    return { xid, request, frame: writeRequest(xid, request), onResponse, onError }
  }

  private closeSession(): Promise<void> {
    return new Promise((resolve) => {
      const done = (): void => {
        timer.cancel()
        this.end('sessionExpired')
        resolve()
      }
      const timer = this.ports.clock.after(Math.min(closeMsMax, this.timeoutMs / 3), done)
      this.link?.send(this.outstanding({ op: 'closeSession' }, { onResponse: done, onError: done }))
    })
  }

  private end(code: ZooKeeperErrorCode): void {
    if (this.state === 'ended') return
    this.state = 'ended'
    this.endedBy = code
    this.pause?.cancel()
    const { link, queued } = this
    this.link = null
    this.queued = []
    link?.destroy()
    for (const { onError } of queued) onError(code)
  }

  private dial(): void {
    const { server, attemptMs } = this.servers.next(this.timeoutMs === 0 ? this.options.sessionTimeoutMs : this.timeoutMs)
    const deadline = this.ports.clock.mono() + Math.max(attemptMs, this.sessionId === 0n ? this.creationMs : 0)
    this.ports.network.dial(server.host, server.port, { timeoutMs: attemptMs }).then(
      (connection) => this.onDialled(connection, Math.max(1, deadline - this.ports.clock.mono())),
      (error: unknown) => {
        if (!(error instanceof NetworkError)) throw error
        this.dialAgain()
      },
    )
  }

  private dialAgain(): void {
    if (this.state === 'ended') return
    this.state = 'connecting'
    this.pause = this.ports.clock.after(this.servers.pauseMs(), () => {
      if (this.state === 'connecting') this.dial()
    })
  }

  private onDialled(connection: Connection, handshakeMs: Millis): void {
    if (this.state === 'ended') {
      connection.start({ onData: () => {}, onDrain: () => {}, onClose: () => {} })
      return connection.destroy()
    }
    this.dialledAt = this.ports.clock.mono()
    const handshake = {
      lastZxidSeen: this.refusals.startAttempt(this.hasTimedOut) === 'probe' ? 0n : this.lastZxid,
      timeoutMs: Math.round(this.options.sessionTimeoutMs),
      sessionId: this.sessionId,
      password: this.password,
      // A read-only server identifies itself only to a client that accepts one. It must not see an existing session, which it could report as expired.
      readOnly: this.sessionId === 0n,
    }
    this.linkOpenedAt = null
    const options = { handshake, handshakeMs, responseBytesMax: this.options.responseBytesMax ?? responseBytesMax }
    const link: ServerLink = new ServerLink(
      this.ports.clock,
      connection,
      options,
      this.linkEvents(() => link),
    )
    this.link = link
  }

  private linkEvents(link: () => ServerLink): ServerLinkEvents {
    return {
      onHandshake: (response, sentAt) => this.onHandshake(link(), response, sentAt),
      onAcknowledged: (sentAt) => void (this.acknowledgedAt = Math.max(this.acknowledgedAt, sentAt)),
      onCompleted: (request, zxid, result) => this.onCompleted(request, zxid, result),
      onEvent: (event) => this.onEvent(event),
      onAuthFailed: (code) => this.onAuthFailed(code),
      onWatchesUnsupported: () => void (this.watched = new Watched()),
      onLost: (unsent) => {
        this.creationMs = Math.min(2 * (this.ports.clock.mono() - this.dialledAt), this.options.sessionTimeoutMs)
        this.onLost(unsent)
      },
    }
  }

  private onHandshake(link: ServerLink, response: ConnectResponse, sentAt: Millis): void {
    if (response.timeoutMs <= 0) return this.endBy('expired', 'sessionExpired')
    this.linkOpenedAt = this.ports.clock.mono()
    if (this.refusals.onAccepted() === 'probe') return link.destroy()
    if (response.readOnly) return this.giveUp(link, connectProblems.readOnly)
    this.servers.onConnected()
    this.sessionId = response.sessionId
    this.password = withOwnBytes(response.password)
    this.timeoutMs = response.timeoutMs
    this.acknowledgedAt = Math.max(this.acknowledgedAt, sentAt)
    link.open(response.timeoutMs)
    if (this.sasl === null) return this.afterLogin(link)
    this.sasl.start({
      send: (token, onToken, onError) =>
        this.sendFirst({ op: 'sasl', token }, { onResponse: (it) => onToken(expectOp(it, 'sasl').token), onError }),
      proceed: () => this.afterLogin(link),
      reconnect: () => link.destroy(),
      endSession: () => this.onAuthFailed('authFailed'),
    })
  }

  private onAuthFailed(code: 'authFailed' | 'authRequired'): void {
    this.problem = this.sasl?.problem ?? connectProblems[code]
    this.endBy('authFailed', code)
  }

  private afterLogin(link: ServerLink): void {
    this.rearm(link)
    if (this.sasl?.problem === undefined) return this.prepare(link)
    // Only a request shows whether the server admits this client without SASL. The link reports a refusal.
    const onError = (code: ZooKeeperErrorCode): void => {
      if (code === 'noAuth') this.prepare(link)
      else if (code !== 'authRequired') link.destroy()
    }
    this.sendFirst({ op: 'exists', path: '/', watch: false }, { onResponse: () => this.prepare(link), onError })
  }

  private prepare(link: ServerLink): void {
    if (this.isPrepared) return this.onReady(link)
    this.state = 'preparing'
    const ready = (): void => {
      this.isPrepared = true
      this.onReady(link)
    }
    this.events.prepare(ready, (problem) => this.giveUp(link, problem))
  }

  private giveUp(link: ServerLink, problem: string): void {
    this.problem = problem
    link.destroy()
  }

  /** Sends the credentials and watches before anything else, so that missed watch events arrive before any read. */
  private rearm(link: ServerLink): void {
    const { digest } = this.options
    if (digest !== undefined) link.sendControl(xids.auth, { op: 'auth', scheme: 'digest', auth: Buffer.from(digest) })
    for (const watches of this.watched.toSet(this.lastZxid)) link.sendControl(xids.setWatches, { op: 'setWatches', watches })
  }

  private onReady(link: ServerLink): void {
    if (this.link !== link || this.state === 'ended') return
    this.state = 'connected'
    this.problem = null
    const { queued } = this
    this.queued = []
    for (const pending of queued) link.send(pending)
    this.events.onSession('connected')
  }

  private onCompleted(request: Request, zxid: bigint, result: Response | ZooKeeperErrorCode): void {
    if (zxid > this.lastZxid) this.lastZxid = zxid
    if (result === 'noNode') this.watched.onMissing(request)
    else if (typeof result !== 'string') this.watched.onResponse(request, result)
  }

  private onEvent(event: WatchEvent): void {
    if (this.state === 'ended') return
    this.watched.onEvent(event)
    this.events.onWatch(event)
  }

  private onLost(unsent: readonly Outstanding[]): void {
    this.link = null
    if (this.state === 'ended') return rejectAll(unsent, this.endedBy)
    if (this.linkOpenedAt === null && this.refusals.onRefused() === 'ensembleIsBehind') {
      rejectAll(unsent, 'sessionExpired')
      return this.endBy('expired', 'sessionExpired')
    }
    if (this.linkOpenedAt === null) this.problem = connectProblems.noHandshake
    else this.servers.onDisconnected(this.ports.clock.mono() - this.linkOpenedAt)
    const wasConnected = this.state === 'connected'
    // Requests of `prepare` are not queued again, because it restarts on the next connection.
    if (wasConnected) this.queued = [...unsent, ...this.queued]
    else rejectAll(unsent, 'connectionLoss')
    this.dialAgain()
    if (wasConnected) this.events.onSession('disconnected')
  }

  private endBy(state: SessionState, code: ZooKeeperErrorCode): void {
    if (this.state === 'ended') return
    this.end(code)
    this.events.onSession(state)
  }
}

function rejectAll(outstanding: readonly Outstanding[], code: ZooKeeperErrorCode): void {
  for (const { onError } of outstanding) onError(code)
}
