import { DiskError, type Ports } from '../../base/ports.ts'
import type { Millis, NodeId } from '../../base/units.ts'
import { Peer, PeerError } from '../../network/client/peer.ts'
import { clientIdOf } from '../../protocol/senders.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'

const requestTimeoutMs: Millis = 2_000
/** The ListOffsets timestamp that requests the log start offset. */
const earliest = -2

export interface LogStartSyncOptions {
  readonly brokerId: NodeId
  endpointOf(leader: NodeId): { readonly host: string; readonly port: number } | undefined
}

/**
 * Copies the leaders' log start offsets to followers that have stopped fetching because their disk is full. Without this, DeleteRecords and
 * retention on the leader would free no space on these followers.
 */
export class LogStartSync {
  private readonly ports: Pick<Ports, 'clock' | 'network' | 'entropy'>
  private readonly options: LogStartSyncOptions
  private inFlight = false

  constructor(ports: Pick<Ports, 'clock' | 'network' | 'entropy'>, options: LogStartSyncOptions) {
    this.ports = ports
    this.options = options
  }

  /** Sends one ListOffsets request per leader and advances the local log start offsets. The caller's next check retries failures. */
  async sync(partitions: readonly HostedPartition[]): Promise<void> {
    if (this.inFlight) return
    this.inFlight = true
    try {
      await Promise.all([...byLeader(partitions)].map(([leader, followed]) => this.syncWithLeader(leader, followed)))
    } finally {
      this.inFlight = false
    }
  }

  private async syncWithLeader(leader: NodeId, followed: readonly HostedPartition[]): Promise<void> {
    const endpoint = this.options.endpointOf(leader)
    if (endpoint === undefined) return
    const { brokerId } = this.options
    const peer = new Peer(this.ports, { ...endpoint, clientId: clientIdOf('logStartSync', brokerId) })
    const epochs = new Map(followed.map((it) => [it, it.replica.leaderEpoch]))
    try {
      const topics = followed.map((it) => ({
        name: it.topic,
        partitions: [{ partitionIndex: it.partition, currentLeaderEpoch: it.replica.leaderEpoch, timestamp: earliest }],
      }))
      const body = { replicaId: brokerId, isolationLevel: 0, topics }
      const response = await peer.requestNegotiated(apis.listOffsets, body, { timeoutMs: requestTimeoutMs })
      for (const { name, partitions } of response.topics) {
        for (const { partitionIndex, errorCode, offset } of partitions) {
          const partition = followed.find((it) => it.topic === name && it.partition === partitionIndex)
          if (errorCode !== ErrorCode.NONE || partition === undefined) continue
          if (partition.replica.role === 'follower' && partition.replica.leaderEpoch === epochs.get(partition))
            advanceLogStart(partition, offset)
        }
      }
    } catch (error) {
      // The log directory reports its own disk errors.
      if (!(error instanceof PeerError) && !(error instanceof DiskError)) throw error
    } finally {
      peer.close()
    }
  }
}

/** A leader's log start offset never exceeds its high watermark, so every local record below `offset` can be deleted. */
function advanceLogStart(partition: HostedPartition, offset: number): void {
  if (offset <= partition.log.logStartOffset) return
  partition.step({ type: 'leaderResponded', leaderEpoch: partition.replica.leaderEpoch, highWatermark: offset })
  partition.moveLogStart(Math.min(offset, partition.log.logEndOffset))
}

function byLeader(partitions: readonly HostedPartition[]): ReadonlyMap<NodeId, readonly HostedPartition[]> {
  const following = partitions.filter(({ replica }) => replica.role === 'follower' && replica.leader >= 0)
  return Map.groupBy(following, (it) => it.replica.leader)
}
