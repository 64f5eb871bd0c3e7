const statuses = {
  /** No session, an ended session, or wrong credentials. */
  SASL_AUTHENTICATION_FAILED: 401,
  /** The client's address, the Host or the Origin is not allowed, or this cluster cannot authenticate console users. */
  ACCESS_DENIED: 403,
  READ_ONLY: 403,
  INVALID_REQUEST: 400,
  METHOD_NOT_ALLOWED: 405,
  UNSUPPORTED_MEDIA_TYPE: 415,
  TOO_MANY_REQUESTS: 429,
  BROKER_NOT_AVAILABLE: 503,
} as const

export type AccessErrorCode = keyof typeof statuses

/** A request is refused before it reaches a route. The message is for the user, and holds no secret. */
export class AccessError extends Error {
  override readonly name = 'AccessError'
  readonly code: AccessErrorCode
  readonly status: (typeof statuses)[AccessErrorCode]
  readonly headers: Readonly<Record<string, string>>

  constructor(code: AccessErrorCode, message: string) {
    super(message)
    this.code = code
    this.status = statuses[code]
    // A Basic challenge would open the browser's own login dialog, whose credentials outlive a logout.
    this.headers = this.status === 401 ? { 'WWW-Authenticate': 'Bearer realm="odradek"' } : {}
  }
}
