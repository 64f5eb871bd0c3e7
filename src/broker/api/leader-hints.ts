import type { NodeId, Uuid } from '../../base/units.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import type { PartitionImage } from '../../metadata/partition-image.ts'

export interface LeaderHint {
  readonly leaderId: NodeId
  readonly leaderEpoch: number
}

export interface NodeEndpoint {
  readonly nodeId: NodeId
  readonly host: string
  readonly port: number
  readonly rack: string | null
}

/** The hints that the response version can encode. Setting others would fail to encode and close an older client's connection. */
export interface SupportedHints {
  readonly leaders: boolean
  readonly endpoints: boolean
}

export const NO_HINT: LeaderHint = { leaderId: -1, leaderEpoch: -1 }

/** Collects, for one response, the current leaders of partitions that have moved, and their endpoints (KIP-951). */
export class LeaderHints {
  private readonly imageNow: () => ClusterImage
  private readonly listenerName: string
  private readonly supported: SupportedHints
  /** Null in almost every response. */
  private leaders: Set<NodeId> | null = null

  constructor(imageNow: () => ClusterImage, listenerName: string, supported: SupportedHints) {
    this.imageNow = imageNow
    this.listenerName = listenerName
    this.supported = supported
  }

  note(partition: PartitionImage): LeaderHint {
    if (!this.supported.leaders) return NO_HINT
    if (partition.leader >= 0) (this.leaders ??= new Set()).add(partition.leader)
    return { leaderId: partition.leader, leaderEpoch: partition.leaderEpoch }
  }

  /** Like `note`, but returns fields to spread into a partition response. Empty if the partition was deleted. */
  ofPartition(topicId: Uuid, partition: number): { readonly currentLeader?: LeaderHint } {
    const state = this.imageNow().partition(topicId, partition)
    return state === undefined ? {} : { currentLeader: this.note(state) }
  }

  /** The endpoints of the noted leaders on the request's listener. Leaders without that listener are omitted. */
  endpoints(): readonly NodeEndpoint[] {
    if (!this.supported.endpoints || this.leaders === null) return []
    const found: NodeEndpoint[] = []
    for (const id of this.leaders) {
      const broker = this.imageNow().brokers.byId(id)
      const endpoint = broker?.endpoints.find((it) => it.name === this.listenerName)
      if (broker !== undefined && endpoint !== undefined)
        found.push({ nodeId: id, host: endpoint.host, port: endpoint.port, rack: broker.rack })
    }
    return found
  }
}
