import { ApiError } from '../api/errors.ts'
import { CredentialChecker, type Identity } from './credential-checker.ts'
import { credentialsInHeader } from './credentials.ts'
import { checkHostAcls } from './host-acls.ts'
import type { KafkaLogin, KafkaLoginDeps } from './kafka-login.ts'
import { LocalLogins } from './local-logins.ts'
import type { Lookup } from './login.ts'
import { cookieOf } from './login-cookie.ts'
import { type Credentials, retryHeader, tryOtherBroker } from './session-view.ts'
import { endReasons, StoredLogins } from './stored-logins.ts'

/** Lets a client that repeats requests go to another broker. Call it before the request has any effect. */
export function maybeSendToOtherBroker(request: Request, reason: string): void {
  if (request.headers.has(retryHeader)) throw new ApiError(409, tryOtherBroker, reason)
}

/** Finds the login of a request: by its cookie, or else by its Authorization header. The methods reject with ApiError. */
export class Authenticator {
  readonly checker: CredentialChecker
  readonly stored: StoredLogins
  readonly local: LocalLogins
  private readonly deps: KafkaLoginDeps
  private readonly kafka: KafkaLogin

  constructor(deps: KafkaLoginDeps, kafka: KafkaLogin) {
    this.deps = deps
    this.kafka = kafka
    this.checker = new CredentialChecker(deps.ports)
    this.stored = new StoredLogins(deps, kafka)
    this.local = new LocalLogins(deps, this.checker)
  }

  async find(request: Request, address: string): Promise<Lookup> {
    // The cookie comes first, because a proxy with its own login adds an Authorization header to every request.
    const ofCookie = await this.findByCookie(request)
    const credentials = ofCookie.kind === 'valid' ? null : credentialsInHeader(request)
    if (credentials === null) return ofCookie
    return { kind: 'valid', login: await this.local.ofHeader(credentials, address, () => this.check(credentials, address)) }
  }

  async findByCookie(request: Request): Promise<Lookup> {
    const lookup = await this.lookUpCookie(request)
    if (lookup.kind === 'behind' || lookup.kind === 'elsewhere') maybeSendToOtherBroker(request, lookup.reason)
    return lookup
  }

  /** Checks a password or token at the listener. */
  async check(credentials: Credentials, address: string): Promise<Identity> {
    const identity = await this.checker.logIn(this.kafka, credentials, address)
    checkHostAcls(this.deps.broker(), identity.subject.principal, address)
    return identity
  }

  private async lookUpCookie(request: Request): Promise<Lookup> {
    const cookie = cookieOf(request)
    if (cookie === null) return { kind: 'none', reason: null }
    if (cookie.kind === 'stored') return this.stored.find(cookie.key)
    const { nodeId } = this.deps.config
    if (cookie.brokerId !== nodeId)
      return { kind: 'elsewhere', reason: `The login holds only on broker ${cookie.brokerId}, but the request reached broker ${nodeId}.` }
    const login = await this.local.find(cookie.secret)
    return login === null ? { kind: 'none', reason: endReasons.unknown } : { kind: 'valid', login }
  }
}
