import { asBuffers, type Piece } from '../../base/file-range.ts'
import { type BorrowedBytes, copyBytes } from '../../base/borrowed.ts'
import type { LogEvent } from '../../base/log-events.ts'
import { sleep } from '../../base/time-slices.ts'
import type { Millis } from '../../base/units.ts'
import { printable } from '../../base/log-text.ts'
import { type Api, apis } from '../../protocol/apis.ts'
import { codec } from '../../protocol/codec.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { frameSizeBytes, readRequestHeader, writeResponse } from '../../protocol/frames.ts'
import type { Draft, Message, Schema } from '../../protocol/schema.ts'
import { type Principal, userPrincipal } from '../security/principal.ts'
import { Authenticator, type FrameRole, type RequestKind, type TokenOutcome } from '../security/sasl/authenticator.ts'
import type { LoginSuccess } from '../security/sasl/mechanism.ts'
import { UnsupportedRequestError } from './dispatch.ts'
import type { AnyServerExchange, SaslListener } from './sasl-listener.ts'

/** The session's view of its connection. */
export interface SaslConnection {
  /** The client's address and the listener, for the log. */
  readonly peer: string
  /** Passes a request to its handler. */
  dispatch(frame: Buffer): Piece[] | null | Promise<Piece[] | null>
  blockRequests(): () => void
  /** Called once, after the first login. */
  onAuthenticated(principal: Principal, mechanism: string, watch: LoginSuccess['watch']): void
  /** The user is the same, but may have other groups. */
  onReauthenticated(principal: Principal): void
  /** Reads no more requests, and closes after the pending responses. */
  drain(): void
  report(level: 'info' | 'warn', event: LogEvent, message: string): void
}

/** The time from connecting to the end of the login. Java clients give up after as long (`socket.connection.setup.timeout.max.ms`). */
export const loginMsMax: Millis = 30_000
const loggedNameLengthMax = 100
const noBytes = Buffer.alloc(0)

/**
 * Drives the `Authenticator` of one connection: decodes the login requests, runs the mechanism and encodes the responses. Later requests
 * wait while a login request is in progress, so a client may pipeline them. Earlier requests complete as usual.
 */
export class SaslSession {
  private readonly listener: SaslListener
  private readonly connection: SaslConnection
  private readonly authenticator = new Authenticator()
  private exchange: AnyServerExchange | null = null
  private loginStartedAt: Millis
  private hasSentFrame = false
  private hasReportedFailure = false

  constructor(listener: SaslListener, connection: SaslConnection) {
    this.listener = listener
    this.connection = connection
    this.loginStartedAt = listener.clock.mono()
  }

  /**
   * Returns null for an ordinary request, which the caller dispatches. Otherwise handles the frame and returns its response, if any.
   * The promise rejects with MalformedError or UnsupportedRequestError.
   */
  intercept(frame: BorrowedBytes, now: Millis): Promise<Piece[] | null> | null {
    const role = this.authenticator.roleOf(requestKind(frame), now)
    if (role === 'request') return null
    this.hasSentFrame = true
    const release = this.connection.blockRequests()
    // After an error the requests stay held, because the connection closes.
    return this.handle(role, copyBytes(frame)).then((response) => {
      release()
      return response
    })
  }

  /** Call it periodically until the first login. Returns true if the connection must be closed. */
  checkDeadline(now: Millis): boolean {
    // The node's start-up does not count against the client.
    if (this.listener.loading() !== null) this.loginStartedAt = now
    if (now - this.loginStartedAt <= loginMsMax) return false
    // Health checks connect and send nothing.
    if (this.hasSentFrame) this.reportFailure(null, `the login did not finish within ${loginMsMax} ms`)
    return true
  }

  private async handle(role: Exclude<FrameRole, 'request'>, frame: Buffer): Promise<Piece[] | null> {
    switch (role) {
      case 'api-versions':
        return this.onApiVersions(frame)
      case 'handshake':
        return this.onHandshake(frame)
      case 'authenticate':
        return this.onAuthenticate(frame)
      case 'raw-token':
        return this.onRawToken(frame)
      case 'before-handshake':
        return this.onSkippedHandshake(frame)
      case 'during-exchange':
        this.reportFailure(null, `unexpected Kafka request of type ${apiName(frame)} during SASL authentication`)
        return this.closeAfterDelay(illegalStateResponse(frame))
      case 'expired': {
        const remedy = 'the client must re-authenticate in time (KIP-368) or reconnect'
        const user = quoted(this.authenticator.user ?? '')
        const message = `Closed the connection from ${this.connection.peer}: the SASL session of user ${user} has expired; ${remedy}.`
        this.connection.report('info', 'session-expired', message)
        return this.close(null)
      }
    }
  }

  private async onApiVersions(frame: Buffer): Promise<Piece[] | null> {
    const response = await this.connection.dispatch(frame)
    // In every version, the error code follows the size and the correlation id.
    if (Buffer.concat(asBuffers(response ?? []), frameSizeBytes + 6).readInt16BE(frameSizeBytes + 4) === ErrorCode.NONE)
      this.authenticator.onVersionsNegotiated()
    return response
  }

  private async onHandshake(frame: Buffer): Promise<Piece[] | null> {
    const { request, version, respond } = decode(apis.saslHandshake, frame)
    await this.listener.loading()
    const enabled = this.listener.mechanisms()
    const mechanisms = enabled.map((it) => it.name)
    const mechanism = [...enabled, this.listener.unlisted].find((it) => it?.name === request.mechanism)
    if (mechanism === undefined) {
      this.reportFailure(null, `unsupported SASL mechanism ${quoted(request.mechanism)}; the listener enables ${mechanisms.join(', ')}`)
      return this.closeAfterDelay(respond({ errorCode: ErrorCode.UNSUPPORTED_SASL_MECHANISM, mechanisms }))
    }
    this.authenticator.onHandshake(mechanism, version, this.listener.clock.mono())
    this.exchange = mechanism.start()
    return respond({ errorCode: ErrorCode.NONE, mechanisms })
  }

  private async onAuthenticate(frame: Buffer): Promise<Piece[] | null> {
    const { request, respond } = decode(apis.saslAuthenticate, frame)
    const outcome = await this.step(request.authBytes)
    if (outcome === null) return this.close(null)
    if (outcome.kind === 'failure') {
      const errorCode = ErrorCode.SASL_AUTHENTICATION_FAILED
      return this.closeAfterDelay(respond({ errorCode, errorMessage: outcome.clientMessage, authBytes: noBytes }))
    }
    const sessionLifetimeMs = outcome.kind === 'authenticated' ? outcome.sessionMs : 0
    return respond({ errorCode: ErrorCode.NONE, errorMessage: '', authBytes: outcome.token, sessionLifetimeMs })
  }

  /** Without SaslAuthenticate, only the closed connection reports a failure. */
  private async onRawToken(token: Buffer): Promise<Piece[] | null> {
    const outcome = await this.step(token)
    if (outcome === null || outcome.kind === 'failure') return this.closeAfterDelay(null)
    const size = Buffer.alloc(frameSizeBytes)
    size.writeInt32BE(outcome.token.length)
    return [Buffer.concat([size, outcome.token])]
  }

  /** Null if the mechanism cannot decide yet. */
  private async step(token: Buffer): Promise<TokenOutcome | null> {
    const { authenticator, listener } = this
    const { mechanism, user: previousUser } = authenticator
    const step =
      this.exchange === null || token.length > listener.frameBytesMax
        ? ({ kind: 'failure', user: null, cause: 'the token is larger than sasl.server.max.receive.size' } as const)
        : await this.exchange.step(token)
    if (step.kind === 'undecided') return null
    // Some clients disconnect or send another request instead of acknowledging an error challenge.
    if (step.kind === 'challenge' && step.rejection !== undefined) this.reportFailure(step.rejection.user, step.rejection.cause)
    const outcome = authenticator.onStep(step, listener.clock.mono(), listener.clock.wall())
    if (outcome.kind !== 'challenge') this.exchange = null
    if (outcome.kind === 'failure') this.reportFailure(outcome.user, outcome.cause, mechanism)
    if (outcome.kind === 'authenticated' && step.kind === 'success' && mechanism !== null) {
      const principal = step.principal ?? userPrincipal(outcome.user)
      if (previousUser === null) this.connection.onAuthenticated(principal, mechanism, step.watch)
      else this.connection.onReauthenticated(principal)
    }
    return outcome
  }

  private onSkippedHandshake(frame: Buffer): null {
    const cause = `unexpected Kafka request of type ${apiName(frame)} during SASL handshake`
    if (requestKind(frame) !== 'other') {
      this.reportFailure(null, cause)
      return this.close(null)
    }
    const mechanisms = this.listener.mechanisms().map((it) => it.name)
    const remedy = `Set the client's security.protocol to ${this.listener.protocol}, and its sasl.mechanism to ${mechanisms.join(' or ')}`
    this.connection.report(
      'warn',
      'sasl-required',
      `Failed authentication with ${this.connection.peer}: ${cause}, so the client does not use SASL. ${remedy}.`,
    )
    return this.close(null)
  }

  private reportFailure(claimedUser: string | null, cause: string, mechanism = this.authenticator.mechanism): void {
    if (this.hasReportedFailure) return
    this.hasReportedFailure = true
    const { user } = this.authenticator
    const name = claimedUser ?? user
    const login = `${name === null ? '' : ` as user ${quoted(name)}`}${mechanism === null ? '' : ` using ${mechanism}`}`
    const message = `Failed ${user === null ? '' : 're-'}authentication with ${this.connection.peer}${login}: ${printable(cause)}.`
    this.connection.report('warn', 'authentication-failed', message)
  }

  /** The delay slows down password guessing and clients that reconnect in a loop. */
  private async closeAfterDelay(response: Piece[] | null): Promise<Piece[] | null> {
    const { clock, failureDelayMs } = this.listener
    if (failureDelayMs > 0) await sleep(clock, failureDelayMs)
    return this.close(response)
  }

  private close<Response>(response: Response): Response {
    this.authenticator.onFailed()
    this.connection.drain()
    return response
  }
}

function requestKind(frame: BorrowedBytes): RequestKind {
  switch (frame.length < 2 ? -1 : frame.readInt16BE(0)) {
    case apis.apiVersions.key:
      return 'api-versions'
    case apis.saslHandshake.key:
      return 'handshake'
    case apis.saslAuthenticate.key:
      return 'authenticate'
    default:
      return 'other'
  }
}

/** The frame may be a token with a password, so the bytes of an unknown API key are not shown. */
function apiName(frame: Buffer): string {
  return Object.values(apis).find((api) => frame.length >= 2 && api.key === frame.readInt16BE(0))?.name ?? 'unknown'
}

function quoted(text: string): string {
  return `'${printable(text.slice(0, loggedNameLengthMax))}${text.length > loggedNameLengthMax ? '…' : ''}'`
}

interface Decoded<Request extends Schema, Response extends Schema> {
  readonly request: Message<Request>
  readonly version: number
  readonly respond: (response: Draft<Response>) => Piece[]
}

/** @throws MalformedError, UnsupportedRequestError */
function decode<Request extends Schema, Response extends Schema>(api: Api<Request, Response>, frame: Buffer): Decoded<Request, Response> {
  const { header, body } = readRequestHeader(frame, () => api)
  const { requestApiVersion: version, correlationId } = header
  if (version < api.versionMin || version > api.versionMax)
    throw new UnsupportedRequestError(`${api.name} version ${version} is not supported`)
  const request = codec(api.request, version).read(body)
  return { request, version, respond: (response) => writeResponse(api, version, correlationId, response) }
}

/** Other requests get no response, so that no further schema is exposed to an unauthenticated client. */
function illegalStateResponse(frame: Buffer): Piece[] | null {
  const errorCode = ErrorCode.ILLEGAL_SASL_STATE
  const kind = requestKind(frame)
  if (kind === 'handshake') return decode(apis.saslHandshake, frame).respond({ errorCode, mechanisms: [] })
  if (apiName(frame) === apis.metadata.name) {
    // kafkajs ignores the challenge that rejects its OAUTHBEARER token. It reports an error only if this request gets one.
    const { request, respond } = decode(apis.metadata, frame)
    const topics = (request.topics ?? []).map(({ name, topicId }) => ({ errorCode, name: name ?? '', topicId, partitions: [] }))
    return respond({ brokers: [], topics, errorCode })
  }
  return kind === 'api-versions' ? decode(apis.apiVersions, frame).respond({ errorCode, apiKeys: [] }) : null
}
