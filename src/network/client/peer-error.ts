/** The reason that a request got no response. */
export type PeerErrorCode =
  /** The peer's kernel confirmed that nothing listens on the port. The request was not sent. */
  | 'ECONNREFUSED'
  /** Connecting timed out or failed in another way. The request was not sent. */
  | 'EUNREACHABLE'
  /** The TLS handshake or the SASL login failed. The request was not sent, and the peer may be healthy. */
  | 'EAUTHENTICATION'
  /** The connection ended (FIN or RST) before the response. The request may or may not have been executed. */
  | 'ECLOSED'
  /** The request timed out. The connection is closed, which fails its other requests too. */
  | 'ETIMEDOUT'
  /** The response is malformed. The connection is closed. */
  | 'EMALFORMED'
  /** `close()` was called. */
  | 'ESHUTDOWN'
  /** `requestsWaitingMax` requests are already pending. The request was not sent. */
  | 'EBUSY'
  /** The peer supports no version of this API that we do. Only `negotiate` and its result throw this. */
  | 'EUNSUPPORTED'

export class PeerError extends Error {
  override readonly name = 'PeerError'
  readonly code: PeerErrorCode
  constructor(code: PeerErrorCode, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause })
    this.code = code
  }
}
