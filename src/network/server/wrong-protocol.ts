import type { BorrowedBytes } from '../../base/borrowed.ts'
import { protocolOfFirstBytes } from '../../protocol/first-bytes.ts'

/** Explains the first bytes of a connection that are not a Kafka request. Null if they may be one. */
export function wrongProtocolOf(bytes: BorrowedBytes): string | null {
  const protocol = protocolOfFirstBytes(bytes)
  if (protocol === null) return null
  return protocol === 'http'
    ? 'the client sent an HTTP request, but this port serves the Kafka protocol'
    : "the client started a TLS handshake, but this listener does not use TLS; correct the client's security.protocol or port"
}
