import { assert } from '../base/assert.ts'
import { LastingFailure } from '../base/lasting-failure.ts'
import type { Clock, Entropy, Log, Network } from '../base/ports.ts'
import type { Millis, NodeId } from '../base/units.ts'
import { Peer, PeerError } from '../client/peer.ts'
import { MalformedError } from '../protocol/reader.ts'
import type { CallId, RaftRequest } from '../raft/messages.ts'
import { sendRaftRequest, type InboundResponse, RaftRejectedError, type RaftSender } from './raft-wire.ts'

export interface VoterAddress {
  readonly id: NodeId
  readonly host: string
  readonly port: number
}

export interface PeerPorts {
  readonly clock: Clock
  readonly entropy: Entropy
  readonly network: Network
  readonly log: Log
}

export interface RaftPeerEvents {
  onResponse(call: CallId, inbound: InboundResponse): void
  /** `refused` means that the connection was refused, so no process listens at that address. */
  onFailed(call: CallId, refused: boolean): void
}

const reconnectBackoffMs = 10
const reconnectBackoffMaxMs = 100

/** The connections to the other voters. Each voter gets two, so that a vote never waits behind a long-polling fetch. */
export class RaftPeers {
  private readonly ports: PeerPorts
  private readonly sender: RaftSender
  private readonly events: RaftPeerEvents
  private readonly voters: ReadonlyMap<NodeId, VoterAddress>
  private readonly peers = new Map<string, Peer>()
  /** A controller responds with BROKER_NOT_AVAILABLE while it starts or stops. */
  private readonly unavailable = new Map<NodeId, LastingFailure>()
  private readonly clientId: string
  private closed = false

  constructor(ports: PeerPorts, sender: RaftSender, clientId: string, voters: readonly VoterAddress[], events: RaftPeerEvents) {
    this.ports = ports
    this.sender = sender
    this.clientId = clientId
    this.voters = new Map(voters.map((voter) => [voter.id, voter]))
    this.events = events
  }

  send(call: CallId, to: NodeId, request: RaftRequest, timeoutMs: Millis): void {
    if (this.closed) return
    sendRaftRequest(this.peerFor(to, request), this.sender, request, timeoutMs).then(
      (inbound) => {
        this.unavailable.delete(to)
        if (!this.closed) this.events.onResponse(call, inbound)
      },
      (error: unknown) => this.closed || this.onError(call, to, error),
    )
  }

  close(): void {
    this.closed = true
    for (const peer of this.peers.values()) peer.close()
  }

  private onError(call: CallId, to: NodeId, error: unknown): void {
    if (error instanceof RaftRejectedError && error.error === 'BROKER_NOT_AVAILABLE') this.onUnavailable(to, error)
    else if (error instanceof RaftRejectedError || error instanceof MalformedError) {
      this.ports.log.write('warn', 'raft-peer-refuses', `A request to controller ${to} failed: ${error.message}`, { peer: to })
    } else if (error instanceof PeerError) this.unavailable.delete(to)
    else throw error
    this.events.onFailed(call, error instanceof PeerError && error.code === 'ECONNREFUSED')
  }

  private onUnavailable(to: NodeId, error: RaftRejectedError): void {
    const failure = this.unavailable.get(to) ?? new LastingFailure(this.ports.clock)
    this.unavailable.set(to, failure)
    const message = `A request to controller ${to} failed: ${error.message}. It has not finished starting or stopping; check its log and its disk.`
    this.ports.log.write(failure.onFailure(), 'raft-peer-refuses', message, { peer: to })
  }

  private peerFor(to: NodeId, request: RaftRequest): Peer {
    const lane = request.kind === 'fetch' || request.kind === 'fetchSnapshot' ? 'fetch' : 'vote'
    const key = `${to}/${lane}`
    let peer = this.peers.get(key)
    if (peer === undefined) {
      const address = this.voters.get(to)
      assert(address !== undefined, `${to} is a voter`)
      const { host, port } = address
      peer = new Peer(this.ports, { host, port, clientId: this.clientId, reconnectBackoffMs, reconnectBackoffMaxMs })
      this.peers.set(key, peer)
    }
    return peer
  }
}
