import type { Ticket } from '../base/machine.ts'
import { type Millis, NO_NODE } from '../base/units.ts'
import { Peer, PeerError, type PeerPorts } from '../client/peer.ts'
import type { Log } from '../base/ports.ts'
import { KRAFT_VERSION } from '../metadata/supported-features.ts'
import { apis } from '../protocol/apis.ts'
import { ErrorCode, errorName } from '../protocol/errors.ts'
import type { RaftEffect, RaftInput, VoterChange, VoterChangeResult } from '../raft/messages.ts'
import type { VersionRange } from '../raft/voters.ts'
import { endpointNamed } from './quorum-addresses.ts'
import type { RaftNodeOptions } from './raft-node-options.ts'
import type { RaftPeers } from './raft-peers.ts'

type Effect<Kind extends RaftEffect['kind']> = Extract<RaftEffect, { kind: Kind }>

const software = { clientSoftwareName: 'odradek-raft', clientSoftwareVersion: '1' }
/** The first version that reports features whose lowest level is 0. */
const apiVersionsVersion = 4

export const notRunning: VoterChangeResult = {
  error: 'NOT_LEADER_OR_FOLLOWER',
  message: 'This controller is starting or stopping.',
  epoch: -1,
  leaderId: NO_NODE,
}

/** Does the I/O of voter changes (KIP-853) for the Raft machine: it holds the callers, probes new voters and sends this node's requests. */
export class VoterChanges {
  private readonly ports: PeerPorts & { readonly log: Log }
  private readonly options: RaftNodeOptions
  private readonly peers: RaftPeers
  private readonly input: (input: RaftInput) => void
  private readonly pending = new Map<Ticket, (result: VoterChangeResult) => void>()
  private readonly probes = new Set<Peer>()
  private lastTicket = 0
  private lastRejection = ''

  constructor(ports: PeerPorts & { readonly log: Log }, options: RaftNodeOptions, peers: RaftPeers, input: (input: RaftInput) => void) {
    this.ports = ports
    this.options = options
    this.peers = peers
    this.input = input
  }

  submit(change: VoterChange): Promise<VoterChangeResult> {
    this.lastTicket += 1
    const ticket = this.lastTicket
    return new Promise((resolve) => {
      this.pending.set(ticket, resolve)
      this.input({ kind: 'changeVoters', ticket, change })
    })
  }

  complete(ticket: Ticket, result: VoterChangeResult): void {
    this.pending.get(ticket)?.(result)
    this.pending.delete(ticket)
  }

  close(): void {
    for (const ticket of this.pending.keys()) this.complete(ticket, notRunning)
    for (const probe of this.probes) probe.close()
  }

  /** Asks a future voter which levels of kraft.version it supports. */
  async probe(effect: Effect<'probeVoter'>): Promise<void> {
    const kraftVersions = await this.kraftVersionsOf(effect).catch(nullForPeerError)
    this.input({ kind: 'voterProbed', ticket: effect.ticket, kraftVersions })
  }

  private async kraftVersionsOf({ endpoints, timeoutMs }: Effect<'probeVoter'>): Promise<VersionRange | null> {
    const address = endpointNamed(endpoints, this.options.listenerName)
    if (address === null) return null
    const peer = new Peer(this.ports, { ...address, clientId: `raft-client-${this.options.nodeId}` })
    this.probes.add(peer)
    try {
      const { errorCode, supportedFeatures } = await peer.request(apis.apiVersions, apiVersionsVersion, software, { timeoutMs })
      const found = supportedFeatures.find(({ name }) => name === KRAFT_VERSION)
      return errorCode === ErrorCode.NONE ? { min: found?.minVersion ?? 0, max: found?.maxVersion ?? 0 } : null
    } finally {
      this.probes.delete(peer)
      peer.close()
    }
  }

  /** Sends this node's own change to the leader: a new address, or a step of auto-join. */
  async send({ call, to, change, timeoutMs }: Effect<'sendVoterChange'>): Promise<void> {
    const errorCode = await this.request(this.peers.peerFor(to, 'voterChange'), change, timeoutMs).catch(nullForPeerError)
    const accepted = errorCode === ErrorCode.NONE || (change.kind === 'updateVoter' && errorCode === ErrorCode.UNSUPPORTED_VERSION)
    if (!accepted && errorCode !== null) this.logRejection(change.kind, errorCode)
    this.input({ kind: 'voterChangeResponse', call, accepted })
  }

  private async request(peer: Peer | null, change: Effect<'sendVoterChange'>['change'], timeoutMs: Millis): Promise<number | null> {
    if (peer === null) return null
    // A leader without these APIs would close the connection and log an error for each attempt.
    const { apiKeys } = await peer.request(apis.apiVersions, apiVersionsVersion, software, { timeoutMs })
    if (!apiKeys.some(({ apiKey }) => apiKey === apis.updateRaftVoter.key)) return ErrorCode.UNSUPPORTED_VERSION
    const voter = { clusterId: this.options.clusterId, voterId: change.voter.id, voterDirectoryId: change.voter.directoryId }
    switch (change.kind) {
      case 'addVoter': {
        const draft = { ...voter, timeoutMs: change.timeoutMs, listeners: change.endpoints, ackWhenCommitted: change.ackWhenCommitted }
        // Version 0 (Kafka 3.9 to 4.1) always responds after the commit.
        const response = await peer.withVersion(apis.addRaftVoter, { timeoutMs }, (version, left) =>
          peer.request(apis.addRaftVoter, version, version === 0 ? { ...draft, ackWhenCommitted: true } : draft, left),
        )
        return response.errorCode
      }
      case 'removeVoter':
        return (await peer.request(apis.removeRaftVoter, 0, voter, { timeoutMs })).errorCode
      case 'updateVoter': {
        const { endpoints, kraftVersions } = change.voter
        const kRaftVersionFeature = { minSupportedVersion: kraftVersions.min, maxSupportedVersion: kraftVersions.max }
        const draft = { ...voter, currentLeaderEpoch: change.epoch, listeners: endpoints, kRaftVersionFeature }
        return (await peer.request(apis.updateRaftVoter, 0, draft, { timeoutMs })).errorCode
      }
    }
  }

  /** The machine retries, so a repeated rejection is logged once. Only an invalid request does not pass by itself. */
  private logRejection(kind: VoterChange['kind'], errorCode: number): void {
    const text = `The quorum leader rejected this controller's ${kind} request with ${errorName(errorCode)}; retrying`
    if (text === this.lastRejection) return
    this.lastRejection = text
    this.ports.log.write(errorCode === ErrorCode.INVALID_REQUEST ? 'warn' : 'debug', 'voter-change-rejected', text)
  }
}

function nullForPeerError(error: unknown): null {
  if (error instanceof PeerError) return null
  throw error
}
