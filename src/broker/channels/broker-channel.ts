import type { Millis, NodeId, Offset } from '../../base/units.ts'
import { Peer, PeerError, type PeerPorts } from '../../network/client/peer.ts'
import { clientIdOf, type NodeRole } from '../../protocol/senders.ts'
import type { Api } from '../../protocol/apis.ts'
import type { Draft, Message, Schema } from '../../protocol/schema.ts'
import type { LoopDelay } from '../../protocol/loop-delays.ts'
import type { UnreachableBroker } from '../../protocol/unreachable-brokers.ts'
import type { MetadataView } from '../metadata/metadata-view.ts'

/** Sends requests to other brokers. `BrokerChannel` implements it. */
export interface BrokerRequests {
  /** Uses the highest version that both brokers support. Rejects with PeerError, and never resends. */
  request<Req extends Schema, Res extends Schema>(
    brokerId: NodeId,
    api: Api<Req, Res>,
    body: Draft<Req>,
    options: { readonly timeoutMs: Millis },
  ): Promise<Message<Res>>
}

export type BrokerChannelView = Pick<MetadataView, 'image' | 'interBrokerEndpoint'> & { subscribe(listener: () => void): () => void } & {
  readonly config: { readonly nodeId: NodeId }
}

/** Detects broken links to other brokers from the requests sent over them. `LinkMonitor` implements it. */
export interface BrokerLinks {
  readonly unreachable: readonly UnreachableBroker[]
  watch<T>(broker: NodeId, expectedWaitMs: Millis, response: Promise<T>): Promise<T>
  onUnreachable(listener: (broker: NodeId) => void): void
  /** Takes the current delays of the brokers' event loops, including this broker's. */
  onLoopDelays(delays: readonly LoopDelay[]): void
}

interface BrokerChannelDeps {
  readonly ports: PeerPorts
  readonly view: BrokerChannelView
  readonly links: Pick<BrokerLinks, 'watch' | 'onUnreachable'>
}

/** Most of these requests wait for a commit. One that takes longer makes the link monitor check the broker. */
const expectedWaitMs: Millis = 500

interface Destination {
  /** The broker epoch of the registration that the connections were opened for. */
  readonly epoch: Offset
  readonly endpoint: { readonly host: string; readonly port: number }
  readonly connections: Connection[]
  wasFenced: boolean
}

interface Connection {
  readonly peer: Peer
  requests: number
  /** The number of pending requests of each sender that needs its order kept. */
  readonly senders: Map<object, number>
}

/** Beyond this many concurrent requests to one broker, requests share connections. */
export const connectionsPerBrokerMax = 32

/**
 * Connections to the inter-broker listeners of other brokers (Kafka's InterBrokerSendThread).
 *
 *  1. A connection returns its responses in order, so each concurrent request gets its own connection, and a request that waits for one slow
 *     partition delays no other request. Connections are opened on demand and reused.
 *  2. When a broker is fenced, unreachable, unregistered or registered again, its pending requests are rejected at once instead of timing out.
 */
export class BrokerChannel implements BrokerRequests {
  private readonly ports: PeerPorts
  private readonly view: BrokerChannelView
  private readonly links: BrokerChannelDeps['links']
  private readonly clientId: string
  private readonly destinations = new Map<NodeId, Destination>()
  private readonly unsubscribe: () => void
  private isClosed = false

  constructor({ ports, view, links }: BrokerChannelDeps, role: NodeRole) {
    this.ports = ports
    this.view = view
    this.links = links
    this.clientId = clientIdOf(role, view.config.nodeId)
    this.unsubscribe = view.subscribe(() => this.disconnectStale())
    links.onUnreachable((brokerId) => this.disconnect(brokerId))
  }

  async request<Req extends Schema, Res extends Schema>(
    brokerId: NodeId,
    api: Api<Req, Res>,
    body: Draft<Req>,
    options: { readonly timeoutMs: Millis },
  ): Promise<Message<Res>> {
    const connection = this.connectionTo(this.destinationOf(brokerId))
    connection.requests += 1
    try {
      return await this.links.watch(brokerId, expectedWaitMs, connection.peer.requestNegotiated(api, body, options))
    } finally {
      connection.requests -= 1
    }
  }

  /**
   * Like `request`, but the concurrent requests of one `sender` share a connection, and so arrive in order. The version is fixed, because
   * a request could overtake an earlier one that is still negotiating.
   */
  async requestInOrder<Req extends Schema, Res extends Schema>(
    brokerId: NodeId,
    api: Api<Req, Res>,
    body: Draft<Req>,
    { sender, version, timeoutMs }: { readonly sender: object; readonly version: number; readonly timeoutMs: Millis },
  ): Promise<Message<Res>> {
    const destination = this.destinationOf(brokerId)
    const connection = destination.connections.find((it) => it.senders.has(sender)) ?? this.connectionTo(destination)
    const count = (change: number): void => {
      connection.requests += change
      const pending = (connection.senders.get(sender) ?? 0) + change
      if (pending === 0) connection.senders.delete(sender)
      else connection.senders.set(sender, pending)
    }
    count(1)
    try {
      return await this.links.watch(brokerId, expectedWaitMs, connection.peer.request(api, version, body, { timeoutMs }))
    } finally {
      count(-1)
    }
  }

  /** Rejects all pending and later requests with ESHUTDOWN. */
  close(): void {
    this.isClosed = true
    this.unsubscribe()
    for (const brokerId of this.destinations.keys()) this.disconnect(brokerId)
  }

  private destinationOf(brokerId: NodeId): Destination {
    if (this.isClosed) throw new PeerError('ESHUTDOWN', 'this broker is shutting down')
    const known = this.destinations.get(brokerId)
    if (known !== undefined) return known
    const broker = this.view.image.brokers.byId(brokerId)
    const endpoint = this.view.interBrokerEndpoint(brokerId)
    if (broker === undefined || endpoint === undefined)
      throw new PeerError('EUNREACHABLE', `broker ${brokerId} is not registered with the listener of inter.broker.listener.name`)
    const destination = { epoch: broker.epoch, endpoint, connections: [], wasFenced: broker.fenced }
    this.destinations.set(brokerId, destination)
    return destination
  }

  private connectionTo({ endpoint, connections }: Destination): Connection {
    const idle = connections.find((it) => it.requests === 0)
    if (idle !== undefined) return idle
    if (connections.length >= connectionsPerBrokerMax) return connections.reduce((least, it) => (it.requests < least.requests ? it : least))
    const peer = new Peer(this.ports, { host: endpoint.host, port: endpoint.port, clientId: this.clientId })
    const connection = { peer, requests: 0, senders: new Map<object, number>() }
    connections.push(connection)
    return connection
  }

  private disconnectStale(): void {
    for (const [brokerId, destination] of this.destinations) {
      const broker = this.view.image.brokers.byId(brokerId)
      if (broker?.epoch !== destination.epoch || (broker.fenced && !destination.wasFenced)) this.disconnect(brokerId)
      else destination.wasFenced = broker.fenced
    }
  }

  private disconnect(brokerId: NodeId): void {
    for (const { peer } of this.destinations.get(brokerId)?.connections ?? []) peer.close()
    this.destinations.delete(brokerId)
  }
}
