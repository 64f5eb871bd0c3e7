import type { Piece } from '../../base/file-range.ts'
import type { BorrowedBytes } from '../../base/borrowed.ts'
import type { LogEvent } from '../../base/log-events.ts'
import { assert } from '../../base/assert.ts'
import type { ContainedErrors } from '../../base/containment.ts'
import type { Connection, Timer } from '../../base/ports.ts'
import { LinkedList } from '../../base/linked-list.ts'
import { withLast } from '../../base/lists.ts'
import type { Millis } from '../../base/units.ts'
import { apis, type ListenerKind } from '../../protocol/apis.ts'
import { protocolOfFirstBytes } from '../../protocol/first-bytes.ts'
import { FrameAssembler } from '../../protocol/frame-assembler.ts'
import { frameSizeBytes } from '../../protocol/frames.ts'
import { canonicalAddress } from '../../protocol/inet-address.ts'
import { MalformedError } from '../../protocol/reader.ts'
import { anonymous, type Principal, userPrincipal } from '../security/principal.ts'
import type { Admission } from './admission.ts'
import { dispatch, UnsupportedRequestError } from './dispatch.ts'
import type { ResponseMemory, ConnectionContext, HandlerTable } from './handlers.ts'
import type { ServerLimits } from './limits.ts'
import { truncated } from './list-connections.ts'
import type { ListenerSecurity } from './listener-security.ts'
import type { ListenerTls } from './listener-tls.ts'
import type { MemoryBudget } from './memory-budget.ts'
import { type InFlightRequest, InFlightRequests } from './in-flight-requests.ts'
import type { ConnectionCounts, RequestMetrics, RequestTimes } from './request-metrics.ts'
import type { SaslListener } from './sasl-listener.ts'
import { SaslSession } from './sasl-session.ts'
import type { NodeQuotas } from './throttling/request-throttle.ts'
import type { TimeBudget } from './time-budget.ts'

/** The listener's services for its connections. */
export interface ConnectionHost {
  readonly listenerName: string
  readonly listenerKind: ListenerKind
  readonly limits: ServerLimits
  readonly admission: Admission
  readonly tls: ListenerTls | undefined
  readonly security: ListenerSecurity
  readonly handlers: HandlerTable
  readonly memory: MemoryBudget
  readonly timeBudget: TimeBudget
  readonly metrics: RequestMetrics
  readonly counts: ConnectionCounts
  readonly containedErrors: ContainedErrors
  now(): Millis
  after(delayMs: Millis, run: () => void): Timer
  /** Calls the connection's `flush` at the end of the event-loop iteration. */
  flushLater(connection: ServerConnection): void
  /** Logs one line, subject to a rate limit. */
  report(level: 'info' | 'warn', event: LogEvent, message: string): void
  onClosed(connection: ServerConnection): void
}

/** A dispatched request. It stays queued until its response and all earlier ones are ready. */
interface Slot extends InFlightRequest, RequestTimes {
  readonly receivedAt: Millis
  handledAt: Millis
  respondedAt: Millis
  /** Undefined while the request is pending, and empty if it has no response. */
  response: readonly Piece[] | undefined
  responseBytes: number
}

const emptyResponse: readonly Piece[] = []
/** A silent client keeps the memory for its partial request this long while others wait. It is well below their request timeouts. */
const silentReservationMsMax: Millis = 10_000
const disconnectGraceMs: Millis = 100
/** A user who deletes its own credential gets this long to receive the response. */
const ownDeletionGraceMs: Millis = 30_000
const readAheadBytesMax = 8 * 1024
const wrongProtocolCauses = {
  http: 'the client sent an HTTP request, but this port serves the Kafka protocol',
  tls: "the client started a TLS handshake, but this listener does not use TLS; correct the client's security.protocol or port",
}

/**
 * One accepted connection. open → draining (no more requests are read, responses are sent) → ending (the last bytes are sent) → closed. Any
 * state goes directly to closed if the peer disconnects, violates the protocol or exceeds a limit.
 *
 * Invariants:
 *  1. Responses are sent in request order: only a prefix of `slots` ever moves to `outgoing`.
 *  2. A request is dispatched only while `inFlight` has capacity, unsent responses are below `pendingResponseBytesMax`, and the
 *     memory and time budgets allow it. Otherwise reading pauses until a response, a drain or a budget removes the obstacle.
 *  3. Every byte charged to `memory` is released exactly once. The `charged*` fields and `inFlight` track the amounts.
 */
export class ServerConnection implements ConnectionContext {
  readonly id: number
  readonly clientHost: string
  readonly canonicalHost: string
  readonly clientPort: number
  readonly localPort: number
  readonly listenerName: string
  readonly listenerKind: ListenerKind
  readonly sendsFileRanges: boolean
  readonly openedAt: Millis
  principal: Principal = anonymous
  /** Null without SASL, and before the login. */
  mechanism: string | null = null
  /** The first one that is not empty. */
  clientId = ''
  lastActivity: Millis
  softwareName = ''
  softwareVersion = ''
  wasClosedByPeer = false
  wasLost = false
  private readonly host: ConnectionHost
  private readonly connection: Connection
  private readonly assembler: FrameAssembler
  private readonly sasl: SaslSession | null
  /** True until the first SASL login. Its small frames bypass the memory budget, so they neither wait for other clients nor delay them. */
  private isLoggingIn: boolean
  private state: 'open' | 'draining' | 'ending' | 'closed' = 'open'
  private readonly slots: Slot[] = []
  private readonly inFlight: InFlightRequests
  private outgoing: Piece[] = []
  /** The requests whose responses are in `outgoing`. */
  private outgoingSlots: Slot[] = []
  /** The last write, until the socket has taken it. */
  private sending: { readonly slots: readonly Slot[]; readonly since: Millis } | null = null
  /** Bytes of the responses in `slots` and `outgoing`. */
  private unsentBytes = 0
  private awaitsDrain = false
  private flushDue = false
  private taking = false
  /** The number of active `blockRequests` calls. */
  private blocks = 0
  /** The number of those that watch for a close. */
  private watchingBlocks = 0
  private mute: { readonly until: Millis; readonly timer: Timer } | null = null
  /** Set by a Fetch from a registered broker. `Admission.isNode` applies earlier but grants less, because it rests on the client id. */
  private isFollower = false
  private hasSentBytes = false
  private hasSentRequest = false
  private pausedAt: Millis | null = null
  private resumedAt: Millis = 0
  private incompleteSince: Millis = 0
  private chargedIncomplete = 0
  /** With a strict budget, the size of the incomplete request once it is admitted. */
  private reservedBytes = 0
  private chargedUnread = 0
  private lastReadAt: Millis = 0
  private lastPending = 0
  private endingSince: Millis = 0
  private closers: LinkedList<() => void> | null = null
  private readonly resumeReading = (): void => this.takeRequests()

  constructor(host: ConnectionHost, connection: Connection, id: number) {
    this.host = host
    this.connection = connection
    this.id = id
    this.clientHost = connection.remoteHost
    this.canonicalHost = canonicalAddress(connection.remoteHost)
    this.clientPort = connection.remotePort
    this.localPort = connection.localPort
    this.listenerName = host.listenerName
    this.listenerKind = host.listenerKind
    this.sendsFileRanges = connection.sendsFileRanges === true
    const { sasl } = host.security
    this.sasl = sasl === undefined ? null : this.createSaslSession(sasl)
    this.isLoggingIn = sasl !== undefined
    this.assembler = new FrameAssembler(sasl?.frameBytesMax ?? host.limits.requestBytesMax)
    this.reserve(0)
    this.inFlight = new InFlightRequests(host.limits, host.memory)
    this.lastActivity = this.openedAt = host.now()
    connection.start({
      onData: (bytes) => this.onData(bytes),
      nextReadBuffer: () => (this.state === 'open' ? this.assembler.nextReadBuffer() : null),
      onHandshake: (peerSubject) => this.onHandshake(peerSubject),
      onHandshakeFailed: (cause) => this.onHandshakeFailed(cause),
      onDrain: () => this.onDrain(),
      onClose: (code) => {
        this.wasLost = this.state === 'open'
        this.wasClosedByPeer = code === null && this.wasLost
        this.closed()
      },
    })
  }

  private createSaslSession(listener: SaslListener): SaslSession {
    const { host } = this
    return new SaslSession(listener, {
      peer: `${this.clientHost}:${this.clientPort} on ${this.listenerName}`,
      dispatch: (frame) => dispatch(host.handlers, this, frame, host.now()),
      blockRequests: () => this.blockRequests(),
      onAuthenticated: (principal, mechanism, watch) => {
        this.principal = principal
        this.mechanism = mechanism
        this.isLoggingIn = false
        host.counts.authenticated += 1
        this.assembler.frameBytesMax = host.limits.requestBytesMax
        host.admission.onAuthenticated(this)
        host.security.scramLogins?.add(this, principal.name, mechanism)
        if (watch !== undefined) this.onClose(watch((present) => (present === null ? this.revoke() : void (this.principal = present))))
      },
      onReauthenticated: (principal) => void (this.principal = principal),
      drain: () => this.drain(),
      report: (level, event, message) => {
        if (event === 'authentication-failed') host.counts.authenticationFailed += 1
        host.report(level, event, message)
      },
    })
  }

  get isOpen(): boolean {
    return this.state === 'open' || this.state === 'draining'
  }

  /** Null until the SASL login has finished. */
  get user(): string | null {
    return this.isLoggingIn ? null : this.principal.name
  }

  get isPaused(): boolean {
    return this.pausedAt !== null
  }

  /** The number of responses that are ready but not written. */
  get unsentResponses(): number {
    return this.outgoingSlots.length + this.slots.filter(({ responseBytes }) => responseBytes > 0).length
  }

  /** The API key of each request whose handler is waiting. */
  waitingApiKeys(): number[] {
    return this.slots.filter(({ response }) => response === undefined).map(({ apiKey }) => apiKey)
  }

  countResponse(apiKey: number, response: object): void {
    this.host.metrics.of(apiKey, this.isFollower).onResponse(apiKey, response, this.isFollower, this.lastActivity)
  }

  get responseMemory(): ResponseMemory {
    return this.host.memory
  }

  /** Requests before the login belong to no user. Charging them to ANONYMOUS would let strangers delay every login. */
  get quotas(): NodeQuotas | undefined {
    return this.isLoggingIn ? undefined : this.host.security.quotas
  }

  onClose(run: () => void): () => void {
    if (!this.isOpen) {
      run()
      return () => {}
    }
    const node = (this.closers ??= new LinkedList()).add(run)
    return () => this.closers?.remove(node)
  }

  onClientId(clientId: string): void {
    if (this.clientId === '') this.clientId = truncated(clientId)
  }

  setClientSoftware(name: string, version: string): void {
    this.softwareName = name
    this.softwareVersion = version
  }

  blockRequests({ watchesForClose = false } = {}): () => void {
    let isBlocking = true
    this.blocks += 1
    if (watchesForClose) this.watchingBlocks += 1
    return () => {
      if (!isBlocking) return
      isBlocking = false
      this.blocks -= 1
      if (watchesForClose) this.watchingBlocks -= 1
      this.takeRequests()
    }
  }

  /** Leaves a new connection unread, including its TLS handshake, until the returned function is called. */
  blockReading(): () => void {
    const release = this.blockRequests()
    this.takeRequests()
    return () => {
      this.lastActivity = this.host.now()
      release()
    }
  }

  muteFor(durationMs: Millis): void {
    const until = this.host.now() + durationMs
    if (this.state !== 'open' || until <= (this.mute?.until ?? -Infinity)) return
    this.mute?.timer.cancel()
    const timer = this.host.after(durationMs, () => {
      this.mute = null
      if (this.chargedIncomplete > 0) this.host.memory.hasIncomplete(this, true)
      this.lastActivity = this.host.now()
      this.takeRequests()
    })
    this.mute = { until, timer }
  }

  exemptFromBudget(): void {
    this.isFollower = true
  }

  /** False for other nodes, whose votes, heartbeats and replication must not wait behind client traffic. */
  get isClient(): boolean {
    return !this.isFollower && (this.listenerKind === 'broker' || this.isLoggingIn)
  }

  private onHandshake(peerSubject: string | null): void {
    const userOf = this.host.tls?.userOf ?? null
    if (userOf !== null && peerSubject !== null) {
      const user = userOf(peerSubject)
      if (user === null) return this.onHandshakeFailed(`no rule of ssl.principal.mapping.rules matches ${JSON.stringify(peerSubject)}`)
      this.principal = userPrincipal(user)
    }
    if (this.sasl === null) this.host.counts.authenticated += 1
  }

  private onHandshakeFailed(cause: string): void {
    const from = `${this.clientHost}:${this.clientPort} on ${this.listenerName}`
    this.host.report('warn', 'tls-handshake-failed', `Failed authentication with ${from} (SSL handshake failed): ${cause}.`)
    this.host.counts.authenticationFailed += 1
    this.host.counts.closedForError += 1
    this.destroy()
  }

  private onData(bytes: BorrowedBytes): void {
    if (this.state !== 'open') return
    const wrongProtocol = this.hasSentBytes ? null : protocolOfFirstBytes(bytes)
    if (wrongProtocol !== null) return this.fail(new MalformedError(wrongProtocolCauses[wrongProtocol]))
    this.hasSentBytes = true
    this.lastActivity = this.lastReadAt = this.host.now()
    this.assembler.push(bytes)
    this.takeRequests()
  }

  private onDrain(): void {
    this.awaitsDrain = false
    this.lastActivity = this.host.now()
    this.onSent(this.lastActivity)
    this.flush()
    this.takeRequests()
  }

  /** Dispatches received requests as far as the limits allow, then pauses or resumes reading. */
  private takeRequests(): void {
    if (this.taking || this.state !== 'open') return
    this.taking = true
    try {
      while (this.mayTake()) {
        const frame = this.assembler.next()
        if (frame === null) break
        const begin = this.host.now()
        this.take(frame, begin)
        if (this.isClient) this.host.timeBudget.spend(this.host.now() - begin)
      }
    } catch (error) {
      this.fail(error)
    } finally {
      this.taking = false
    }
    this.assembler.copyUnread()
    if (this.state === 'open') {
      this.maybeReserve()
      this.chargeIncomplete()
      this.setReading()
    }
  }

  private mayTake(): boolean {
    if (this.state !== 'open' || this.blocks > 0 || this.mute !== null || this.inFlight.isFull) return false
    if (this.awaitsDrain || this.unsentBytes >= this.host.limits.pendingResponseBytesMax) return false
    if (this.awaitsTimeBudget || (this.isClient && this.inFlight.isFullForClient)) return false
    return this.hasMemory()
  }

  /** A node's ping must not queue behind clients, or a busy broker would seem to have a slow link. */
  private get awaitsTimeBudget(): boolean {
    return this.isClient && this.host.timeBudget.isSpent && !this.host.admission.isNode(this)
  }

  private maybeReserve(): void {
    const { assembler } = this
    if (assembler.allocation === 'received' && assembler.justifiesWholeFrame && !this.isLoggingIn && this.mayTake())
      this.reserve(assembler.claimedBytes)
  }

  private reserve(bytes: number): void {
    if (!this.host.memory.isStrict) return
    this.host.memory.addReserved(bytes - this.reservedBytes)
    this.reservedBytes = bytes
    this.assembler.allocation = bytes > 0 ? 'whole' : 'received'
  }

  private hasMemory(): boolean {
    if (this.reservedBytes > 0) return true
    if (this.isFollower || this.isLoggingIn || this.host.memory.admits(this, this.assembler.claimedBytes)) return true
    // A follower's first Fetch must not wait for the produces that wait for it.
    return this.host.admission.isNode(this)
  }

  /**
   * A paused socket does not report the peer's FIN, so a connection with a postponed request reads a little ahead. It stops at a Produce
   * request: a close discards unread requests, and a producer with acks=0 may close as soon as it has sent its records.
   */
  private mayReadAhead(): boolean {
    if (this.watchingBlocks === 0 || this.watchingBlocks < this.blocks) return false
    const unread = this.assembler.peekUnread(readAheadBytesMax)
    if (unread === null) return false
    for (let at = 0; at + frameSizeBytes + 2 <= unread.length; at += frameSizeBytes + unread.readUInt32BE(at))
      if (unread.readInt16BE(at + frameSizeBytes) === apis.produce.key) return false
    return true
  }

  private setReading(): void {
    if (this.mayTake() || this.mayReadAhead()) {
      if (this.pausedAt === null) return
      const now = this.host.now()
      // Time during which reading was paused does not count against the peer.
      this.incompleteSince += now - this.pausedAt
      this.pausedAt = null
      this.resumedAt = now
      this.connection.resume()
    } else {
      if (!this.hasMemory()) this.host.memory.onCapacity(this, this.resumeReading)
      if (this.awaitsTimeBudget) this.host.timeBudget.onRenewed(this.resumeReading)
      // When memory is exhausted, other connections wait for the oldest partial request. That must not be a muted one.
      if (this.mute !== null) this.host.memory.hasIncomplete(this, false)
      if (this.pausedAt !== null) return
      this.pausedAt = this.host.now()
      this.connection.pause()
    }
  }

  private chargeIncomplete(): void {
    const bytes = Math.max(this.assembler.incompleteBytes, this.reservedBytes)
    if (bytes === this.chargedIncomplete || this.isLoggingIn) return
    if (this.chargedIncomplete === 0) this.incompleteSince = this.lastActivity
    const change = bytes - this.chargedIncomplete
    this.chargedIncomplete = bytes
    this.host.memory.addIncomplete(change)
    this.host.memory.hasIncomplete(this, bytes > 0)
  }

  private releaseIncomplete(): void {
    this.reserve(0)
    if (this.chargedIncomplete === 0) return
    const bytes = this.chargedIncomplete
    this.chargedIncomplete = 0
    this.host.memory.addIncomplete(-bytes)
    this.host.memory.hasIncomplete(this, false)
  }

  private take(frame: BorrowedBytes, now: Millis): void {
    // A client id identifies a node only after the login.
    if (!this.hasSentRequest && !this.isLoggingIn) {
      const mayBeNode = (): boolean => this.host.security.isNode?.({ principal: this.principal, clientHost: this.canonicalHost }) ?? true
      if (!this.host.admission.onFirstRequest(this, frame, mayBeNode)) return this.releaseIncomplete()
      this.hasSentRequest = true
    }
    const slot: Slot = {
      apiKey: frame.length >= 2 ? frame.readInt16BE(0) : -1,
      apiVersion: frame.length >= 4 ? frame.readInt16BE(2) : -1,
      requestBytes: frame.length,
      receivedAt: this.lastActivity,
      readAt: this.lastReadAt,
      dispatchedAt: now,
      handledAt: now,
      respondedAt: now,
      response: undefined,
      responseBytes: 0,
    }
    this.slots.push(slot)
    this.inFlight.add(slot)
    // Only now, or a waiting connection would be admitted to the memory that this request still holds.
    this.releaseIncomplete()
    if (slot.apiKey === apis.saslHandshake.key && this.sasl === null) this.reportUnexpectedSasl()
    const response = this.sasl?.intercept(frame, slot.receivedAt) ?? dispatch(this.host.handlers, this, frame, slot.receivedAt)
    slot.handledAt = this.host.now()
    if (response instanceof Promise) {
      response.then(
        (later) => this.onResponse(slot, later, this.host.now()),
        (error: unknown) => this.fail(error),
      )
    } else {
      this.onResponse(slot, response, slot.handledAt)
    }
  }

  private reportUnexpectedSasl(): void {
    const from = `${this.clientHost}:${this.clientPort} on ${this.listenerName}`
    const remedy = `Set the client's security.protocol to ${this.host.tls === undefined ? 'PLAINTEXT' : 'SSL'}, or correct its port.`
    this.host.report('warn', 'unsupported-request', `Refused a SASL login from ${from}: this listener does not use SASL. ${remedy}`)
  }

  private onResponse(slot: Slot, response: readonly Piece[] | null, now: Millis): void {
    if (this.state === 'closed' || this.state === 'ending') return
    assert(slot.response === undefined, 'a request gets only one response')
    slot.response = response ?? emptyResponse
    for (const part of slot.response) slot.responseBytes += part.length
    this.unsentBytes += slot.responseBytes
    this.inFlight.remove(slot)
    this.lastActivity = slot.respondedAt = now
    this.chargeUnread()
    this.moveCompleted()
    this.takeRequests()
  }

  /** Invariant 1. */
  private moveCompleted(): void {
    for (let slot = this.slots[0]; slot?.response !== undefined; slot = this.slots[0]) {
      this.slots.shift()
      for (const piece of slot.response) this.outgoing = withLast(this.outgoing, piece)
      if (slot.responseBytes > 0) this.outgoingSlots = withLast(this.outgoingSlots, slot)
      else this.countRequest(slot, slot.respondedAt, slot.respondedAt)
    }
    if (this.outgoing.length > 0 || this.state === 'draining') this.flushSoon()
  }

  private flushSoon(): void {
    if (this.flushDue || this.awaitsDrain) return
    this.flushDue = true
    this.host.flushLater(this)
  }

  /** Sends all responses of this event-loop iteration in one write. */
  flush(): void {
    this.flushDue = false
    if (this.state === 'closed' || this.awaitsDrain) return
    if (this.outgoing.length > 0) {
      const buffers = this.outgoing
      this.outgoing = []
      for (const buffer of buffers) this.unsentBytes -= buffer.length
      this.sending = { slots: this.outgoingSlots, since: this.host.now() }
      this.outgoingSlots = []
      this.awaitsDrain = !this.connection.write(buffers)
      if (!this.awaitsDrain) this.onSent(this.host.now())
    }
    this.chargeUnread()
    if (this.state === 'draining' && this.slots.length === 0 && this.outgoing.length === 0) this.end()
    else if (this.pausedAt !== null) this.takeRequests()
  }

  private onSent(now: Millis): void {
    const { sending } = this
    this.sending = null
    if (sending !== null) for (const slot of sending.slots) this.countRequest(slot, sending.since, now)
  }

  private countRequest(slot: Slot, writtenAt: Millis, now: Millis): void {
    // A frame of a SASL exchange may be a bare token, without an API key.
    if (this.host.handlers.has(slot.apiKey)) this.host.metrics.of(slot.apiKey, this.isFollower).onSent(slot, writtenAt, now)
  }

  private chargeUnread(): void {
    const bytes = this.unsentBytes + (this.awaitsDrain ? this.connection.pendingBytes() : 0)
    const change = bytes - this.chargedUnread
    this.chargedUnread = bytes
    if (change !== 0) this.host.memory.addResponse(change)
  }

  /** Stops reading requests, and closes once the in-flight ones have their responses. */
  drain(): void {
    if (this.state !== 'open') return
    this.state = 'draining'
    this.connection.pause()
    if (this.slots.length === 0 && this.outgoing.length === 0) this.end()
  }

  disconnect(): void {
    this.drain()
    this.host.after(disconnectGraceMs, () => this.destroy())
  }

  /** The credential of the login no longer exists. A waiting fetch must not go on to return records, so it gets no time to finish. */
  revoke(): void {
    const waiting = new Set(this.waitingApiKeys())
    const isFetching = waiting.has(apis.fetch.key) || waiting.has(apis.shareFetch.key)
    if (isFetching || !waiting.has(apis.alterUserScramCredentials.key)) return this.disconnect()
    this.drain()
    const timer = this.host.after(ownDeletionGraceMs, () => this.destroy())
    this.onClose(() => timer.cancel())
  }

  private end(): void {
    this.state = 'ending'
    this.endingSince = this.host.now()
    this.connection.end()
    this.runClosers()
  }

  private fail(error: unknown): void {
    const from = `from ${this.clientHost}:${this.clientPort} on ${this.listenerName}`
    if (error instanceof MalformedError || error instanceof UnsupportedRequestError) {
      const event = error instanceof MalformedError ? 'malformed-request' : 'unsupported-request'
      const phase = this.isLoggingIn ? ' before its SASL login' : ''
      if (this.isOpen) this.host.report('warn', event, `Closed the connection ${from}${phase}: ${error.message}.`)
    } else {
      this.host.containedErrors.report('request', `Closed the connection ${from}: a request failed with an unexpected error`, error)
    }
    if (this.isOpen) this.closeForError()
  }

  /** Sends the responses that are ready, but does not wait for a peer that is not reading. */
  private closeForError(): void {
    this.host.counts.closedForError += 1
    this.state = 'draining'
    this.slots.length = 0
    this.flush()
    if (this.awaitsDrain) this.destroy()
  }

  destroy(): void {
    if (this.state === 'closed') return
    this.connection.destroy()
    this.closed()
  }

  private closed(): void {
    if (this.state === 'closed') return
    this.state = 'closed'
    this.mute?.timer.cancel()
    const { memory } = this.host
    this.reserve(0)
    memory.forget(this)
    memory.addIncomplete(-this.chargedIncomplete)
    this.inFlight.abandon()
    memory.addResponse(-this.chargedUnread)
    this.chargedIncomplete = this.chargedUnread = 0
    this.slots.length = 0
    this.outgoing = []
    this.outgoingSlots = []
    this.sending = null
    this.runClosers()
    this.host.onClosed(this)
  }

  private runClosers(): void {
    const closers = this.closers
    this.closers = null
    if (closers !== null) for (const run of closers.values()) run()
  }

  /** Enforces the connection's time limits. Called periodically. */
  check(now: Millis): void {
    const { limits, memory } = this.host
    const pending = this.connection.pendingBytes()
    if (pending < this.lastPending) this.lastActivity = now
    this.lastPending = pending
    const quiet = now - this.lastActivity
    const from = `from ${this.clientHost}:${this.clientPort} on ${this.listenerName}`
    if (this.state === 'ending') {
      if (now - this.endingSince > limits.stalledReaderMsMax && quiet > limits.stalledReaderMsMax) this.destroy()
    } else if (this.isLoggingIn && this.sasl?.checkDeadline(now) === true) {
      this.destroy()
    } else if (this.incompleteTooLong(now)) {
      const { incompleteBytes, claimedBytes } = this.assembler
      this.host.report(
        'warn',
        'incomplete-frame',
        `Closed the connection ${from}: received only ${incompleteBytes} bytes of a request of ${claimedBytes} bytes in ${Math.round(now - this.incompleteSince)} ms.`,
      )
      this.destroy()
    } else if (this.awaitsDrain && memory.responsesExceeded && quiet > limits.stalledReaderMsMax) {
      this.host.report(
        'warn',
        'stalled-reader',
        `Closed the connection ${from}: it is not reading its ${pending} bytes of responses, and response memory is exhausted.`,
      )
      this.destroy()
    } else if (limits.idleMsMax >= 0 && this.inFlight.isEmpty && this.mute === null && this.blocks === 0 && quiet > limits.idleMsMax) {
      this.destroy()
    }
  }

  private incompleteTooLong(now: Millis): boolean {
    const { incompleteFrameMsMax, frameBytesPerSecondMin } = this.host.limits
    const bytes = this.assembler.incompleteBytes
    if (bytes === 0 || this.pausedAt !== null || this.isLoggingIn) return false
    const silentMs = now - Math.max(this.lastReadAt, this.resumedAt)
    if (this.reservedBytes > 0 && this.host.memory.waiters > 0 && silentMs > silentReservationMsMax) return true
    return now - this.incompleteSince > incompleteFrameMsMax + (bytes / frameBytesPerSecondMin) * 1000
  }
}
