import type { Epoch, Millis, NodeId, Offset } from '../../base/units.ts'
import { type Peer, PeerError } from '../../client/peer.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { HostedPartition } from './hosted-partition.ts'

/** ListOffsets' special timestamps. */
const latest = -1
const earliest = -2

interface Asking {
  readonly replicaId: NodeId
  readonly timeoutMs: Millis
}

/** Where a partition's log starts and ends at its leader, as a replica asks for it; null where it does not say. @throws PeerError when `peer` does */
export async function leaderOffsets(
  peer: () => Peer,
  partition: HostedPartition,
  leaderEpoch: Epoch,
  asking: Asking,
): Promise<{ readonly logStartOffset: Offset; readonly logEndOffset: Offset } | null> {
  const [logStartOffset, logEndOffset] = await Promise.all([
    leaderOffset(peer, partition, leaderEpoch, earliest, asking),
    leaderOffset(peer, partition, leaderEpoch, latest, asking),
  ])
  return logStartOffset === null || logEndOffset === null ? null : { logStartOffset, logEndOffset }
}

async function leaderOffset(
  peer: () => Peer,
  { topic: name, partition: partitionIndex }: HostedPartition,
  currentLeaderEpoch: Epoch,
  timestamp: number,
  { replicaId, timeoutMs }: Asking,
): Promise<Offset | null> {
  const topics = [{ name, partitions: [{ partitionIndex, currentLeaderEpoch, timestamp }] }]
  try {
    const response = await peer().request(
      apis.listOffsets,
      apis.listOffsets.versionMax,
      { replicaId, isolationLevel: 0, topics },
      { timeoutMs },
    )
    const answer = response.topics[0]?.partitions[0]
    return answer?.errorCode === ErrorCode.NONE ? answer.offset : null
  } catch (error) {
    if (error instanceof PeerError) return null
    throw error
  }
}
