/** The step of a SASL login that failed, which determines the remedy. */
export type LoginCause = 'protocol' | 'mechanism' | 'credentials' | 'token'

/** A SASL login failed. The message contains no secret. */
export class LoginError extends Error {
  override readonly name = 'LoginError'
  readonly reason: LoginCause
  constructor(reason: LoginCause, message: string) {
    super(message)
    this.reason = reason
  }
}
