import type { Ports } from '../../../base/ports.ts'
import type { Millis, Timestamp } from '../../../base/units.ts'
import type { LoginKey, LoginSubject, NotStored } from '../../../broker/logins/login-store.ts'
import { ApiError } from '../api/errors.ts'
import { type Authenticator, maybeSendToOtherBroker } from './authenticator.ts'
import { CodeFlow } from './code-flow.ts'
import { type Identity, userInLog } from './credential-checker.ts'
import { checkHostAcls } from './host-acls.ts'
import { type KafkaLogin, type KafkaLoginDeps, starting } from './kafka-login.ts'
import type { Login, Lookup } from './login.ts'
import { cookieOf, type LoginCookie } from './login-cookie.ts'
import type { CodeGrant, Credentials, LoginBody } from './session-view.ts'

export const notStoredCauses: Readonly<Record<NotStored, string>> = {
  'no-quorum': 'the metadata quorum did not confirm it',
  unsupported: 'a broker runs Kafka',
  limit: "the cluster's limit on stored logins is reached",
  clock: "the nodes' clocks differ too much",
}

export interface LoginLifecycleDeps extends KafkaLoginDeps {
  readonly ports: KafkaLoginDeps['ports'] & Pick<Ports, 'http'>
}

interface Started {
  readonly login: Login
  /** Null after a renewal, which keeps the cookie. */
  readonly cookie: LoginCookie | null
}

/** Starts, renews and ends the logins of cookies. A login is stored in the cluster, or else falls back to this broker. Rejects with ApiError. */
export class LoginLifecycle {
  private readonly deps: LoginLifecycleDeps
  private readonly kafka: KafkaLogin
  private readonly authenticator: Authenticator
  private readonly codeFlow: CodeFlow

  constructor(deps: LoginLifecycleDeps, kafka: KafkaLogin, authenticator: Authenticator) {
    this.deps = deps
    this.kafka = kafka
    this.authenticator = authenticator
    this.codeFlow = new CodeFlow(deps.ports, deps.config.console)
  }

  /** A new login replaces the request's. A failure leaves that one. */
  async logIn(request: Request, body: LoginBody, address: string): Promise<Started> {
    if (this.deps.broker() === null) maybeSendToOtherBroker(request, starting().message)
    const started = await ('code' in body ? this.withCode(request, body, address) : this.withCredentials(body, address))
    const previous = cookieOf(request)
    if (started.cookie !== null && previous !== null) void this.end(previous, address)
    return started
  }

  async logOut(request: Request, address: string): Promise<'ended' | 'pending'> {
    const cookie = cookieOf(request)
    if (cookie === null) return 'ended'
    const lookup = await this.authenticator.findByCookie(request).catch((error: unknown) => {
      // A fallback must end even if the listener cannot check its password.
      if (error instanceof ApiError && error.status === 503) return null
      throw error
    })
    const outcome = await this.end(cookie, address)
    if (lookup?.kind === 'valid') {
      const pending = outcome === 'pending' ? ' Other brokers accept the login until the metadata quorum confirms the logout.' : ''
      const message = `User ${userInLog(lookup.login.subject.principal)} logged out of the console from ${address}.${pending}`
      this.deps.ports.log.write('info', 'console-logout', message, { address, outcome })
    }
    return outcome
  }

  private async withCredentials(credentials: Credentials, address: string): Promise<Started> {
    const identity = await this.authenticator.check(credentials, address)
    const now = this.deps.ports.clock.wall()
    const stored = await this.store(identity, identity.expiresAt - now, address)
    return typeof stored === 'string' ? this.fallBack(identity, stored, now, address) : stored
  }

  private async withCode(request: Request, grant: CodeGrant, address: string): Promise<Started> {
    const { kafka, authenticator } = this
    const { config, ports, broker } = this.deps
    // A code works only once, so every reason to use another broker comes before its redemption.
    const { signOn } = config.console
    const validator = kafka.isLoading ? null : await kafka.validator()
    if (signOn === null || validator === null) {
      const reason = `Broker ${config.nodeId} is starting, or is not configured for single sign-on.`
      maybeSendToOtherBroker(request, reason)
      throw new ApiError(503, 'BROKER_NOT_AVAILABLE', reason)
    }
    const previous = await authenticator.findByCookie(request)
    const credential = kafka.tokenCredential()
    const redeemed = await this.codeFlow.redeem(validator, grant, { host: request.headers.get('host') ?? '', address })
    const { principal, groupsProblem, bearer } = redeemed
    checkHostAcls(broker(), principal, address)
    const subject: LoginSubject = { listener: kafka.listenerName, mechanism: 'OAUTHBEARER', principal, groupsProblem, source: 'provider' }

    const renewed = previous.kind === 'valid' && isRenewalOf(previous.login.subject, subject) ? previous.login : null
    if (grant.isRenewal === true && renewed === null) throw notRenewed(previous)
    const cookie = cookieOf(request)
    if (renewed !== null && cookie?.kind === 'stored') return this.renew(cookie.key, subject, signOn.sessionMs)
    const stored = await this.store({ subject, credential }, signOn.sessionMs, address)
    if (typeof stored !== 'string') {
      authenticator.checker.logSuccess(principal, address)
      return stored
    }
    if (bearer === null) throw withoutFallback(stored)
    const checked = await authenticator.check({ token: bearer.token }, address)
    const now = ports.clock.wall()
    const expiresAt = Math.min(checked.expiresAt, now + signOn.sessionMs)
    const identity: Identity = { ...checked, subject: { ...checked.subject, source: 'provider' }, expiresAt }
    return this.fallBack(identity, stored, renewed?.times.startedAt ?? now, address)
  }

  private async store(
    { subject, credential }: Pick<Identity, 'subject' | 'credential'>,
    lifetimeMs: Millis,
    address: string,
  ): Promise<Started | NotStored> {
    if (credential === null)
      throw new ApiError(503, 'BROKER_NOT_AVAILABLE', 'The user or the listener changed during the login. Try again.')
    const limited = Math.min(lifetimeMs, this.deps.config.console.sessionMaxMs)
    const result = await this.kafka.store.put({ ...subject, purpose: 'browser', credential, lifetimeMs: limited, address })
    if ('notStored' in result) return result.notStored
    return { login: this.authenticator.stored.loginOf(result.key, result.login), cookie: { kind: 'stored', key: result.key } }
  }

  private async renew(key: LoginKey, subject: LoginSubject, lifetimeMs: Millis): Promise<Started> {
    const record = await this.kafka.store.extend(key, subject, lifetimeMs)
    if (record === null)
      throw new ApiError(
        503,
        'BROKER_NOT_AVAILABLE',
        'The login was not renewed: it has ended, or the cluster could not store the renewal.',
      )
    return { login: this.authenticator.stored.loginOf(key, record), cookie: null }
  }

  private fallBack(identity: Identity, cause: NotStored, startedAt: Timestamp, address: string): Started {
    const { config, ports } = this.deps
    const expiresAt = Math.min(identity.expiresAt, startedAt + config.console.sessionMaxMs)
    const { secret, login } = this.authenticator.local.startFallback(identity, cause, {
      startedAt,
      renewedAt: ports.clock.wall(),
      expiresAt,
    })
    this.kafka.store.auditFallback('login', identity.subject.principal, address)
    return { login, cookie: { kind: 'local', brokerId: config.nodeId, secret } }
  }

  /** Never rejects. */
  private async end(cookie: LoginCookie, address: string): Promise<'ended' | 'pending'> {
    const store = this.deps.broker()?.logins
    if (cookie.kind === 'stored') return (await store?.end(cookie.key, address)) ?? 'pending'
    if (cookie.brokerId !== this.deps.config.nodeId) return 'pending'
    const login = this.authenticator.local.end(cookie.secret)
    if (login !== null) store?.auditFallback('logout', login.subject.principal, address)
    return 'ended'
  }
}

function isRenewalOf(previous: LoginSubject, { principal, source }: LoginSubject): boolean {
  return previous.source === source && previous.principal.text === principal.text
}

/** A new login would undo a logout in another tab, or change the page's user unnoticed. */
function notRenewed(previous: Lookup): ApiError {
  const message =
    previous.kind === 'valid'
      ? 'The login was not renewed, because another user is now logged in at the identity provider. A new login continues as that user.'
      : 'The login was not renewed, because it has ended. Log in again.'
  return new ApiError(401, 'SASL_AUTHENTICATION_FAILED', message)
}

function withoutFallback(cause: NotStored): ApiError {
  return new ApiError(
    503,
    'BROKER_NOT_AVAILABLE',
    `The login cannot be stored, because ${notStoredCauses[cause]}. It cannot fall back to one broker either, because the listener does ` +
      "not accept the provider's access token. Log in with a password, or try again later.",
  )
}
