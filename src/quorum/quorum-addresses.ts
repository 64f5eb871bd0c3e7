import type { Epoch, NodeId } from '../base/units.ts'
import { bootstrapServerId, type VoterEndpoint, type VoterSet } from '../raft/voters.ts'
import type { QuorumEndpoint } from './metadata-quorum.ts'
import type { RaftNodeOptions } from './raft-node-options.ts'

/** Picks the endpoint with this listener name, or else the first one. */
export function endpointNamed(endpoints: readonly VoterEndpoint[], listenerName: string): QuorumEndpoint | null {
  const found = endpoints.find(({ name }) => name === listenerName) ?? endpoints[0]
  return found === undefined ? null : { host: found.host, port: found.port }
}

/**
 * Resolves the ids that the Raft machine sends to. In a static quorum, `controller.quorum.voters` decides. Otherwise the address that was
 * reported for the current leader takes precedence over the voter set, because the local log may predate the leader's address.
 */
export class QuorumAddresses {
  private readonly options: RaftNodeOptions
  /** Includes removed voters, because a leader that removes itself keeps leading until the removal is committed. */
  private readonly logged = new Map<NodeId, QuorumEndpoint>()
  private isDynamic = false
  private reported: { readonly id: NodeId; readonly epoch: Epoch; readonly endpoint: QuorumEndpoint } | null = null

  constructor(options: RaftNodeOptions) {
    this.options = options
  }

  /** `voters` is null while the log has no voter set. */
  onDynamicVoters(voters: VoterSet | null): void {
    this.isDynamic = voters !== null
    for (const { id, endpoints } of voters?.voters ?? []) {
      const endpoint = endpointNamed(endpoints, this.options.listenerName)
      if (endpoint !== null) this.logged.set(id, endpoint)
    }
  }

  /** A request or response carried the address of the leader of `epoch`. */
  onLeaderReported(id: NodeId, epoch: Epoch, endpoint: QuorumEndpoint | null): void {
    if (endpoint !== null && id >= 0 && epoch >= (this.reported?.epoch ?? 0)) this.reported = { id, epoch, endpoint }
  }

  onEpoch(epoch: Epoch): void {
    if (this.reported !== null && this.reported.epoch < epoch) this.reported = null
  }

  endpointOf(id: NodeId): QuorumEndpoint | null {
    const { voters, bootstrapServers = [], nodeId, endpoints = [], listenerName } = this.options
    if (id < 0) return bootstrapServers[bootstrapServerId(id)] ?? null
    const voter = voters.find((it) => it.id === id)
    const configured = voter === undefined ? null : { host: voter.host, port: voter.port }
    if (configured !== null && !this.isDynamic) return configured
    const own = id === nodeId ? endpointNamed(endpoints, listenerName) : null
    return own ?? (this.reported?.id === id ? this.reported.endpoint : null) ?? this.logged.get(id) ?? configured
  }
}
