import type { RegistryResponse } from './contract.ts'

/** Confluent's error codes. The first three digits are the HTTP status. */
const codes = {
  badRequest: 400,
  denied: 40301,
  routeNotFound: 404,
  subjectNotFound: 40401,
  versionNotFound: 40402,
  schemaNotFound: 40403,
  subjectSoftDeleted: 40404,
  subjectNotSoftDeleted: 40405,
  versionSoftDeleted: 40406,
  versionNotSoftDeleted: 40407,
  configNotFound: 40408,
  modeNotFound: 40409,
  methodNotAllowed: 405,
  incompatible: 409,
  invalidSchema: 42201,
  invalidVersion: 42202,
  invalidConfig: 42203,
  invalidMode: 42204,
  notPermitted: 42205,
  referenceExists: 42206,
  idMismatch: 42207,
  invalidSubject: 42208,
  tooLarge: 42209,
  tooManyRequests: 429,
  storeFailed: 50001,
  unavailable: 50002,
} as const

export type RestErrorKind = keyof typeof codes

export class RestError extends Error {
  override readonly name = 'RestError'
  readonly kind: RestErrorKind

  constructor(kind: RestErrorKind, message: string) {
    super(message)
    this.kind = kind
  }

  toResponse(): RegistryResponse {
    const code = codes[this.kind]
    // Load balancers try another node after 503, but not after 500.
    const status = this.kind === 'unavailable' ? 503 : Number(String(code).slice(0, 3))
    return { status, body: JSON.stringify({ error_code: code, message: this.message }) }
  }
}
