import { addressOf } from '../../base/address.ts'
import type { Millis } from '../../base/units.ts'
import type { Api } from '../../protocol/apis.ts'
import type { Message, Schema } from '../../protocol/schema.ts'
import { ClientConnection, type ClientRequestOptions, latencyMs, type RequestBody } from './client-connection.ts'
import { isProviderOutage } from './login-error.ts'
import type { PeerVersions } from './negotiation.ts'
import { PeerError, type PeerOptions, type PeerPorts } from './peer.ts'
import { RoundTrips } from './round-trips.ts'

export type { RequestBody } from './client-connection.ts'

export interface Endpoint {
  readonly host: string
  readonly port: number
}

export interface ConnectionRequestOptions extends ClientRequestOptions {
  /** Requests with another name use another connection, so that they do not wait behind a long poll. */
  readonly connection?: string | undefined
  /** Replaces the client's id, if this is the first request with its connection name. */
  readonly clientId?: string
  /** Replaces the client's wait for a TLS handshake, on the same condition. */
  readonly handshakeWaitMs?: Millis | undefined
}

function keyOf({ host, port }: Endpoint, name = ''): string {
  return `${host}:${port} ${name}`
}

/** A client's connections, opened on demand. Methods reject with PeerError, and never send a change twice. */
export class Connections {
  private readonly ports: PeerPorts
  private readonly options: Pick<PeerOptions, 'clientId' | 'browserAddress' | 'dialTimeoutMs' | 'handshakeWaitMs'>
  private readonly connected = new Map<string, ClientConnection>()
  private readonly roundTrips = new RoundTrips()
  private isClosed = false

  constructor(ports: PeerPorts, options: Connections['options']) {
    this.ports = ports
    this.options = options
  }

  async versions(endpoint: Endpoint, options: ConnectionRequestOptions): Promise<PeerVersions> {
    try {
      return await this.connectionTo(endpoint, options).versions(options)
    } catch (error) {
      throw this.errorForCaller(error, options)
    }
  }

  async send<Req extends Schema, Res extends Schema>(
    endpoint: Endpoint,
    api: Api<Req, Res>,
    body: RequestBody<Req>,
    options: ConnectionRequestOptions,
  ): Promise<Message<Res>> {
    try {
      return await this.connectionTo(endpoint, options).send(api, body, options)
    } catch (error) {
      throw this.errorForCaller(error, options)
    }
  }

  /** The time that the network may add to a request that starts now, by the measured round trip. */
  latencyMs(endpoint: Endpoint, name?: string): Millis {
    return latencyMs(this.roundTrips.to(addressOf(endpoint)), this.connected.get(keyOf(endpoint, name))?.peer.connected === true)
  }

  /** See `Peer.silentFrom`. */
  silentFrom(endpoint: Endpoint, name: string | undefined, sentAt: Millis, waitMs: Millis): Millis {
    return this.connected.get(keyOf(endpoint, name))?.peer.silentFrom(sentAt, waitMs) ?? sentAt + waitMs
  }

  /** Closes one connection, or stops its dial. Its pending calls reject with ECLOSED, and the next one connects again. */
  drop(endpoint: Endpoint, name?: string): void {
    const key = keyOf(endpoint, name)
    this.connected.get(key)?.close()
    this.connected.delete(key)
  }

  /** Pending and later requests reject with ESHUTDOWN. */
  close(): void {
    this.isClosed = true
    for (const connection of this.connected.values()) connection.close()
  }

  private errorForCaller(error: unknown, { isMonitored }: ConnectionRequestOptions): unknown {
    if (!(error instanceof PeerError)) return error
    const { code, message, cause } = error
    if (code === 'ESHUTDOWN' && !this.isClosed) return new PeerError('ECLOSED', 'the client has left the connection')
    return isMonitored === true && isProviderOutage(cause) ? new PeerError('EUNREACHABLE', message, { cause }) : error
  }

  private connectionTo(endpoint: Endpoint, options: ConnectionRequestOptions): ClientConnection {
    if (this.isClosed) throw new PeerError('ESHUTDOWN', 'the client was closed')
    const { connection, clientId = this.options.clientId, handshakeWaitMs = this.options.handshakeWaitMs } = options
    const { host, port } = endpoint
    const key = keyOf(endpoint, connection)
    const found =
      this.connected.get(key) ??
      new ClientConnection(this.ports, { ...this.options, clientId, handshakeWaitMs, host, port }, this.roundTrips)
    this.connected.set(key, found)
    return found
  }
}
