import { createHmac, randomBytes } from 'node:crypto'
import type { NotStored } from '../../../broker/logins/login-store.ts'
import type { CredentialChecker, Identity } from './credential-checker.ts'
import type { KafkaLoginDeps } from './kafka-login.ts'
import type { Login, LoginTimes } from './login.ts'
import type { Credentials } from './session-view.ts'
import { type Session, Sessions } from './sessions.ts'

const secretBytes = 32

interface Entry extends Pick<Login, 'subject' | 'storage' | 'times'> {
  readonly user: string
  readonly checked: Identity
}

/**
 * The logins whose password or token is in this broker's memory: those of Authorization headers, and fallbacks, which the cluster could not
 * store. Each holds while the listener accepts its credentials.
 */
export class LocalLogins {
  private readonly deps: KafkaLoginDeps
  private readonly checker: CredentialChecker
  private readonly sessions: Sessions<Entry>
  /** Keys the session ids of Authorization headers. */
  private readonly headerKey = randomBytes(secretBytes)
  /** Parallel requests with one header share one login. */
  private readonly pending = new Map<string, Promise<Login>>()

  constructor(deps: KafkaLoginDeps, checker: CredentialChecker) {
    this.deps = deps
    this.checker = checker
    this.sessions = new Sessions(deps.ports.clock, deps.config.console)
  }

  /** Counts as use. The id of a fallback is its cookie's secret. */
  async find(id: string): Promise<Login | null> {
    const session = this.sessions.use(id)
    if (session === undefined) return null
    const { checked, times } = session.identity
    if (this.deps.ports.clock.wall() >= times.expiresAt || !(await this.checker.isValid(checked))) this.sessions.end(id)
    return session.ended.aborted ? null : this.loginOf(session)
  }

  /** Calls `check` unless this address has recently sent the same credentials. */
  async ofHeader(credentials: Credentials, address: string, check: () => Promise<Identity>): Promise<Login> {
    // A cookie cannot hold the colon. With the address in the id, a guess from elsewhere cannot skip the limits on logins.
    const id = `${address}:${createHmac('sha256', this.headerKey).update(JSON.stringify(credentials)).digest('base64url')}`
    const known = await this.find(id)
    if (known !== null) return known
    const start = async (): Promise<Login> => {
      const checked = await check()
      const now = this.deps.ports.clock.wall()
      return this.start(id, checked, 'header', { startedAt: now, renewedAt: now, expiresAt: checked.expiresAt })
    }
    const login = this.pending.getOrInsertComputed(id, () => start().finally(() => this.pending.delete(id)))
    return login
  }

  startFallback(checked: Identity, cause: NotStored, times: LoginTimes): { readonly secret: string; readonly login: Login } {
    const secret = randomBytes(secretBytes).toString('hex')
    return { secret, login: this.start(secret, checked, cause, times) }
  }

  /** Returns the login that has ended, if there was one. */
  end(id: string): Login | null {
    const session = this.sessions.use(id)
    this.sessions.end(id)
    return session === undefined ? null : this.loginOf(session)
  }

  private start(id: string, checked: Identity, storage: Login['storage'], times: LoginTimes): Login {
    const { subject } = checked
    return this.loginOf(this.sessions.start(id, { user: subject.principal.name, subject, storage, times, checked }))
  }

  private loginOf({ id, identity: { subject, storage, times, checked }, ended }: Session<Entry>): Login {
    return {
      subject,
      storage,
      times,
      connect: checked.connect,
      use: () => this.find(id),
      watch(onEnd) {
        ended.addEventListener('abort', onEnd)
        return () => ended.removeEventListener('abort', onEnd)
      },
      credential: () => Promise.resolve(checked.credential),
    }
  }
}
