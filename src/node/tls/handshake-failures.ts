import type { DialFailure } from '../../base/ports.ts'

export const untrustedCode = 'UNABLE_TO_GET_ISSUER_CERT_LOCALLY'
export const hostMismatchCode = 'HOSTNAME_MISMATCH'
export const noCertificateCode = 'NO_CERTIFICATE'

const untrustedCodes: readonly string[] = [
  'DEPTH_ZERO_SELF_SIGNED_CERT',
  'SELF_SIGNED_CERT_IN_CHAIN',
  'UNABLE_TO_GET_ISSUER_CERT',
  untrustedCode,
  'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
  'CERT_SIGNATURE_FAILURE',
]

const certificateProblems: ReadonlyMap<string, string> = new Map([
  ['CERT_HAS_EXPIRED', 'has expired'],
  ['CERT_NOT_YET_VALID', 'is not valid yet'],
  ['INVALID_PURPOSE', 'has an extended key usage that does not allow this use'],
  [hostMismatchCode, 'does not name the host'],
  [noCertificateCode, 'is missing'],
  ...untrustedCodes.map((code) => [code, 'is not issued by a CA in the trust store'] as const),
])

const causes: readonly (readonly [code: RegExp, cause: string])[] = [
  [/PEER_DID_NOT_RETURN_A_CERTIFICATE/, 'the client sent no certificate from a trusted CA, but ssl.client.auth is required'],
  [/CERTIFICATE_REQUIRED/, 'the server requires a client certificate'],
  [/UNKNOWN_CA|CERTIFICATE_UNKNOWN|BAD_CERTIFICATE/, "the peer rejected this node's certificate; check its trust store and the host name"],
  [/CERTIFICATE_EXPIRED/, "the peer reports that this node's certificate has expired"],
  [/UNSUPPORTED_PROTOCOL|PROTOCOL_VERSION/, 'the peer supports none of the versions in ssl.enabled.protocols'],
  [/NO_SHARED_CIPHER/, 'the peer supports none of the cipher suites (ssl.cipher.suites)'],
  [/WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG/, 'the peer does not use TLS on this port'],
]

/** A peer that is busy, has timed out or is stopping does this, so it says nothing about a certificate. */
export function isClosedByPeer({ code }: NodeJS.ErrnoException): boolean {
  return code === 'ECONNRESET' || code === 'EPIPE'
}

/** `code` is one of OpenSSL's verification results. */
export function certificateProblem(code: string): string {
  return `${certificateProblems.get(code) ?? 'is invalid'} (${code})`
}

export function certificateFailure(peer: 'client' | 'server', code: string): string {
  return `the ${peer}'s certificate ${certificateProblem(code)}`
}

/** `code` is that of the TLS socket's error. */
export function dialFailureOf(code = ''): DialFailure | undefined {
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') return 'certificate-name'
  return untrustedCodes.includes(code) ? 'untrusted-certificate' : undefined
}

/** The cause of a failed handshake, as one line for the log. */
export function handshakeFailure(error: NodeJS.ErrnoException): string {
  const code = error.code ?? 'EUNKNOWN'
  if (isClosedByPeer(error)) return `the peer closed the connection during the handshake, and gave no reason (${code})`
  if (certificateProblems.has(code)) return certificateFailure('server', code)
  // OpenSSL's full message has several lines, with source locations.
  const reason = 'reason' in error && typeof error.reason === 'string' ? error.reason : error.message
  return `${causes.find(([pattern]) => pattern.test(code))?.[1] ?? reason.replace(/\p{Cc}+/gu, ' ').trim()} (${code})`
}
