import type { Epoch, Millis, NodeId, Offset } from '../../base/units.ts'
import { type Peer, PeerError } from '../../network/client/peer.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { HostedPartition } from './hosted-partition.ts'

/** The ListOffsets timestamps that request the log end offset and the log start offset. */
const latest = -1
const earliest = -2

interface RequestOptions {
  readonly replicaId: NodeId
  readonly timeoutMs: Millis
}

/** Asks the leader for its log start offset and log end offset, as a replica. Returns null if either request fails. */
export async function leaderOffsets(
  peer: () => Peer,
  partition: HostedPartition,
  leaderEpoch: Epoch,
  options: RequestOptions,
): Promise<{ readonly logStartOffset: Offset; readonly logEndOffset: Offset } | null> {
  const [logStartOffset, logEndOffset] = await Promise.all([
    leaderOffset(peer, partition, leaderEpoch, earliest, options),
    leaderOffset(peer, partition, leaderEpoch, latest, options),
  ])
  return logStartOffset === null || logEndOffset === null ? null : { logStartOffset, logEndOffset }
}

async function leaderOffset(
  peer: () => Peer,
  { topic: name, partition: partitionIndex }: HostedPartition,
  currentLeaderEpoch: Epoch,
  timestamp: number,
  { replicaId, timeoutMs }: RequestOptions,
): Promise<Offset | null> {
  const topics = [{ name, partitions: [{ partitionIndex, currentLeaderEpoch, timestamp }] }]
  try {
    const response = await peer().requestNegotiated(apis.listOffsets, { replicaId, isolationLevel: 0, topics }, { timeoutMs })
    const result = response.topics[0]?.partitions[0]
    return result?.errorCode === ErrorCode.NONE ? result.offset : null
  } catch (error) {
    if (error instanceof PeerError) return null
    throw error
  }
}
