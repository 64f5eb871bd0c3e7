/**
 * A trial handshake shows whether two sets of stores accept each other, and carries no request (decision 0164). The caller names a trial
 * protocol by ALPN. The other node then asks for a certificate whatever its `ssl.client.auth`, sends its verdict as JSON, and closes. Kafka,
 * ZooKeeper and Kafka ignore the protocol; they reject a certificate by closing the connection.
 */
import { X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'
import type { Duplex } from 'node:stream'
import { checkServerIdentity, connect, createServer, type DetailedPeerCertificate, type Server, type TLSSocket } from 'node:tls'
import type { Millis } from '../../base/units.ts'
import { clearTimeout, setTimeout } from '../system/real-timers.ts'
import { leadsTo } from './certificates.ts'
import type { Credentials } from './credentials.ts'
import { handshakeFailure, hostMismatchCode, isClosedByPeer, noCertificateCode, untrustedCode } from './handshake-failures.ts'
import { setServerContext } from '../../base/tls-server-internals.ts'

/** `listener` tries the stores of the dialled listener. `controller-client` tries those with which a broker connects to controllers. */
export type TrialKind = 'listener' | 'controller-client'

const protocols: Readonly<Record<TrialKind, string>> = { listener: 'odradek-try-listener', 'controller-client': 'odradek-try-controller' }
const trialMsMax: Millis = 5_000
/** With TLS 1.3, a server rejects the client's certificate after the client has finished its handshake. */
const rejectionMsMax: Millis = 1_000
const verdictLengthMax = 1_000

/** The codes are OpenSSL's verification results, or null for an accepted certificate. */
interface Verdict {
  readonly asClient: string | null
  readonly asServer: string | null
}

export type TrialResult =
  /** Nothing listens at the address, or the peer cannot run this kind of trial. */
  | { readonly kind: 'absent' }
  | { readonly kind: 'timed-out' }
  | { readonly kind: 'failed'; readonly cause: string }
  | {
      readonly kind: 'finished'
      /** This side's reason to reject the peer's certificate. */
      readonly peerCode: string | null
      /** Null if the peer sent none, and kept the connection open. */
      readonly verdict: Verdict | null
    }

export interface Trial {
  readonly kind: TrialKind
  readonly credentials: Credentials
  /** The name that the peer's certificate must have, or null. */
  readonly host: string | null
  /** The caller also accepts connections with these stores. */
  readonly accepts: boolean
}

/** Runs the caller's side on `stream`, which may still be connecting, and destroys it. */
export function runTrial(stream: Duplex, trial: Trial): Promise<TrialResult> {
  const { kind, credentials, host, accepts } = trial
  return new Promise((resolve) => {
    const { settings, clientContext, serverContext } = credentials
    const socket = connect({
      socket: stream,
      secureContext: kind === 'listener' && (settings.clientAuth !== 'none' || !accepts) ? clientContext : serverContext,
      ALPNProtocols: [protocols[kind]],
      // The verification's result is read below, and nothing is sent.
      rejectUnauthorized: false,
      checkServerIdentity: () => undefined,
      ...(host !== null && isIP(host) === 0 ? { servername: host } : {}),
    })
    const finish = (result: TrialResult): void => {
      clearTimeout(timer)
      resolve(result)
      socket.destroy()
      stream.destroy()
    }
    let timer = setTimeout(() => finish({ kind: 'timed-out' }), trialMsMax)
    const onError = (error: NodeJS.ErrnoException): void => {
      const isTlsFailure = isClosedByPeer(error) || /^ERR_(?:SSL|TLS|OSSL)_/.test(error.code ?? '')
      finish(isTlsFailure ? { kind: 'failed', cause: handshakeFailure(error) } : { kind: 'absent' })
    }
    stream.on('error', onError)
    socket.on('error', onError)
    socket.once('close', () => finish({ kind: 'failed', cause: 'the peer closed the connection' }))
    socket.once('secureConnect', () => {
      const peerCode = peerCodeOf(socket, trial)
      if (socket.alpnProtocol !== protocols[kind]) {
        if (kind === 'controller-client') return finish({ kind: 'absent' })
        clearTimeout(timer)
        timer = setTimeout(() => finish({ kind: 'finished', peerCode, verdict: null }), rejectionMsMax)
      }
      let text = ''
      socket.on('data', (bytes: Buffer) => {
        text = (text + bytes.toString('latin1')).slice(0, verdictLengthMax)
        const verdict = parseVerdict(text)
        if (verdict !== null) finish({ kind: 'finished', peerCode, verdict })
      })
    })
  })
}

function peerCodeOf(socket: TLSSocket, { kind, credentials, host }: Trial): string | null {
  if (kind === 'controller-client') return credentials.settings.clientAuth === 'none' ? null : codeForOtherPurpose(socket, credentials)
  if (!socket.authorized) return String(socket.authorizationError)
  return host !== null && checkServerIdentity(host, socket.getPeerCertificate()) !== undefined ? hostMismatchCode : null
}

function parseVerdict(text: string): Verdict | null {
  try {
    const { asClient, asServer }: Record<string, unknown> = JSON.parse(text)
    const codeOf = (it: unknown): string | null => (typeof it === 'string' ? it.replace(/\W/g, '') : null)
    return { asClient: codeOf(asClient), asServer: codeOf(asServer) }
  } catch {
    return null
  }
}

/** The kind of trial that a ClientHello asks for. OpenSSL puts ALPN before the key shares, so it is in the first TCP segment. */
export function trialKindOf(firstBytes: Buffer): TrialKind | null {
  return (['listener', 'controller-client'] as const).find((kind) => firstBytes.includes(protocols[kind])) ?? null
}

const servers: Readonly<Record<TrialKind, WeakMap<Credentials, Server>>> = { listener: new WeakMap(), 'controller-client': new WeakMap() }

/** Runs the other side on `stream`. The caller limits its duration. */
export function serveTrial(stream: Duplex, kind: TrialKind, credentials: Credentials): void {
  const server = servers[kind].get(credentials) ?? trialServer(kind, credentials)
  servers[kind].set(credentials, server)
  server.emit('connection', stream)
}

function trialServer(kind: TrialKind, credentials: Credentials): Server {
  const server = createServer({
    ...credentials.serverOptions,
    requestCert: true,
    rejectUnauthorized: false,
    ALPNProtocols: [protocols[kind]],
  })
  setServerContext(server, kind === 'listener' ? credentials.serverContext : credentials.clientContext)
  server.on('tlsClientError', (_error, socket) => socket.destroy())
  return server.on('secureConnection', (socket) => {
    socket.on('error', () => {}).resume()
    socket.end(JSON.stringify(verdictOf(socket, credentials)))
  })
}

function verdictOf(socket: TLSSocket, credentials: Credentials): Verdict {
  const { clientAuth } = credentials.settings
  if (chainOfPeer(socket).length === 0) return { asClient: clientAuth === 'required' ? noCertificateCode : null, asServer: null }
  const asClient = clientAuth === 'none' || socket.authorized ? null : String(socket.authorizationError)
  return { asClient, asServer: codeForOtherPurpose(socket, credentials) }
}

/** OpenSSL verifies a peer for its role in this handshake. It reports only its last error, so a wrong purpose can hide an unknown CA. */
function codeForOtherPurpose(socket: TLSSocket, { trusted }: Credentials): string | null {
  if (socket.authorized) return null
  const code = String(socket.authorizationError)
  if (code !== 'INVALID_PURPOSE') return code
  return trusted === null || leadsTo(chainOfPeer(socket), trusted) ? null : untrustedCode
}

function chainOfPeer(socket: TLSSocket): readonly X509Certificate[] {
  const chain = new Set<DetailedPeerCertificate>()
  let next: DetailedPeerCertificate | undefined = socket.getPeerCertificate(true)
  for (; next?.raw !== undefined && !chain.has(next); next = next.issuerCertificate) chain.add(next)
  return [...chain].map((it) => new X509Certificate(it.raw))
}
