import type { Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import { subjectOf } from './distinguished-name.ts'
import { certificateFailure } from './handshake-failures.ts'

/** The verified subject of a client's certificate; null if the client sent none. */
export function peerOf(socket: Socket): { readonly subject: string | null } | { readonly problem: string } {
  if (!(socket instanceof TLSSocket)) return { subject: null }
  const certificate = socket.getPeerX509Certificate()
  if (certificate === undefined) return { subject: null }
  // As in Java, `requested` accepts a client without a certificate, but not one with an invalid certificate.
  if (!socket.authorized) return { problem: certificateFailure('client', String(socket.authorizationError)) }
  try {
    return { subject: subjectOf(certificate) }
  } catch {
    return { problem: "the subject of the client's certificate cannot be parsed" }
  }
}
