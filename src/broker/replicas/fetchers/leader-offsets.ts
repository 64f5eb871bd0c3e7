import type { Epoch, Millis, NodeId, Offset } from '../../../base/units.ts'
import type { EpochEnd } from '../../../log/outcomes.ts'
import { type Peer, PeerError } from '../../../network/client/peer.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { batchBeforeField, batchChecksumField } from '../../../protocol/messages/recover-metadata.ts'
import type { Tagged } from '../../../protocol/schema.ts'
import type { HostedPartition } from '../hosted-partition.ts'

/** The special timestamps of ListOffsets. */
const timestamps = { latest: -1, earliest: -2, earliestLocal: -4, earliestPendingUpload: -6 } as const

export interface RequestOptions {
  readonly replicaId: NodeId
  readonly timeoutMs: Millis
}

export interface LastBatch extends EpochEnd {
  /** Null if the leader has no such batch, or cannot report it. */
  readonly batch: { readonly offset: Offset; readonly crc: number } | null
}

/** A replica's queries of its leader's log, in one leader epoch. Each resolves with null if the request fails. */
export interface LeaderLog {
  offset(which: keyof typeof timestamps): Promise<Offset | null>
  endOffsetForEpoch(epoch: Epoch): Promise<EpochEnd | null>
  /** `endOffsetForEpoch`, and the leader's last batch of that epoch below `endOffset`. */
  lastBatchOf(epoch: Epoch, endOffset: Offset): Promise<LastBatch | null>
}

export function leaderLog(
  peer: () => Peer,
  { topic, partition }: HostedPartition,
  currentLeaderEpoch: Epoch,
  { replicaId, timeoutMs }: RequestOptions,
): LeaderLog {
  const describeEpoch = (leaderEpoch: Epoch, field: Tagged = {}) => {
    const topics = [{ topic, partitions: [{ partition, currentLeaderEpoch, leaderEpoch, ...field }] }]
    return resultOf(() => peer().requestNegotiated(apis.offsetForLeaderEpoch, { replicaId, topics }, { timeoutMs }))
  }
  return {
    async offset(which) {
      const topics = [{ name: topic, partitions: [{ partitionIndex: partition, currentLeaderEpoch, timestamp: timestamps[which] }] }]
      const result = await resultOf(() =>
        peer().requestNegotiated(apis.listOffsets, { replicaId, isolationLevel: 0, topics }, { timeoutMs }),
      )
      return result?.offset ?? null
    },
    async endOffsetForEpoch(leaderEpoch) {
      const result = await describeEpoch(leaderEpoch)
      return result === null ? null : { epoch: result.leaderEpoch, endOffset: result.endOffset }
    },
    async lastBatchOf(leaderEpoch, endOffset) {
      const result = await describeEpoch(leaderEpoch, batchBeforeField.write({ endOffset }))
      return result === null ? null : { epoch: result.leaderEpoch, endOffset: result.endOffset, batch: batchChecksumField.read(result) }
    },
  }
}

/** Returns null if either request fails. */
export async function leaderOffsets(leader: LeaderLog): Promise<{ readonly logStartOffset: Offset; readonly logEndOffset: Offset } | null> {
  const [logStartOffset, logEndOffset] = await Promise.all([leader.offset('earliest'), leader.offset('latest')])
  return logStartOffset === null || logEndOffset === null ? null : { logStartOffset, logEndOffset }
}

async function resultOf<Result extends { readonly errorCode: number }>(
  send: () => Promise<{ readonly topics: readonly { readonly partitions: readonly Result[] }[] }>,
): Promise<Result | null> {
  try {
    const result = (await send()).topics[0]?.partitions[0]
    return result?.errorCode === ErrorCode.NONE ? result : null
  } catch (error) {
    if (error instanceof PeerError) return null
    throw error
  }
}
