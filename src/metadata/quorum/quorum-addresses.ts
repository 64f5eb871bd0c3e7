import type { Epoch, NodeId } from '../../base/units.ts'
import { bootstrapServerId, type VoterEndpoint, type VoterSet } from '../raft/voters.ts'
import type { QuorumEndpoint } from './metadata-quorum.ts'
import type { RaftNodeOptions } from './raft-node-options.ts'

/** Picks the endpoint with this listener name, or else the first one. */
export function endpointNamed(endpoints: readonly VoterEndpoint[], listenerName: string): QuorumEndpoint | null {
  const found = endpoints.find(({ name }) => name === listenerName) ?? endpoints[0]
  return found === undefined ? null : { host: found.host, port: found.port }
}

export function isSameEndpoint(a: QuorumEndpoint, b: QuorumEndpoint | null | undefined): boolean {
  return a.host === b?.host && a.port === b.port
}

/**
 * Resolves the ids that the Raft machine sends to. In a static quorum, `controller.quorum.voters` decides. Otherwise the address that was
 * reported for the current leader takes precedence over the voter set, because the local log may predate the leader's address. Any of
 * them may be wrong, so a failed request moves on to the next: reported, logged, configured.
 */
export class QuorumAddresses {
  private readonly options: RaftNodeOptions
  /** Includes removed voters, because a leader that removes itself keeps leading until the removal is committed. */
  private readonly logged = new Map<NodeId, QuorumEndpoint>()
  /** The address to use after a failure, while it is still a candidate. */
  private readonly fallbacks = new Map<NodeId, QuorumEndpoint>()
  private dynamicVoters: VoterSet | null = null
  private reported: { readonly id: NodeId; readonly epoch: Epoch; readonly endpoint: QuorumEndpoint } | null = null

  constructor(options: RaftNodeOptions) {
    this.options = options
  }

  get isDynamic(): boolean {
    return this.dynamicVoters !== null
  }

  /** `voters` is null while the log has no voter set. */
  onDynamicVoters(voters: VoterSet | null): void {
    this.dynamicVoters = voters
    for (const { id, endpoints } of voters?.voters ?? []) {
      const endpoint = endpointNamed(endpoints, this.options.listenerName)
      if (endpoint === null || isSameEndpoint(endpoint, this.logged.get(id))) continue
      this.logged.set(id, endpoint)
      this.fallbacks.delete(id)
    }
  }

  /** A request or response carried the address of the leader of `epoch`. */
  onLeaderReported(id: NodeId, epoch: Epoch, endpoint: QuorumEndpoint | null): void {
    if (endpoint !== null && id >= 0 && epoch >= (this.reported?.epoch ?? 0)) this.reported = { id, epoch, endpoint }
  }

  onEpoch(epoch: Epoch): void {
    if (this.reported !== null && this.reported.epoch < epoch) this.reported = null
  }

  onFailed(id: NodeId, endpoint: QuorumEndpoint): void {
    if (id < 0 || !isSameEndpoint(endpoint, this.endpointOf(id))) return
    const candidates = this.candidatesOf(id)
    const next = candidates[candidates.findIndex((it) => isSameEndpoint(it, endpoint)) + 1]
    if (next === undefined) this.fallbacks.delete(id)
    else this.fallbacks.set(id, next)
  }

  endpointOf(id: NodeId): QuorumEndpoint | null {
    if (id < 0) return this.options.bootstrapServers?.[bootstrapServerId(id)] ?? null
    const candidates = this.candidatesOf(id)
    return candidates.find((it) => isSameEndpoint(it, this.fallbacks.get(id))) ?? candidates[0] ?? null
  }

  /** The addresses in the latest voter set, or the configured ones in a static quorum. */
  ofVoters(): ReadonlyMap<NodeId, QuorumEndpoint> {
    const { dynamicVoters } = this
    if (dynamicVoters !== null) return new Map([...this.logged].filter(([id]) => dynamicVoters.hasId(id)))
    return new Map(this.options.voters.map(({ id, host, port }) => [id, { host, port }]))
  }

  private candidatesOf(id: NodeId): readonly QuorumEndpoint[] {
    const { voters, nodeId, endpoints = [], listenerName } = this.options
    const voter = voters.find((it) => it.id === id)
    const configured = voter === undefined ? null : { host: voter.host, port: voter.port }
    if (configured !== null && !this.isDynamic) return [configured]
    const own = id === nodeId ? endpointNamed(endpoints, listenerName) : null
    const reported = this.reported?.id === id ? this.reported.endpoint : null
    const all = [own ?? reported, this.logged.get(id) ?? null, configured].filter((it) => it !== null)
    return all.filter((it, at) => all.findIndex((other) => isSameEndpoint(it, other)) === at)
  }
}
