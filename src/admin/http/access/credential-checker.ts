import { printable, quoted } from '../../../base/log-text.ts'
import { AdminError } from '../../../network/client/admin-error.ts'
import type { Clock, Log } from '../../../base/ports.ts'
import { sleep } from '../../../base/time-slices.ts'
import type { Millis, Timestamp } from '../../../base/units.ts'
import type { LoginSubject } from '../../../broker/logins/login-store.ts'
import { type Principal, userPrincipal } from '../../../network/security/principal.ts'
import { RefusalLimiter } from '../../../network/server/audit/refusal-limiter.ts'
import { ApiError } from '../api/errors.ts'
import type { Candidate, KafkaLogin } from './kafka-login.ts'
import type { Credentials } from './session-view.ts'

/** Every failed login takes this long, so the time does not show whether the user exists. */
const failedLoginMs: Millis = 1_000
const pendingLoginsPerAddressMax = 4
const pendingLoginsMax = 32
/** Credentials in memory are checked again after this time, which detects a deleted or changed password and a withdrawn signing key. */
export const recheckMs: Millis = 2_000
const loginTimeoutMs: Millis = 5_000

const logEvents = {
  console: { succeeded: 'console-login', failed: 'console-login-failed' },
  'schema registry': { succeeded: 'schema-registry-login', failed: 'schema-registry-login-failed' },
  'metrics endpoint': { succeeded: 'metrics-login', failed: 'metrics-login-failed' },
} as const

/** A user whose credentials the listener has accepted. */
export interface Identity extends Pick<Candidate, 'connect' | 'credential'> {
  readonly subject: LoginSubject
  /** Infinity for a password. */
  readonly expiresAt: Timestamp
  readonly isAccepted: () => Promise<boolean>
  checkedAt: Millis
  checking: Promise<boolean> | null
}

/**
 * Checks a password by logging in to the Kafka listener. A failed login keeps its slot during the delay, which limits guessing. A token goes
 * to the listener's validator and takes no slot: it cannot be guessed, and a slow identity provider must not keep out passwords.
 */
export class CredentialChecker {
  private readonly ports: { readonly clock: Clock; readonly log: Log }
  /** The address of each pending login. */
  private readonly pending: string[] = []
  private readonly service: keyof typeof logEvents
  private readonly refusedTokens: RefusalLimiter

  constructor(ports: CredentialChecker['ports'], service: CredentialChecker['service'] = 'console') {
    this.ports = ports
    this.service = service
    this.refusedTokens = new RefusalLimiter(ports, `refused ${service} tokens`)
  }

  /** Throws ApiError if the address may not start a login now. */
  checkCapacity(address: string): void {
    const { pending } = this
    if (pending.length >= pendingLoginsMax || pending.filter((it) => it === address).length >= pendingLoginsPerAddressMax)
      throw new ApiError(429, 'TOO_MANY_REQUESTS', 'Too many logins are in progress. Try again in a few seconds.')
  }

  /** Rejects with ApiError. */
  async logIn(kafka: KafkaLogin, credentials: Credentials, address: string): Promise<Identity> {
    if ('token' in credentials) return this.checkToken(kafka, credentials.token, address)
    const candidates = kafka.candidates(credentials)
    const { pending } = this
    this.checkCapacity(address)
    pending.push(address)
    try {
      return await this.tryEach(kafka.listenerName, candidates, address)
    } finally {
      pending.splice(pending.indexOf(address), 1)
    }
  }

  /** Whether the listener still accepts the credentials. Rejects with ApiError if it does not respond. */
  isValid(identity: Identity): Promise<boolean> {
    const { clock } = this.ports
    if (clock.wall() >= identity.expiresAt) return Promise.resolve(false)
    if (clock.mono() - identity.checkedAt < recheckMs) return Promise.resolve(true)
    identity.checking ??= identity
      .isAccepted()
      .then((isAccepted) => {
        if (isAccepted) identity.checkedAt = clock.mono()
        return isAccepted
      })
      .finally(() => (identity.checking = null))
    return identity.checking
  }

  logSuccess(principal: Principal, address: string): void {
    const message = `User ${userInLog(principal)} logged in to the ${this.service} from ${address}.`
    this.ports.log.write('info', logEvents[this.service].succeeded, message, { address })
  }

  private async checkToken(kafka: KafkaLogin, token: string, address: string): Promise<Identity> {
    const { clock, log } = this.ports
    const refusal = (cause: string, isTemporary = false): ApiError => {
      if (this.refusedTokens.admit())
        log.write('warn', logEvents[this.service].failed, `Failed ${this.service} login from ${address}: ${printable(cause)}.`, { address })
      return isTemporary
        ? new ApiError(503, 'BROKER_NOT_AVAILABLE', `The token cannot be checked: ${cause}.`)
        : new ApiError(401, 'SASL_AUTHENTICATION_FAILED', `The login failed: ${cause}.`)
    }
    const credential = kafka.tokenCredential()
    const result = await kafka.validate(token)
    if ('cause' in result) throw refusal(result.cause, result.lacksKeys)
    const { principal, groupsProblem, expiresAt } = result
    // The listener accepts a token within the allowed clock skew, but ends its session at once.
    if (clock.wall() >= expiresAt) throw refusal("the token has expired, or this node's clock is ahead")
    const isAccepted = async (): Promise<boolean> => !('cause' in (await kafka.validate(token)))
    const subject: LoginSubject = { listener: kafka.listenerName, mechanism: 'OAUTHBEARER', principal, groupsProblem, source: 'token' }
    return this.accept({ subject, credential, connect: kafka.withToken(token), expiresAt, isAccepted }, address)
  }

  private accept(login: Omit<Identity, 'checkedAt' | 'checking'>, address: string): Identity {
    this.logSuccess(login.subject.principal, address)
    return { ...login, checkedAt: this.ports.clock.mono(), checking: null }
  }

  private async tryEach(listener: string, candidates: readonly Candidate[], address: string): Promise<Identity> {
    const { clock, log } = this.ports
    const { failed } = logEvents[this.service]
    const startedAt = clock.mono()
    let cause = 'The listener has no SASL mechanism for this kind of credentials.'
    for (const candidate of candidates) {
      const rejection = await rejectionOf(candidate)
      if (rejection === null) {
        const isAccepted = async (): Promise<boolean> => (await rejectionOf(candidate)) === null
        const { user, mechanism, credential, connect } = candidate
        const subject: LoginSubject = { listener, mechanism, principal: userPrincipal(user), groupsProblem: null, source: 'password' }
        return this.accept({ subject, credential, connect, expiresAt: Infinity, isAccepted }, address)
      }
      cause = rejection
    }
    const user = nameInLog(candidates[0]?.user ?? '')
    log.write('warn', failed, `Failed ${this.service} login of user ${user} from ${address}. ${printable(cause)}`, { address })
    await sleep(clock, Math.max(0, startedAt + failedLoginMs - clock.mono()))
    throw new ApiError(401, 'SASL_AUTHENTICATION_FAILED', "The login failed. Check your credentials; the broker's log has the cause.")
  }
}

export function userInLog({ name, displayName }: Principal): string {
  return displayName === undefined ? nameInLog(name) : `${nameInLog(name)} (${nameInLog(displayName)})`
}

function nameInLog(user: string): string {
  return printable(quoted(user))
}

/** Null if the login succeeds. */
async function rejectionOf({ connect }: Candidate): Promise<string | null> {
  const admin = connect()
  try {
    await admin.metadata([], { retry: false, timeoutMs: loginTimeoutMs })
    return null
  } catch (error) {
    if (!(error instanceof AdminError)) throw error
    if (error.code === 'AUTHENTICATION_FAILED') return error.message
    throw new ApiError(503, 'BROKER_NOT_AVAILABLE', `The credentials cannot be checked. ${error.message}`)
  } finally {
    admin.close()
  }
}
