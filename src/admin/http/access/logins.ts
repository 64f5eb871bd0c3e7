import { quoted } from '../../../base/log-text.ts'
import { AdminError } from '../../../network/client/admin-error.ts'
import type { Clock, Log } from '../../../base/ports.ts'
import { sleep } from '../../../base/time-slices.ts'
import type { Millis } from '../../../base/units.ts'
import { printable } from '../../../config/look-alikes.ts'
import { ApiError } from '../api/errors.ts'
import type { Candidate } from './kafka-login.ts'

/** Every failed login takes this long, so the time does not show whether the user exists. */
const failedLoginMs: Millis = 1_000
const pendingLoginsPerAddressMax = 4
const pendingLoginsMax = 32
/** A session repeats its login after this time, which detects a deleted or changed password and an expired token. */
export const recheckMs: Millis = 2_000
const loginTimeoutMs: Millis = 5_000

const logEvents = {
  console: { succeeded: 'console-login', failed: 'console-login-failed' },
  'schema registry': { succeeded: 'schema-registry-login', failed: 'schema-registry-login-failed' },
} as const

/** A user whose credentials the listener has accepted. */
export interface Identity extends Candidate {
  checkedAt: Millis
  checking: Promise<boolean> | null
}

/** Checks credentials by logging in to the Kafka listener. A failed login keeps its slot during the delay, which limits guessing. */
export class Logins {
  private readonly ports: { readonly clock: Clock; readonly log: Log }
  /** The address of each pending login. */
  private readonly pending: string[] = []
  private readonly service: keyof typeof logEvents

  constructor(ports: Logins['ports'], service: Logins['service'] = 'console') {
    this.ports = ports
    this.service = service
  }

  /** Throws ApiError if the address may not start a login now. */
  checkCapacity(address: string): void {
    const { pending } = this
    if (pending.length >= pendingLoginsMax || pending.filter((it) => it === address).length >= pendingLoginsPerAddressMax)
      throw new ApiError(429, 'TOO_MANY_REQUESTS', 'Too many logins are in progress. Try again in a few seconds.')
  }

  /** Rejects with ApiError. */
  async logIn(candidates: readonly Candidate[], address: string): Promise<Identity> {
    const { pending } = this
    this.checkCapacity(address)
    pending.push(address)
    try {
      return await this.tryEach(candidates, address)
    } finally {
      pending.splice(pending.indexOf(address), 1)
    }
  }

  /** Whether the listener still accepts the credentials. Rejects with ApiError if it does not respond. */
  isValid(identity: Identity): Promise<boolean> {
    const { clock } = this.ports
    if (clock.mono() - identity.checkedAt < recheckMs) return Promise.resolve(true)
    identity.checking ??= rejectionOf(identity)
      .then((rejection) => {
        if (rejection === null) identity.checkedAt = clock.mono()
        return rejection === null
      })
      .finally(() => (identity.checking = null))
    return identity.checking
  }

  private async tryEach(candidates: readonly Candidate[], address: string): Promise<Identity> {
    const { clock, log } = this.ports
    const { succeeded, failed } = logEvents[this.service]
    const startedAt = clock.mono()
    let cause = 'The listener has no SASL mechanism for this kind of credentials.'
    for (const candidate of candidates) {
      const rejection = await rejectionOf(candidate)
      if (rejection === null) {
        log.write('info', succeeded, `User ${nameInLog(candidate.user)} logged in to the ${this.service} from ${address}.`, { address })
        return { ...candidate, checkedAt: clock.mono(), checking: null }
      }
      cause = rejection
    }
    const user = nameInLog(candidates[0]?.user ?? '')
    log.write('warn', failed, `Failed ${this.service} login of user ${user} from ${address}. ${printable(cause)}`, { address })
    await sleep(clock, Math.max(0, startedAt + failedLoginMs - clock.mono()))
    throw new ApiError(401, 'SASL_AUTHENTICATION_FAILED', "The login failed. Check your credentials; the broker's log has the cause.")
  }
}

export function nameInLog(user: string): string {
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
