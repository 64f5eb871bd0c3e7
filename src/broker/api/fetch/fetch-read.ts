import type { NodeId, Offset } from '../../../base/units.ts'
import type { Read } from '../../../log/outcomes.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { divergence } from '../../../replication/truncation.ts'
import type { ResponseDraftOf } from '../../../server/handlers.ts'
import type { HostedPartition } from '../../replicas/hosted-partition.ts'
import type { LeaderHints } from '../leader-hints.ts'

export type FetchedPartition = NonNullable<NonNullable<ResponseDraftOf<'fetch'>['responses']>[number]['partitions']>[number]

/** One partition of a fetch request. */
export interface PartitionFetch {
  readonly partition: number
  /** -1 if the client did not send it. */
  readonly currentLeaderEpoch: number
  readonly fetchOffset: Offset
  /** -1 if the client did not send it. */
  readonly lastFetchedEpoch: number
  /** Only followers send it. */
  readonly logStartOffset: Offset
  readonly partitionMaxBytes: number
}

/** The consumer or follower that sent the fetch. */
export interface Fetcher {
  /** -1 for a consumer. */
  readonly replicaId: NodeId
  /** The follower's broker epoch, or -1 if it was not sent. */
  readonly replicaEpoch: number
  readonly readCommitted: boolean
}

export function isFollower(fetcher: Fetcher): boolean {
  return fetcher.replicaId >= 0
}

/** A partition response without records. */
export function withoutRecords(partition: number, errorCode: ErrorCode): FetchedPartition {
  return {
    partitionIndex: partition,
    errorCode,
    highWatermark: -1,
    lastStableOffset: -1,
    logStartOffset: -1,
    abortedTransactions: null,
    records: Buffer.alloc(0),
  }
}

/**
 * Validates leadership, epochs and offset for one partition. Returns the partition's response, or null if the log should be read. A valid
 * follower fetch also acknowledges all records below its fetch offset.
 */
export function admitFetch(
  hosted: HostedPartition,
  asked: PartitionFetch,
  fetcher: Fetcher,
  hints: LeaderHints,
  acknowledges: boolean,
): FetchedPartition | null {
  const { replica, log } = hosted
  const error = standingError(hosted, asked, fetcher)
  if (error !== ErrorCode.NONE) {
    const moved = error === ErrorCode.NOT_LEADER_OR_FOLLOWER || error === ErrorCode.FENCED_LEADER_EPOCH
    return { ...withoutRecords(asked.partition, error), ...(moved ? hints.ofPartition(hosted.topicId, hosted.partition) : {}) }
  }
  const diverging = whereDiverging(hosted, asked, isFollower(fetcher))
  if (diverging !== null) return diverging
  if (asked.fetchOffset < log.logStartOffset || asked.fetchOffset > log.logEndOffset)
    return withEnds(hosted, withoutRecords(asked.partition, ErrorCode.OFFSET_OUT_OF_RANGE))
  if (acknowledges && isFollower(fetcher)) {
    hosted.tell({
      type: 'followerFetched',
      replica: fetcher.replicaId,
      brokerEpoch: fetcher.replicaEpoch,
      leaderEpoch: asked.currentLeaderEpoch < 0 ? replica.leaderEpoch : asked.currentLeaderEpoch,
      fetchOffset: asked.fetchOffset,
      logStartOffset: asked.logStartOffset,
    })
  }
  return null
}

function standingError({ replica }: HostedPartition, { currentLeaderEpoch }: PartitionFetch, fetcher: Fetcher): ErrorCode {
  return isFollower(fetcher)
    ? replica.fetchError(fetcher.replicaId, fetcher.replicaEpoch, currentLeaderEpoch)
    : replica.epochError(currentLeaderEpoch)
}

/**
 * A response with only the log's offsets. Null if the fetcher is in another epoch: its log may have diverged, so this high watermark may
 * not apply to it.
 */
export function offsetsFor(hosted: HostedPartition, asked: PartitionFetch, fetcher: Fetcher): FetchedPartition | null {
  return standingError(hosted, asked, fetcher) === ErrorCode.NONE ? fetched(hosted, asked, fetcher, null) : null
}

const noEpoch = { epoch: -1, endOffset: -1 }

/** KIP-595: if the fetcher's log has diverged from this one, it gets the diverging epoch and no records. */
function whereDiverging(hosted: HostedPartition, asked: PartitionFetch, isFollower: boolean): FetchedPartition | null {
  const { log } = hosted
  // Fast path: the fetcher's last record is in the leader's latest epoch.
  if (asked.lastFetchedEpoch === log.latestEpoch && asked.fetchOffset <= log.logEndOffset) return null
  const end = log.endOffsetForEpoch(asked.lastFetchedEpoch)
  const latest = isFollower ? log.endOffsetForEpoch(log.latestEpoch) : noEpoch
  const parting = divergence(asked.lastFetchedEpoch, asked.fetchOffset, end, latest)
  if (parting === null) return null
  if (parting === 'out of range') return withEnds(hosted, withoutRecords(asked.partition, ErrorCode.OFFSET_OUT_OF_RANGE))
  return { ...withEnds(hosted, withoutRecords(asked.partition, ErrorCode.NONE)), divergingEpoch: parting }
}

/** Adds the high watermark and log start offset, which error responses carry too. */
export function withEnds(hosted: HostedPartition, answer: FetchedPartition): FetchedPartition {
  const { highWatermark } = hosted.replica
  return { ...answer, highWatermark, lastStableOffset: highWatermark, logStartOffset: hosted.log.logStartOffset }
}

/** The exclusive read limit: the log end offset for followers, the high watermark for consumers. */
export function readableEnd(hosted: HostedPartition, fetcher: Fetcher): Offset {
  return isFollower(fetcher) ? hosted.log.logEndOffset : hosted.replica.highWatermark
}

/** A successful partition response. Transactions are not supported, so the last stable offset is the high watermark. */
export function fetched(hosted: HostedPartition, asked: PartitionFetch, fetcher: Fetcher, read: Read | null): FetchedPartition {
  const { highWatermark } = hosted.replica
  return {
    partitionIndex: asked.partition,
    errorCode: ErrorCode.NONE,
    highWatermark,
    lastStableOffset: highWatermark,
    logStartOffset: hosted.log.logStartOffset,
    abortedTransactions: fetcher.readCommitted ? [] : null,
    records: read === null ? [] : read.records,
  }
}
