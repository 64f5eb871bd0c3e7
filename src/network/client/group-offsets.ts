// Reads the committed offsets of classic, consumer and streams groups. Share groups have share-progress.ts.
import type { Epoch, NodeId, Offset, TopicPartition } from '../../base/units.ts'
import { clientApis } from '../../protocol/client-apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { Message } from '../../protocol/schema.ts'
import type { AdminClient, RetryOptions } from './admin-client.ts'
import { brokerError, check, onlyResult } from './admin-error.ts'

type Response = Message<typeof clientApis.offsetFetch.response>

export interface FetchedGroup extends Pick<Response, 'errorCode' | 'topics'> {
  readonly groupId: string
}

export interface FetchedOffset extends TopicPartition {
  readonly offset: Offset
  readonly leaderEpoch: Epoch
  readonly metadata: string
}

export interface FetchOffsetsOptions extends RetryOptions {
  /** Default: every partition that has an offset. The coordinator then omits the topics that the user may not describe, without an error. */
  readonly partitions?: readonly TopicPartition[] | undefined
  /** An offset in an open transaction gives UNSTABLE_OFFSET_COMMIT (KIP-447). A partition's first offset does so only if it is named. */
  readonly requireStable?: boolean | 'if-supported'
  readonly connection?: string
}

const stableVersion = 7
const batchedVersion = 8
/** Later versions identify topics only by id. */
export const offsetFetchByNameMax = 9

/** The request for one group in any version, and the group's part of the response. */
export function offsetFetchOf(groupId: string, options: FetchOffsetsOptions) {
  const action = `fetch the offsets of group ${groupId}`
  let isBatched = true
  const body = (version: number) => {
    if (options.requireStable === true && version < stableVersion)
      throw brokerError(ErrorCode.UNSUPPORTED_VERSION, action, 'waiting for open transactions needs Kafka 2.5 or later')
    isBatched = version >= batchedVersion
    return requestFor(version, [groupId], options)
  }
  return { action, body, groupIn: (response: Response) => (isBatched ? onlyResult(response.groups, action) : response) }
}

/** Follows the coordinator and retries transient errors. Rejects if the group or a partition has an error. Omits partitions without an offset. */
export async function fetchOffsets(client: AdminClient, groupId: string, options: FetchOffsetsOptions = {}): Promise<FetchedOffset[]> {
  const { action, body, groupIn } = offsetFetchOf(groupId, options)
  const errorCodes = (response: Response): number[] => {
    const { errorCode, topics } = groupIn(response)
    return [errorCode, ...topics.flatMap((it) => it.partitions).map((it) => it.errorCode)]
  }
  const attempt = { ...options, versionMax: offsetFetchByNameMax, errorCodes }
  const response = await client.toCoordinator(groupId, clientApis.offsetFetch, body, attempt)
  for (const errorCode of errorCodes(response)) check(errorCode, action)
  return offsetsIn(groupIn(response))
}

/**
 * For groups that `broker` coordinates. The caller checks the error code of each group and partition. Before Kafka 3.0, each group needs its
 * own request. Before Kafka 2.5, `requireStable` has no effect, so that a mirror can still leave such a cluster.
 */
export async function fetchOffsetsFrom(
  client: AdminClient,
  broker: NodeId,
  [first, ...others]: readonly string[],
  options: FetchOffsetsOptions,
): Promise<readonly FetchedGroup[]> {
  if (first === undefined) return []
  // During an upgrade, another broker's version says nothing about this one's.
  const sent = { version: batchedVersion }
  const body = (version: number) => requestFor((sent.version = version), [first, ...others], options)
  const response = await client.toBroker(broker, clientApis.offsetFetch, body, { ...options, versionMax: offsetFetchByNameMax })
  if (sent.version >= batchedVersion) return response.groups
  const rest = await Promise.all(others.map((it) => fetchOffsetsFrom(client, broker, [it], options)))
  return [{ groupId: first, errorCode: response.errorCode, topics: response.topics }, ...rest.flat()]
}

/** Omits partitions without an offset, which include those with an error. */
export function offsetsIn({ topics }: Pick<FetchedGroup, 'topics'>): FetchedOffset[] {
  return topics.flatMap(({ name: topic, partitions }) =>
    partitions.flatMap(({ partitionIndex: partition, committedOffset: offset, committedLeaderEpoch: leaderEpoch, metadata }) =>
      offset < 0 ? [] : [{ topic, partition, offset, leaderEpoch, metadata: metadata ?? '' }],
    ),
  )
}

function offsetFetchTopics(partitions: readonly TopicPartition[]) {
  return [...Map.groupBy(partitions, (it) => it.topic)].map(([name, own]) => ({ name, partitionIndexes: own.map((it) => it.partition) }))
}

/** Below `batchedVersion`, the request covers only the first group. */
function requestFor(version: number, groupIds: readonly [string, ...string[]], options: FetchOffsetsOptions) {
  const topics = options.partitions === undefined ? null : offsetFetchTopics(options.partitions)
  const requireStable = Boolean(options.requireStable) && version >= stableVersion
  if (version < batchedVersion) return { groupId: groupIds[0], topics, requireStable }
  return { groups: groupIds.map((groupId) => ({ groupId, topics })), requireStable }
}
