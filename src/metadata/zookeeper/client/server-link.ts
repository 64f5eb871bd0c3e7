import { type BorrowedBytes, copyBytes } from '../../../base/borrowed.ts'
import type { Clock, Connection, Timer } from '../../../base/ports.ts'
import type { Millis } from '../../../base/units.ts'
import { FrameAssembler } from '../../../protocol/frame-assembler.ts'
import { MalformedError } from '../../../protocol/reader.ts'
import { type Response, readResponse, readEvent, readReplyHeader, type ReplyHeader, type WatchEvent } from './wire/responses.ts'
import { errorCodeOf } from './wire/errors.ts'
import { type ConnectRequest, type ConnectResponse, readConnectResponse, writeConnectRequest } from './wire/handshake.ts'
import { JuteReader, malformed } from './wire/jute.ts'
import { type Request, writeRequest, xids } from './wire/requests.ts'
import { isWatchUnsupported, ZooKeeperError, type ZooKeeperErrorCode } from './zookeeper.ts'

/** A request with its callbacks. */
export interface Outstanding {
  readonly xid: number
  readonly request: Request
  readonly frame: Buffer
  readonly onResponse: (response: Response) => void
  readonly onError: (code: ZooKeeperErrorCode) => void
}

export interface ServerLinkEvents {
  /** The server responded to the handshake that was sent at `sentAt`. */
  onHandshake(response: ConnectResponse, sentAt: Millis): void
  /** A response proves that the session was alive at `sentAt`, the send time of its request. Called before the request's own callback. */
  onAcknowledged(sentAt: Millis): void
  onCompleted(request: Request, zxid: bigint, result: Response | ZooKeeperErrorCode): void
  onEvent(event: WatchEvent): void
  onAuthFailed(code: 'authFailed' | 'authRequired'): void
  /** The server does not support persistent watches. The link is destroyed after this call. */
  onWatchesUnsupported(): void
  /**
   * Called once, as the last event. The `unsent` requests can be sent on another connection. Requests in flight are rejected afterwards.
   */
  onLost(unsent: readonly Outstanding[]): void
}

export interface ServerLinkOptions {
  readonly handshake: ConnectRequest
  /** The timeout for the handshake response. */
  readonly handshakeMs: Millis
  readonly responseBytesMax: number
}

interface Sent {
  readonly pending: Outstanding
  readonly sentAt: Millis
}

/**
 * One connection to one server: a handshake, then requests and their responses in order, interleaved with watch events. The client pings
 * after sending nothing for a third of the session timeout. It drops the connection after receiving nothing for two thirds, which leaves a
 * third to find another server (org.apache.zookeeper.ClientCnxn).
 */
export class ServerLink {
  private readonly clock: Clock
  private readonly connection: Connection
  private readonly events: ServerLinkEvents
  private readonly assembler: FrameAssembler
  private state: 'handshake' | 'open' | 'lost' = 'handshake'
  private readonly handshakeAt: Millis
  private pingAfterMs: Millis = Infinity
  private silenceMsMax: Millis
  private lastSent: Millis
  private lastReceived: Millis
  private timer: Timer | null = null
  private inFlight: Sent[] = []
  private outgoing: Outstanding[] = []
  private pings: Millis[] = []
  private flushDue = false
  private awaitsDrain = false

  constructor(clock: Clock, connection: Connection, options: ServerLinkOptions, events: ServerLinkEvents) {
    this.clock = clock
    this.connection = connection
    this.events = events
    this.assembler = new FrameAssembler(options.responseBytesMax)
    this.silenceMsMax = options.handshakeMs
    this.handshakeAt = this.lastSent = this.lastReceived = clock.mono()
    connection.start({
      onData: (bytes) => this.onData(bytes),
      onDrain: () => this.onDrain(),
      onClose: () => this.lose(),
    })
    connection.write([writeConnectRequest(options.handshake)])
    this.checkTimers()
  }

  /** Starts the pings, once the server has granted the session. */
  open(timeoutMs: Millis): void {
    this.state = 'open'
    this.pingAfterMs = timeoutMs / 3
    this.silenceMsMax = (timeoutMs * 2) / 3
    this.checkTimers()
  }

  /** Sends a request whose response has no callback: authentication, SetWatches or a ping. */
  sendControl(xid: number, request: Request): void {
    this.connection.write([writeRequest(xid, request)])
    this.lastSent = this.clock.mono()
  }

  send(pending: Outstanding): void {
    this.outgoing.push(pending)
    if (this.flushDue || this.awaitsDrain) return
    this.flushDue = true
    this.clock.endOfIteration(() => this.flush())
  }

  get waiting(): number {
    return this.inFlight.length + this.outgoing.length
  }

  /** Closes the connection immediately. */
  destroy(): void {
    this.connection.destroy()
    this.lose()
  }

  private flush(): void {
    this.flushDue = false
    if (this.state === 'lost' || this.awaitsDrain || this.outgoing.length === 0) return
    const now = this.clock.mono()
    const sent = this.outgoing
    this.outgoing = []
    for (const pending of sent) this.inFlight.push({ pending, sentAt: now })
    this.lastSent = now
    this.awaitsDrain = !this.connection.write(sent.map((it) => it.frame))
  }

  private onDrain(): void {
    this.awaitsDrain = false
    this.flush()
  }

  /** Sends a ping or drops the connection if either is due, then schedules the next check. */
  private checkTimers(): void {
    this.timer?.cancel()
    this.timer = null
    if (this.state === 'lost') return
    const now = this.clock.mono()
    if (now - this.lastReceived >= this.silenceMsMax) return this.destroy()
    if (now - this.lastSent >= this.pingAfterMs) this.ping(now)
    const next = Math.min(this.lastReceived + this.silenceMsMax, this.lastSent + this.pingAfterMs)
    this.timer = this.clock.after(Math.max(0.1, next - now), () => this.checkTimers())
  }

  private ping(now: Millis): void {
    this.pings.push(now)
    this.sendControl(xids.ping, { op: 'ping' })
  }

  private onData(bytes: BorrowedBytes): void {
    if (this.state === 'lost') return
    this.lastReceived = this.clock.mono()
    try {
      this.assembler.push(bytes)
      for (let frame = this.assembler.next(); frame !== null && this.isAlive(); frame = this.assembler.next()) this.take(copyBytes(frame))
      this.assembler.copyUnread()
    } catch (error) {
      if (!(error instanceof ZooKeeperError) && !(error instanceof MalformedError)) throw error
      this.onMalformed()
    }
  }

  private isAlive(): boolean {
    return this.state !== 'lost'
  }

  private take(frame: Buffer): void {
    if (this.state === 'handshake') return this.events.onHandshake(readConnectResponse(frame), this.handshakeAt)
    const reader = new JuteReader(frame)
    const header = readReplyHeader(reader)
    if (header.xid === xids.event) return this.takeEvent(reader)
    if (header.xid === xids.ping) return this.acknowledge(this.pings.shift())
    if (header.xid === xids.auth || header.xid === xids.setWatches) return this.takeControl(header)
    this.takeResponse(header, reader)
  }

  private takeEvent(reader: JuteReader): void {
    const event = readEvent(reader)
    if (event !== null) this.events.onEvent(event)
  }

  private takeControl(header: ReplyHeader): void {
    if (header.error === 0) return
    const code = errorCodeOf(header.error)
    if (code === 'authFailed' || code === 'authRequired') return this.events.onAuthFailed(code)
    if (header.xid === xids.setWatches && isWatchUnsupported(code)) this.events.onWatchesUnsupported()
    this.destroy()
  }

  private takeResponse(header: ReplyHeader, reader: JuteReader): void {
    const sent = this.inFlight[0]
    if (sent === undefined || sent.pending.xid !== header.xid) return this.takeOutOfOrder(header)
    const { request, onResponse, onError } = sent.pending
    const result = header.error === 0 ? readResponse(request, reader) : errorCodeOf(header.error)
    this.inFlight.shift()
    // A SASL request does not renew the session, and SaslLogin decides what its failure means.
    if (request.op === 'sasl') return typeof result === 'string' ? onError(result) : onResponse(result)
    this.acknowledge(sent.sentAt)
    this.events.onCompleted(request, header.zxid, result)
    if (typeof result !== 'string') return onResponse(result)
    onError(result)
    if (result === 'authFailed' || result === 'authRequired') this.events.onAuthFailed(result)
    // This connection is useless now. The next handshake shows the state of the session.
    else if (result === 'sessionExpired' || result === 'sessionMoved') this.destroy()
  }

  /** A server rejects an unknown request type at once, ahead of earlier responses, and closes the connection (UnimplementedRequestProcessor). */
  private takeOutOfOrder(header: ReplyHeader): void {
    const sent = this.inFlight.find((it) => it.pending.xid === header.xid)
    if (sent === undefined || errorCodeOf(header.error) !== 'unimplemented') throw malformed()
    this.inFlight = this.inFlight.filter((it) => it !== sent)
    this.destroy()
    sent.pending.onError('unimplemented')
  }

  private acknowledge(sentAt: Millis | undefined): void {
    if (sentAt !== undefined) this.events.onAcknowledged(sentAt)
  }

  /** A read with a malformed response fails with `marshallingError`. A write gets `connectionLoss`, because its outcome is unknown. */
  private onMalformed(): void {
    const first = this.inFlight[0]?.pending
    if (first !== undefined && isRead(first.request)) {
      this.inFlight.shift()
      first.onError('marshallingError')
    }
    this.destroy()
  }

  private lose(): void {
    if (this.state === 'lost') return
    this.state = 'lost'
    this.timer?.cancel()
    const { inFlight, outgoing } = this
    this.inFlight = []
    this.outgoing = []
    this.events.onLost(outgoing)
    for (const { pending } of inFlight) pending.onError('connectionLoss')
  }
}

function isRead(request: Request): boolean {
  return request.op === 'get' || request.op === 'exists' || request.op === 'children'
}
