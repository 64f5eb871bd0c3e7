import { printable } from '../../../base/log-text.ts'
import { RefusalLimiter } from '../../../network/server/audit/refusal-limiter.ts'
import { ApiError } from '../api/errors.ts'
import type { Caller } from './caller.ts'
import { userInLog } from './credential-checker.ts'
import type { KafkaLoginDeps } from './kafka-login.ts'

const actionCharsMax = 2_000

/** Runs the changes of admitted callers unless the console is read-only, and logs each outcome. */
export class ChangeRunner {
  private readonly deps: Pick<KafkaLoginDeps, 'config' | 'ports'>
  private readonly refusals: RefusalLimiter

  constructor(deps: ChangeRunner['deps']) {
    this.deps = deps
    this.refusals = new RefusalLimiter(deps.ports, 'failed console changes')
  }

  /** `action` must hold no secret and no record contents. */
  async run<T>(
    { principal, address }: Pick<Caller, 'principal' | 'address'>,
    action: () => string,
    change: () => T | Promise<T>,
  ): Promise<T> {
    const { config, ports } = this.deps
    const log = (outcome: string): void => {
      this.refusals.reportOmitted()
      if (outcome !== 'OK' && !this.refusals.admit()) return
      const text = printable(action().slice(0, actionCharsMax))
      const message = `Console change by user ${userInLog(principal)} from ${address}: ${text}: ${outcome}`
      ports.log.write('info', 'console-change', message, { user: printable(principal.name), address, outcome })
    }
    try {
      if (config.console.isReadOnly) throw new ApiError(403, 'READ_ONLY', 'The console is read-only (odradek.console.read.only).')
      const result = await change()
      log('OK')
      return result
    } catch (error) {
      // An error message may quote a submitted value, so the line has only the code.
      log(error instanceof Error && 'code' in error && typeof error.code === 'string' ? error.code : 'UNKNOWN_SERVER_ERROR')
      throw error
    }
  }
}
