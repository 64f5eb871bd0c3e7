/** The step of a SASL login that failed, which determines the remedy. */
export type LoginCause = 'protocol' | 'mechanism' | 'credentials' | 'token'

/** A SASL login failed. The message contains no secret. */
export class LoginError extends Error {
  override readonly name = 'LoginError'
  readonly reason: LoginCause
  /** The identity provider is unavailable, so the credentials may be right. */
  readonly isOutage: boolean
  constructor(reason: LoginCause, message: string, isOutage = false) {
    super(message)
    this.reason = reason
    this.isOutage = isOutage
  }
}

export function isProviderOutage(error: unknown): error is LoginError {
  return error instanceof LoginError && error.isOutage
}
