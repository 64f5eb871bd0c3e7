import type { Ports } from '../../base/ports.ts'
import { sleep } from '../../base/time-slices.ts'
import type { Millis } from '../../base/units.ts'
import { consoleClientId } from '../../config/console-configs.ts'
import { brokersSupportLogins, isLoginId, type LoginMechanism, loginRecordOf, noExpiry } from '../../metadata/console-logins.ts'
import { type Principal, userPrincipal } from '../../network/security/principal.ts'
import { type AuditTrail, loginOperations, success } from '../../network/server/audit/audit-trail.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../protocol/errors.ts'
import { LoginOperation } from '../../protocol/messages/alter-console-login.ts'
import type { Draft, Message } from '../../protocol/schema.ts'
import { type ControllerChannel, NoControllerError } from '../channels/controller-channel.ts'
import { forgetEnded, LoginChecker, type LoginView, type PresentedLogin } from './login-checker.ts'
import { claimsOf, principalIn } from './login-claims.ts'
import { ClientKeys, keysOf, newSecret } from './login-secrets.ts'
import type { InvalidCause, LoginCheck, LoginKey, LoginStore, LoginSubject, NewLogin, NotStored, StoredLogin } from './login-store.ts'
import { fingerprintOf, storedKeyOf } from './login-validity.ts'

/** The longest wait for the controller, or for the metadata. */
const loginWaitMsMax: Millis = 2_000
const endRetryMs: Millis = 500
/** A broker that is behind cannot verify a logout, so anybody can request one. */
const unverifiedEndsMax = 64

type Request = Draft<typeof apis.alterConsoleLogin.request>
type Response = Message<typeof apis.alterConsoleLogin.response>
type Change = Omit<Request, 'login'> & { readonly login?: Partial<Request['login']> }

const blankLogin = {
  ...{ purpose: '', listener: '', mechanism: '', source: '', user: '' },
  ...{ displayName: '', groups: [], groupsProblem: '', storedKey: '', serverKey: '', fingerprint: '' },
}

export interface ClusterLoginsContext {
  readonly ports: Pick<Ports, 'clock' | 'entropy' | 'log'>
  readonly view: LoginView
  readonly audit: Pick<AuditTrail, 'record'>
}

/** Creates, renews and ends the console's logins at the controller (decision 0202). It has no timer while no login is watched or ending. */
export class ClusterLogins implements LoginStore {
  readonly checker: LoginChecker
  private readonly context: ClusterLoginsContext
  private readonly controller: Pick<ControllerChannel, 'request'>
  private readonly clientKeys: ClientKeys
  /** By login id, on the monotonic clock. */
  private readonly nextRenewalAt = new Map<string, Millis>()
  /** The logouts in progress, by stored key. */
  private readonly ends = new Map<string, Promise<unknown>>()
  private isStopped = false

  constructor(context: ClusterLoginsContext, controller: Pick<ControllerChannel, 'request'>) {
    this.context = context
    this.controller = controller
    this.checker = new LoginChecker(context.ports.clock, context.view)
    this.clientKeys = new ClientKeys(context.view)
  }

  isSupported(): boolean {
    return brokersSupportLogins(this.context.view.image)
  }

  credentialOf(listener: string, mechanism: LoginMechanism, user: string): Buffer | null {
    return this.checker.credentialOf(listener, mechanism, user)
  }

  async put(request: NewLogin): ReturnType<LoginStore['put']> {
    const { ports, view } = this.context
    if (!this.isSupported()) return this.notStored('unsupported', 'a broker runs Kafka')
    const { id, secret } = newSecret(ports.entropy)
    const { clientKey, serverKey } = keysOf({ id, secret })
    const { purpose, listener, mechanism, source, principal } = request
    const storedKey = storedKeyOf(clientKey)
    const fingerprint = fingerprintOf(clientKey, request.credential).toString('base64')
    const keys = { storedKey, serverKey: serverKey.toString('base64'), fingerprint }
    const login = { purpose, listener, mechanism, source, user: principal.name, ...claimsOf(view.image, request), ...keys }
    let wasSent = false
    // It is not repeated after a broken connection, where the first copy could arrive after the logout.
    const options = { once: true, onSend: () => void (wasSent = true) }
    const change = { operation: LoginOperation.create, id, login, lifetimeMs: durationOf(request.lifetimeMs ?? 0) }
    const response = await this.withinWait(this.sendAndApply(change, options))
    if (response !== null && response.errorCode !== ErrorCode.NONE)
      return this.notStored(refusals.get(response.errorCode) ?? 'no-quorum', response.errorMessage ?? errorName(response.errorCode))
    const key = { id, secret, offset: response?.committedOffset ?? Infinity }
    const check = response === null ? null : this.checker.check({ ...key, clientKey })
    if (check?.kind === 'valid') {
      if (purpose === 'browser') this.audit('login', principal, request.address, [`${source} on listener ${listener}`])
      return { key, login: check.login }
    }
    // Nobody has the secret, but the record would count against the limits.
    if (wasSent) void this.endAtController(id, storedKey)
    if (check?.kind !== 'invalid') return this.notStored('no-quorum', `no controller confirmed it within ${loginWaitMsMax} ms`)
    if (check.cause === 'expired') return this.notStored('clock', "it has expired by this broker's clock; synchronize the nodes' clocks")
    return this.notStored(check.cause === 'older-broker' ? 'unsupported' : 'no-quorum', `it was invalid at once (${check.cause})`)
  }

  async check(key: LoginKey): Promise<LoginCheck> {
    await this.checker.catchUp(key, loginWaitMsMax)
    return this.use(this.clientKeys.present(key))
  }

  /** Checks a login, and counts a valid one as used. */
  use(presented: PresentedLogin): LoginCheck {
    const check = this.checker.check(presented)
    if (check.kind === 'valid' && check.login.purpose === 'browser') {
      this.checker.onUsed(presented.id)
      this.maybeRenew(check.login)
    }
    return check
  }

  extend(key: LoginKey, subject: LoginSubject, lifetimeMs: Millis): Promise<StoredLogin | null> {
    const extend = async (): Promise<StoredLogin | null> => {
      const before = await this.check(key)
      if (before.kind !== 'valid' || !isSameSubject(before.login, subject)) return null
      const login = claimsOf(this.context.view.image, subject)
      const response = await this.sendAndApply({ operation: LoginOperation.extend, id: key.id, login, lifetimeMs: durationOf(lifetimeMs) })
      const after = this.checker.check(this.clientKeys.present(key))
      return response?.errorCode === ErrorCode.NONE && after.kind === 'valid' ? after.login : null
    }
    return this.withinWait(extend())
  }

  async end(key: LoginKey, address: string): Promise<'ended' | 'pending'> {
    const { view } = this.context
    if (!isLoginId(key.id)) return 'ended'
    const presented = this.clientKeys.present(key)
    const record = loginRecordOf(view.image, key.id)
    let ending: Promise<unknown>
    if (record !== null && presented.clientKey !== null) {
      if (record.purpose === 'browser' && !this.checker.ending.has(record.storedKey)) this.audit('logout', principalIn(record), address)
      ending = this.endAtController(key.id, record.storedKey)
    } else {
      if (record !== null || this.checker.check(presented).kind !== 'behind') return 'ended'
      if (this.ends.size >= unverifiedEndsMax) return 'pending'
      // The controller verifies the secret, and names the user.
      ending = this.endAtController(key.id, storedKeyOf(keysOf(key).clientKey), (user) =>
        this.audit('logout', userPrincipal(user), address),
      )
    }
    return (await this.withinWait(ending)) === null ? 'pending' : 'ended'
  }

  async endWork(purpose: 'rebalance'): Promise<'ended' | 'pending'> {
    const response = await this.withinWait(this.send({ operation: LoginOperation.endWork, id: '', login: { purpose } }, { once: true }))
    return response?.errorCode === ErrorCode.NONE ? 'ended' : 'pending'
  }

  watch(key: LoginKey, onInvalid: (cause: InvalidCause) => void): () => void {
    const clientKey = this.clientKeys.present(key).clientKey ?? keysOf(key).clientKey
    return this.checker.watch({ id: key.id, offset: key.offset, clientKey }, (check) => check.kind === 'invalid' && onInvalid(check.cause))
  }

  auditFallback(event: 'login' | 'logout', principal: Principal, address: string): void {
    this.audit(event, principal, address, ['only on this broker'])
  }

  stop(): void {
    this.isStopped = true
    this.checker.stop()
  }

  /** A `usedAt` in this broker's future is renewed too, so that a slow clock does not let a login in use expire elsewhere. */
  private maybeRenew({ id, usedAt }: StoredLogin): void {
    const { ports, view } = this.context
    const intervalMs = view.config.console.sessionIdleMs / 4
    if (Math.abs(ports.clock.wall() - usedAt) < intervalMs || ports.clock.mono() < (this.nextRenewalAt.get(id) ?? -Infinity)) return
    forgetEnded(view, this.nextRenewalAt)
    this.nextRenewalAt.set(id, ports.clock.mono() + intervalMs / 2)
    void this.send({ operation: LoginOperation.use, id })
  }

  /** Refuses the login here at once. Resolves when the logout is committed, or with null if the broker stops first. */
  private endAtController(id: string, storedKey: string, onRemoved?: (user: string) => void): Promise<unknown> {
    const { ports, view } = this.context
    const running = this.ends.get(storedKey)
    if (running !== undefined) return running
    const commit = async (): Promise<Response | null> => {
      while (!this.isStopped) {
        const response = await this.send({ operation: LoginOperation.end, id, login: { storedKey } })
        if (response?.errorCode === ErrorCode.NONE) return response
        await sleep(ports.clock, endRetryMs)
      }
      return null
    }
    const finish = async (response: Response | null): Promise<void> => {
      if (response === null) return
      if (response.user !== '') onRemoved?.(response.user)
      while (!this.isStopped && view.appliedOffset < response.committedOffset)
        await view.waitForOffset(ports.clock, response.committedOffset, loginWaitMsMax)
      this.ends.delete(storedKey)
      this.checker.ending.delete(storedKey)
    }
    const committed = commit()
    void committed.then(finish)
    this.ends.set(storedKey, committed)
    this.checker.ending.add(storedKey)
    this.checker.checkWatched()
    return committed
  }

  /** Null unless this broker's metadata has the change, or the controller has refused it. */
  private async sendAndApply(change: Change, options?: SendOptions): Promise<Response | null> {
    const { ports, view } = this.context
    const response = await this.send(change, options)
    if (response?.errorCode !== ErrorCode.NONE) return response
    return (await view.waitForOffset(ports.clock, response.committedOffset, loginWaitMsMax)) ? response : null
  }

  /** Null if no controller responds. That includes Kafka's, which lack the API. */
  private async send(change: Change, options: SendOptions = {}): Promise<Response | null> {
    const { nodeId, console } = this.context.view.config
    const request = { ...change, login: { ...blankLogin, brokerId: nodeId, idleMs: durationOf(console.sessionIdleMs), ...change.login } }
    try {
      const errorOf = (it: Response): number => it.errorCode
      return await this.controller.request(apis.alterConsoleLogin, 0, request, { ...options, timeoutMs: loginWaitMsMax, errorOf })
    } catch (error) {
      if (error instanceof NoControllerError) return null
      throw error
    }
  }

  /** The channel extends its timeout for a slow controller, but a user must not wait longer. */
  private withinWait<T>(work: Promise<T>): Promise<T | null> {
    return new Promise((resolve, reject) => {
      const timer = this.context.ports.clock.after(loginWaitMsMax, () => resolve(null))
      void work.then(resolve, reject).finally(() => timer.cancel())
    })
  }

  private notStored(notStored: NotStored, reason: string): { readonly notStored: NotStored } {
    const message = `Cannot store a console login in the cluster, so other brokers will not accept it: ${reason}`
    this.context.ports.log.write('warn', 'console-login-not-stored', message, { cause: notStored })
    return { notStored }
  }

  private audit(event: 'login' | 'logout', principal: Principal, address: string, details: readonly string[] = []): void {
    const actor = { principal: principal.text, displayName: principal.displayName, address, clientId: consoleClientId }
    this.context.audit.record(actor, loginOperations[event], { object: 'console', details, result: success })
  }
}

interface SendOptions {
  readonly once?: boolean
  readonly onSend?: () => void
}

const refusals = new Map<number, NotStored>([
  [ErrorCode.UNSUPPORTED_VERSION, 'unsupported'],
  [ErrorCode.THROTTLING_QUOTA_EXCEEDED, 'limit'],
])

function isSameSubject(a: LoginSubject, b: LoginSubject): boolean {
  return a.principal.text === b.principal.text && a.listener === b.listener && a.mechanism === b.mechanism && a.source === b.source
}

function durationOf(ms: Millis): Millis {
  return Math.floor(Math.min(Math.max(ms, 0), noExpiry))
}
