import type { Offset, TopicPartition } from '../../base/units.ts'
import { clientApis } from '../../protocol/client-apis.ts'
import { ErrorCode, errorName, type ErrorName } from '../../protocol/errors.ts'
import type { AdminClient, RetryOptions } from './admin-client.ts'
import type { AdminError } from './admin-error.ts'

export const earliestTimestamp = -2
export const latestTimestamp = -1
export const earliestLocalTimestamp = -4

/** ListOffsetsRequest.CONSUMER_REPLICA_ID and DEBUGGING_REPLICA_ID */
const consumerReplicaId = -1
const debuggingReplicaId = -2

export interface ListedOffset extends TopicPartition {
  /** Null after an error, or if no record has the timestamp or a later one. */
  readonly offset: Offset | null
  readonly error: ErrorName | null
  /** The cause of NETWORK_EXCEPTION. */
  readonly networkError?: AdminError
}

export interface ListOffsetsOptions extends RetryOptions {
  readonly readCommitted?: boolean
  /** Includes the records above the high watermark, so the latest offset is the log end offset. */
  readonly seesLogEnd?: boolean
  /** False reports LEADER_NOT_AVAILABLE at once for an offline partition. */
  readonly waitForLeaders?: boolean
}

/** The first offset at or after `timestamp` in each partition, in the given order, with one request per leader. */
export async function listOffsets(
  client: AdminClient,
  partitions: readonly TopicPartition[],
  timestamp: number,
  options: ListOffsetsOptions = {},
): Promise<ListedOffset[]> {
  const isolationLevel = options.readCommitted === true ? 1 : 0
  const replicaId = options.seesLogEnd === true ? debuggingReplicaId : consumerReplicaId
  const results = await client.toLeaders(
    partitions,
    async (leader, own, attempt) => {
      const topics = [...Map.groupBy(own, (it) => it.topic)].map(([name, all]) => ({
        name,
        partitions: all.map((it) => ({ partitionIndex: it.partition, timestamp })),
      }))
      const body = { replicaId, isolationLevel, topics, timeoutMs: client.brokerTimeoutMs }
      const response = await client.toBroker(leader, clientApis.listOffsets, body, attempt)
      return response.topics.flatMap(({ name, partitions: all }) =>
        all.map(({ partitionIndex, errorCode, offset }) => ({ topic: name, partition: partitionIndex, errorCode, offset })),
      )
    },
    options,
  )
  return results.map((it) => ({
    topic: it.topic,
    partition: it.partition,
    offset: it.errorCode === ErrorCode.NONE && 'offset' in it && it.offset >= 0 ? it.offset : null,
    error: it.errorCode === ErrorCode.NONE ? null : errorName(it.errorCode),
    ...('networkError' in it && { networkError: it.networkError }),
  }))
}

/**
 * The positions that are not known to be in their leader's local log. An empty fetch response for one of them does not show that there are
 * no records, because the broker may be waiting for remote storage.
 */
export async function possiblyRemote<Position extends TopicPartition & { readonly offset: Offset }>(
  client: AdminClient,
  positions: readonly Position[],
): Promise<ReadonlySet<Position>> {
  const starts = positions.length === 0 ? [] : await listOffsets(client, positions, earliestLocalTimestamp)
  return new Set(
    positions.filter(({ offset }, index) => {
      const start = starts[index]
      return start?.error === null ? offset < (start.offset ?? 0) : start?.error !== 'UNSUPPORTED_VERSION'
    }),
  )
}
