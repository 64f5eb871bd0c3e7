import type { Offset } from '../../base/units.ts'
import type { ErrorCode } from '../../protocol/errors.ts'
import type { FetchRequest, FetchRequestDraft, FetchResponse } from '../../protocol/messages/fetch.ts'
import type { FetchResponseBody, PartitionData } from '../../broker/replication/fetch-sessions.ts'

/** The fetch response data for the single partition. */
export function dataOf(errorCode: ErrorCode, highWatermark: Offset, records: Buffer): PartitionData {
  return {
    partitionIndex: 0,
    errorCode,
    highWatermark,
    lastStableOffset: highWatermark,
    logStartOffset: 0,
    abortedTransactions: null,
    records,
  }
}

const noEndOffset = { epoch: -1, endOffset: -1 }

/** Fills in the defaults that a response would get from encoding and decoding. */
export function toResponse(response: FetchResponseBody): FetchResponse {
  const responses = (response.responses ?? []).map(({ topicId: id, partitions }) => ({
    topic: '',
    topicId: id ?? '',
    partitions: partitions.map((data) => ({
      partitionIndex: data.partitionIndex,
      errorCode: data.errorCode,
      highWatermark: data.highWatermark,
      lastStableOffset: -1,
      logStartOffset: data.logStartOffset ?? -1,
      divergingEpoch: { ...noEndOffset, ...data.divergingEpoch },
      currentLeader: { leaderId: -1, leaderEpoch: -1 },
      snapshotId: noEndOffset,
      abortedTransactions: null,
      preferredReadReplica: -1,
      records: Buffer.isBuffer(data.records) ? data.records : null,
    })),
  }))
  return { throttleTimeMs: 0, errorCode: response.errorCode ?? 0, sessionId: response.sessionId ?? 0, responses, nodeEndpoints: [] }
}

/** Fills in the defaults that a request would get from encoding and decoding. */
export function toRequest(draft: FetchRequestDraft): FetchRequest {
  const topics = draft.topics.map(({ topic, topicId: id, partitions }) => ({
    topic: topic ?? '',
    topicId: id ?? '',
    partitions: partitions.map((partition) => ({
      partition: partition.partition,
      currentLeaderEpoch: partition.currentLeaderEpoch ?? -1,
      fetchOffset: partition.fetchOffset,
      lastFetchedEpoch: partition.lastFetchedEpoch ?? -1,
      logStartOffset: partition.logStartOffset ?? -1,
      partitionMaxBytes: partition.partitionMaxBytes,
      replicaDirectoryId: '',
      highWatermark: -1,
    })),
  }))
  const forgottenTopicsData = (draft.forgottenTopicsData ?? []).map(({ topic, topicId: id, partitions }) => ({
    topic: topic ?? '',
    topicId: id ?? '',
    partitions: partitions ?? [],
  }))
  return {
    clusterId: null,
    replicaId: -1,
    replicaState: { replicaId: draft.replicaState?.replicaId ?? -1, replicaEpoch: draft.replicaState?.replicaEpoch ?? -1 },
    maxWaitMs: draft.maxWaitMs,
    minBytes: draft.minBytes,
    maxBytes: draft.maxBytes ?? 0,
    isolationLevel: 0,
    sessionId: draft.sessionId ?? 0,
    sessionEpoch: draft.sessionEpoch ?? -1,
    topics,
    forgottenTopicsData,
    rackId: '',
  }
}
