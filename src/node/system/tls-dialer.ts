import { readFileSync } from 'node:fs'
import { isIP } from 'node:net'
import { connect, createSecureContext, type SecureContext, type SecureContextOptions, type TLSSocket } from 'node:tls'
import { type Connection, type Log, type Network, NetworkError } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import type { TlsStore, ZooKeeperTls } from '../../config/server-config.ts'
import { exitCodes, StartProblem } from '../exit-codes.ts'
import { dialledKeepAliveAfterMs } from './network.ts'
import { type Receiver, SocketConnection } from './socket-connection.ts'

/**
 * Opens TLS connections to the ZooKeeper ensemble. It logs each kind of handshake failure once, because the caller silently tries the next
 * server.
 */
export class TlsDialer implements Pick<Network, 'dial'> {
  private readonly log: Log
  private readonly context: SecureContext
  private readonly checksHosts: boolean
  private readonly reportedCodes = new Set<string>()

  /** @throws StartProblem if a keystore or truststore cannot be read */
  constructor(log: Log, tls: ZooKeeperTls) {
    this.log = log
    this.checksHosts = tls.checksHosts
    this.context = contextOf(tls)
  }

  async dial(host: string, port: number, { timeoutMs }: { readonly timeoutMs: Millis }): Promise<Connection> {
    const socket = connect({
      host,
      port,
      secureContext: this.context,
      rejectUnauthorized: true,
      // SNI does not allow IP addresses.
      ...(isIP(host) === 0 ? { servername: host } : {}),
      ...(this.checksHosts ? {} : { checkServerIdentity: () => undefined }),
    })
    const reached = { byTcp: false }
    socket.once('connect', () => void (reached.byTcp = true))
    socket.setNoDelay(true).setKeepAlive(true, dialledKeepAliveAfterMs)
    try {
      await whenSecure(socket, `dial ${host}:${port}`, timeoutMs)
      return new TlsConnection(socket, { host, port })
    } catch (error) {
      if (error instanceof NetworkError && reached.byTcp) this.reportOnce(error)
      throw error
    }
  }

  private reportOnce({ code, message }: NetworkError): void {
    if (this.reportedCodes.has(code)) return
    this.reportedCodes.add(code)
    this.log.write(
      'error',
      'zookeeper-tls',
      `TLS handshake with ZooKeeper failed: ${message} (${code}). Check zookeeper.ssl.* on this node and ssl.* on the ZooKeeper servers`,
    )
  }
}

/** On failure, destroys the socket and rejects with NetworkError. */
function whenSecure(socket: TLSSocket, action: string, timeoutMs: Millis): Promise<void> {
  return new Promise((resolve, reject) => {
    const refuse = (code: string, why: string): void => {
      clearTimeout(timer)
      socket.destroy()
      reject(new NetworkError(code, `${action}: ${why}`))
    }
    const timer = setTimeout(() => refuse('ETIMEDOUT', `no connection within ${timeoutMs} ms`), timeoutMs)
    timer.unref()
    const onError = (error: NodeJS.ErrnoException): void => refuse(error.code ?? 'EUNKNOWN', error.message)
    socket.once('error', onError)
    socket.once('secureConnect', () => {
      clearTimeout(timer)
      socket.off('error', onError)
      resolve()
    })
  })
}

/** ZooKeeper traffic is light, so this connection does not avoid copies as those in network.ts do. */
class TlsConnection extends SocketConnection {
  protected startReading(receiver: Receiver): void {
    this.socket.on('data', (bytes) => receiver.onData(bytes))
  }

  protected writeOut(buffers: readonly Buffer[]): void {
    this.send([Buffer.concat(buffers)])
  }
}

function contextOf({ keystore, truststore, protocols }: ZooKeeperTls): SecureContext {
  const versions = [...protocols].sort()
  const options: SecureContextOptions = {
    minVersion: versions[0] ?? 'TLSv1.2',
    maxVersion: versions.at(-1) ?? 'TLSv1.2',
    ...(truststore === null ? {} : { ca: read(truststore, 'truststore') }),
  }
  if (keystore === null) return createSecureContext(options)
  const bytes = read(keystore, 'keystore')
  const own = keystore.type === 'PKCS12' ? { pfx: bytes } : { cert: bytes, key: bytes }
  try {
    return createSecureContext({ ...options, ...own, ...(keystore.password === null ? {} : { passphrase: keystore.password }) })
  } catch (error) {
    throw problem('keystore', keystore, error)
  }
}

function read(store: TlsStore, kind: 'keystore' | 'truststore'): Buffer {
  try {
    const bytes = readFileSync(store.location)
    // Node would silently accept a file without certificates, and then reject every server.
    if (kind === 'truststore' && !bytes.includes('-----BEGIN CERTIFICATE-----')) throw new Error('it contains no certificate')
    return bytes
  } catch (error) {
    throw problem(kind, store, error)
  }
}

function problem(kind: 'keystore' | 'truststore', { location, type }: TlsStore, error: unknown): StartProblem {
  const why = error instanceof Error ? error.message : String(error)
  return new StartProblem(
    exitCodes.usage,
    `zookeeper.ssl.${kind}.location: ${location} cannot be used as ${type} (${why}). Correct the file, its type or its password.`,
  )
}
