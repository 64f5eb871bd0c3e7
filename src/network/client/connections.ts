import type { Api } from '../../protocol/apis.ts'
import type { Draft, Message, Schema } from '../../protocol/schema.ts'
import { negotiate, type PeerVersions } from './negotiation.ts'
import { Peer, PeerError, type PeerOptions, type PeerPorts, type RequestOptions } from './peer.ts'

export interface Endpoint {
  readonly host: string
  readonly port: number
}

/** A function receives the negotiated version, and is called once for each attempt that is sent. */
export type RequestBody<Req extends Schema> = Draft<Req> | ((version: number) => Draft<Req>)

export interface ConnectionRequestOptions extends RequestOptions {
  readonly versionMax?: number | undefined
  /** Requests with another name use another connection, so that they do not wait behind a long poll. */
  readonly connection?: string | undefined
}

interface Connected {
  readonly peer: Peer
  versions: Promise<PeerVersions> | null
}

function keyOf({ host, port }: Endpoint, name: string): string {
  return `${host}:${port} ${name}`
}

/** A client's connections, opened on demand, with the negotiated API versions of each. Methods reject with PeerError and do not retry. */
export class Connections {
  private readonly ports: PeerPorts
  private readonly options: Pick<PeerOptions, 'clientId' | 'browserAddress' | 'dialTimeoutMs'>
  private readonly connected = new Map<string, Connected>()
  private isClosed = false

  constructor(ports: PeerPorts, options: Connections['options']) {
    this.ports = ports
    this.options = options
  }

  async versions(endpoint: Endpoint, options: ConnectionRequestOptions): Promise<PeerVersions> {
    const connected = this.connectionTo(endpoint, options.connection)
    connected.versions ??= negotiate(connected.peer, options)
    try {
      return await connected.versions
    } catch (error) {
      connected.versions = null
      throw error
    }
  }

  async send<Req extends Schema, Res extends Schema>(
    endpoint: Endpoint,
    api: Api<Req, Res>,
    body: RequestBody<Req>,
    options: ConnectionRequestOptions,
  ): Promise<Message<Res>> {
    const connected = this.connectionTo(endpoint, options.connection)
    try {
      const version = (await this.versions(endpoint, options)).require(api, options.versionMax)
      return await connected.peer.request(api, version, typeof body === 'function' ? body(version) : body, options)
    } catch (error) {
      // The next connection may reach another release.
      connected.versions = null
      const isDropped = !this.isClosed && error instanceof PeerError && error.code === 'ESHUTDOWN'
      throw isDropped ? new PeerError('ECLOSED', 'the client has left the connection') : error
    }
  }

  /** Closes one connection, or stops its dial. Its pending `send` calls reject with ECLOSED, and the next one connects again. */
  drop(endpoint: Endpoint, name = ''): void {
    const key = keyOf(endpoint, name)
    this.connected.get(key)?.peer.close()
    this.connected.delete(key)
  }

  /** Pending and later requests reject with ESHUTDOWN. */
  close(): void {
    this.isClosed = true
    for (const { peer } of this.connected.values()) peer.close()
  }

  private connectionTo({ host, port }: Endpoint, name = ''): Connected {
    if (this.isClosed) throw new PeerError('ESHUTDOWN', 'the client was closed')
    const key = keyOf({ host, port }, name)
    const connected = this.connected.get(key) ?? { peer: new Peer(this.ports, { ...this.options, host, port }), versions: null }
    this.connected.set(key, connected)
    return connected
  }
}
