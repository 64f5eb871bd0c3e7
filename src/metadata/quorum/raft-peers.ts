import { notableDelayMs } from '../../base/adaptive-timeout.ts'
import { LastingFailure } from '../../base/lasting-failure.ts'
import type { Clock, Entropy, Log, Network } from '../../base/ports.ts'
import type { Millis, NodeId } from '../../base/units.ts'
import { Peer, PeerError, type PeerOptions } from '../../network/client/peer.ts'
import { MalformedError } from '../../protocol/reader.ts'
import type { CallId, RaftRequest } from '../raft/messages.ts'
import type { QuorumEndpoint } from './metadata-quorum.ts'
import { sendRaftRequest, type InboundResponse, RaftDeniedError, RaftRejectedError, type RaftSender } from './raft-wire.ts'

export interface PeerPorts {
  readonly clock: Clock
  readonly entropy: Entropy
  readonly network: Network
  readonly log: Log
}

export interface RaftPeerEvents {
  endpointOf(id: NodeId): QuorumEndpoint | null
  /** The address did not respond, or another node responded there. */
  onAddressFailed(id: NodeId, address: QuorumEndpoint): void
  onSlowResponse(peerName: string, delayMs: Millis): void
  onResponse(call: CallId, inbound: InboundResponse, from: NodeId): void
  /** `refused` means that the connection was refused, so no process listens at that address. */
  onFailed(call: CallId, refused: boolean): void
}

type ConnectionOptions = Pick<PeerOptions, 'clientId' | 'adaptiveTimeoutMaxMs'>

const reconnectBackoffMs = 10
const reconnectBackoffMaxMs = 100

/** The connections to other controllers, one for each lane, so that a vote never waits behind a long-polling fetch or a voter change. */
export class RaftPeers {
  private readonly ports: PeerPorts
  private readonly sender: RaftSender
  private readonly events: RaftPeerEvents
  private readonly peers = new Map<string, Peer>()
  /** A controller responds with BROKER_NOT_AVAILABLE while it starts or stops. */
  private readonly unavailable = new Map<NodeId, LastingFailure>()
  private readonly denied: LastingFailure
  private readonly options: ConnectionOptions
  private closed = false

  constructor(ports: PeerPorts, sender: RaftSender, options: ConnectionOptions, events: RaftPeerEvents) {
    this.ports = ports
    this.sender = sender
    this.denied = new LastingFailure(ports.clock)
    this.options = options
    this.events = events
  }

  send(call: CallId, to: NodeId, request: RaftRequest, timeoutMs: Millis): void {
    if (this.closed) return
    const peer = this.peerFor(to, request.kind === 'fetch' || request.kind === 'fetchSnapshot' ? 'fetch' : 'vote')
    if (peer === null) return void this.ports.clock.after(0, () => this.closed || this.events.onFailed(call, true))
    // The connection may wait longer than the machine, which learns from the late response how slow the peer is.
    const dueAt = this.ports.clock.mono() + (request.kind === 'fetch' ? request.maxWaitMs : 0)
    sendRaftRequest(peer, this.sender, request, timeoutMs).then(
      (inbound) => {
        const delayMs = this.ports.clock.mono() - dueAt
        if (delayMs >= notableDelayMs) this.events.onSlowResponse(this.nameOf(to), delayMs)
        this.unavailable.delete(to)
        if (isFromAnotherNode(to, request, inbound)) this.events.onAddressFailed(to, peer)
        if (!this.closed) this.events.onResponse(call, inbound, to)
      },
      (error: unknown) => {
        if (this.closed) return
        this.events.onAddressFailed(to, peer)
        this.onError(call, to, error)
      },
    )
  }

  close(): void {
    this.closed = true
    for (const peer of this.peers.values()) peer.close()
  }

  private onError(call: CallId, to: NodeId, error: unknown): void {
    if (error instanceof RaftRejectedError && error.error === 'BROKER_NOT_AVAILABLE') this.onUnavailable(to, error)
    else if (error instanceof RaftDeniedError) this.onDenied(to, error)
    else if (error instanceof RaftRejectedError || error instanceof MalformedError) {
      this.ports.log.write('warn', 'raft-peer-refuses', `A request to ${this.nameOf(to)} failed: ${error.message}`, { peer: to })
    } else if (error instanceof PeerError) this.unavailable.delete(to)
    else throw error
    this.events.onFailed(call, error instanceof PeerError && error.code === 'ECONNREFUSED')
  }

  private onUnavailable(to: NodeId, error: RaftRejectedError): void {
    const failure = this.unavailable.get(to) ?? new LastingFailure(this.ports.clock)
    this.unavailable.set(to, failure)
    const message = `A request to ${this.nameOf(to)} failed: ${error.message}. It has not finished starting or stopping; check its log and its disk.`
    this.ports.log.write(failure.onFailure(), 'raft-peer-refuses', message, { peer: to })
  }

  private onDenied(to: NodeId, error: RaftDeniedError): void {
    this.ports.log.write(this.denied.onFailure(), 'raft-peer-refuses', `A request to ${this.nameOf(to)} failed: ${error.message}`, {
      peer: to,
    })
  }

  private nameOf(id: NodeId): string {
    const address = id < 0 ? this.events.endpointOf(id) : null
    return address === null ? `controller ${id}` : `the bootstrap server ${address.host}:${address.port}`
  }

  /** Returns null if the node's address is unknown. A connection to a previous address is closed. */
  peerFor(to: NodeId, lane: 'fetch' | 'vote' | 'voterChange'): Peer | null {
    const address = this.events.endpointOf(to)
    if (address === null || this.closed) return null
    const key = `${to}/${lane}`
    const known = this.peers.get(key)
    if (known?.host === address.host && known.port === address.port) return known
    known?.close()
    const peer = new Peer(this.ports, { ...address, ...this.options, reconnectBackoffMs, reconnectBackoffMaxMs })
    this.peers.set(key, peer)
    return peer
  }
}

function isFromAnotherNode(to: NodeId, request: RaftRequest, { response }: InboundResponse): boolean {
  if (response.error === 'INVALID_VOTER_KEY') return true
  return request.kind === 'fetch' && response.error === 'NOT_LEADER_OR_FOLLOWER' && response.leaderId === to
}
