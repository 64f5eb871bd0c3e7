const certificateProblems: ReadonlyMap<string, string> = new Map([
  ['CERT_HAS_EXPIRED', 'has expired'],
  ['CERT_NOT_YET_VALID', 'is not valid yet'],
  ['INVALID_PURPOSE', 'has an extended key usage that does not allow this use'],
  ...[
    'DEPTH_ZERO_SELF_SIGNED_CERT',
    'SELF_SIGNED_CERT_IN_CHAIN',
    'UNABLE_TO_GET_ISSUER_CERT',
    'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
    'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
    'CERT_SIGNATURE_FAILURE',
  ].map((code) => [code, 'is not issued by a CA in the trust store'] as const),
])

const causes: readonly (readonly [code: RegExp, cause: string])[] = [
  [/PEER_DID_NOT_RETURN_A_CERTIFICATE/, 'the client sent no certificate from a trusted CA, but ssl.client.auth is required'],
  [/CERTIFICATE_REQUIRED/, 'the server requires a client certificate'],
  [/UNKNOWN_CA|CERTIFICATE_UNKNOWN|BAD_CERTIFICATE/, "the peer rejected this node's certificate; check its trust store and the host name"],
  [/CERTIFICATE_EXPIRED/, "the peer reports that this node's certificate has expired"],
  [/UNSUPPORTED_PROTOCOL|PROTOCOL_VERSION/, 'the peer supports none of the versions in ssl.enabled.protocols'],
  [/NO_SHARED_CIPHER/, 'the peer supports none of the cipher suites (ssl.cipher.suites)'],
  [/WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG/, 'the peer does not use TLS on this port'],
  [
    /^ECONNRESET$|^EPIPE$/,
    "the peer closed the connection; it may have timed out, not use TLS on this port, or not trust this node's certificate",
  ],
]

/** `code` is one of OpenSSL's verification results. */
export function certificateFailure(peer: 'client' | 'server', code: string): string {
  return `the ${peer}'s certificate ${certificateProblems.get(code) ?? 'is invalid'} (${code})`
}

/** The cause of a failed handshake, as one line for the log. */
export function handshakeFailure(error: NodeJS.ErrnoException): string {
  const code = error.code ?? 'EUNKNOWN'
  if (certificateProblems.has(code)) return certificateFailure('server', code)
  // OpenSSL's full message has several lines, with source locations.
  const reason = 'reason' in error && typeof error.reason === 'string' ? error.reason : error.message
  return `${causes.find(([pattern]) => pattern.test(code))?.[1] ?? reason.replace(/\p{Cc}+/gu, ' ').trim()} (${code})`
}
