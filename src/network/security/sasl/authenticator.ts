import type { Millis, Timestamp } from '../../../base/units.ts'
import type { LoginFailure, ServerStep } from './mechanism.ts'

/** The meaning of the next frame of a connection. */
export type FrameRole =
  /** An ordinary request of an authenticated client. */
  | 'request'
  | 'api-versions'
  | 'handshake'
  /** A SaslAuthenticate request. */
  | 'authenticate'
  /** A token without a request header, after SaslHandshake version 0. */
  | 'raw-token'
  /** Any other request before the handshake. */
  | 'before-handshake'
  /** Any other request between the handshake and the end of the exchange. */
  | 'during-exchange'
  /** A request after the end of the session. */
  | 'expired'

export type RequestKind = 'api-versions' | 'handshake' | 'authenticate' | 'other'

export interface EnabledMechanism {
  readonly name: string
  /** 0 means no limit. */
  readonly sessionMsMax: Millis
}

export type TokenOutcome =
  | { readonly kind: 'challenge'; readonly token: Buffer }
  /** A `sessionMs` of 0 means that the session does not expire. */
  | { readonly kind: 'authenticated'; readonly token: Buffer; readonly user: string; readonly sessionMs: Millis }
  | Required<LoginFailure>

interface Session {
  readonly user: string
  readonly mechanism: string
  readonly endsAt: Millis
}

type State =
  | { readonly kind: 'connected' | 'negotiated' | 'failed' }
  | { readonly kind: 'exchanging'; readonly mechanism: EnabledMechanism; readonly isRaw: boolean }
  | { readonly kind: 'authenticated'; readonly session: Session }

/** Kafka's limit on the rate of re-authentication. */
const reauthenticationIntervalMsMin: Millis = 1_000

/**
 * The authentication state of one connection to a SASL listener (Kafka's SaslServerAuthenticator; KIP-43, KIP-152, KIP-368).
 *
 *   connected → negotiated               a successful ApiVersions request
 *   connected, negotiated → exchanging   SaslHandshake with an enabled mechanism
 *   exchanging → exchanging              the mechanism returns a challenge
 *   exchanging → authenticated           the mechanism accepts the client
 *   authenticated → exchanging           SaslHandshake, if the session expires and no re-authentication began within a second
 *   any → failed                         anything else; the driver closes the connection
 *
 * Invariants:
 *  1. A frame is an ordinary request only in `authenticated`, and only before the session ends.
 *  2. The user and the mechanism of a connection never change.
 *
 * The driver passes one frame at a time, and reports its result before it passes the next.
 */
export class Authenticator {
  private state: State = { kind: 'connected' }
  /** The latest session. It remains during a re-authentication. */
  private session: Session | null = null
  private reauthenticatedAt: Millis = -Infinity

  /** Null before the first login. */
  get user(): string | null {
    return this.session?.user ?? null
  }

  /** Null unless an exchange is in progress. */
  get mechanism(): string | null {
    return this.state.kind === 'exchanging' ? this.state.mechanism.name : null
  }

  roleOf(request: RequestKind, now: Millis): FrameRole {
    const { state } = this
    switch (state.kind) {
      case 'authenticated': {
        const { endsAt } = state.session
        const mayReauthenticate = endsAt !== Infinity && now - this.reauthenticatedAt >= reauthenticationIntervalMsMin
        if (request === 'handshake' && mayReauthenticate) return 'handshake'
        return now < endsAt ? 'request' : 'expired'
      }
      case 'exchanging':
        if (state.isRaw) return 'raw-token'
        return request === 'authenticate' ? request : 'during-exchange'
      case 'connected':
        return request === 'api-versions' || request === 'handshake' ? request : 'before-handshake'
      case 'negotiated':
        return request === 'handshake' ? request : 'before-handshake'
      case 'failed':
        return 'before-handshake'
    }
  }

  /** After an ApiVersions response without an error. A client may repeat a request that failed. */
  onVersionsNegotiated(): void {
    if (this.state.kind === 'connected') this.state = { kind: 'negotiated' }
  }

  onHandshake(mechanism: EnabledMechanism, version: number, now: Millis): void {
    if (this.session !== null) this.reauthenticatedAt = now
    this.state = { kind: 'exchanging', mechanism, isRaw: version === 0 }
  }

  /** Takes the mechanism's result for a token. */
  onStep(step: ServerStep, now: Millis, wallTime: Timestamp): TokenOutcome {
    const { state, session: previous } = this
    if (state.kind !== 'exchanging') return this.reject(null, 'no exchange is in progress')
    const { name, sessionMsMax } = state.mechanism
    if (previous !== null && previous.mechanism !== name) {
      const message = `SASL mechanism '${name}' requested by client is not supported for re-authentication of mechanism '${previous.mechanism}'`
      return this.reject(previous.user, `the connection was authenticated with ${previous.mechanism}`, message)
    }
    if (step.kind === 'challenge') return step
    if (step.kind === 'failure') return this.reject(step.user, step.cause, step.clientMessage)
    const { user, token, expiresAt = Infinity } = step
    if (previous !== null && previous.user !== user) {
      const message = `Cannot change principals during re-authentication from User.${previous.user}: User.${user}`
      return this.reject(user, 'the connection was authenticated as another user', message)
    }
    // A credential that is accepted within a clock skew still ends the session, so the lifetime must not be 0.
    const lifetimeMs = Math.max(1, Math.floor(Math.min(sessionMsMax > 0 ? sessionMsMax : Infinity, expiresAt - wallTime)))
    this.session = { user, mechanism: name, endsAt: now + lifetimeMs }
    this.state = { kind: 'authenticated', session: this.session }
    return { kind: 'authenticated', token, user, sessionMs: lifetimeMs === Infinity ? 0 : Math.min(lifetimeMs, Number.MAX_SAFE_INTEGER) }
  }

  onFailed(): void {
    this.state = { kind: 'failed' }
  }

  private reject(user: string | null, cause: string, clientMessage?: string): Required<LoginFailure> {
    const phase = this.session === null ? 'authentication' : 're-authentication'
    const general = `Authentication failed during ${phase} due to invalid credentials with SASL mechanism ${this.mechanism}`
    this.onFailed()
    return { kind: 'failure', user, cause, clientMessage: clientMessage ?? general }
  }
}
