// The steps that ShareFetch and ShareAcknowledge have in common.
import type { Clock } from '../../../base/ports.ts'
import type { Uuid } from '../../../base/units.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { jobDelayMsMax } from '../../../protocol/queues/job-timers.ts'
import { attemptErrorsField, jobErrorsField, notBeforeField, shortMessageOf } from '../../../protocol/queues/queue-fields.ts'
import type { Tagged } from '../../../protocol/schema.ts'
import { accessOf } from '../../../network/server/authorization/access.ts'
import type { RequestContext } from '../../../network/server/handlers.ts'
import { AcknowledgeType, type AcknowledgementBatch, type ReleaseCause } from '../../../coordinators/share/partition/types.ts'
import { partitionKeyOf, type ShareSession, type TopicPartitionId } from '../../../coordinators/share/sessions/share-sessions.ts'
import type { StateResult } from '../../../coordinators/share/state/share-state.ts'
import type { ClientStateLimits } from '../../client-state/client-state-limits.ts'
import type { MetadataView } from '../../metadata/metadata-view.ts'
import type { HostedPartition } from '../../replicas/hosted-partition.ts'
import type { HostedPartitions } from '../../replicas/hosted-partitions.ts'
import type { WakeQueue } from '../../scheduling/wake-queue.ts'
import { succeeded } from '../../share/hosted-share-partition.ts'
import type { SharePartitionManager } from '../../share/share-partition-manager.ts'
import { type LeaderHint, LeaderHints, NO_HINT } from '../leader-hints.ts'

export interface ShareRequestDeps {
  readonly clock: Clock
  readonly wakeQueue: WakeQueue
  readonly view: MetadataView
  readonly hosted: HostedPartitions
  readonly shares: SharePartitionManager
  readonly clientState: ClientStateLimits
}

export interface Member {
  readonly groupId: string
  readonly memberId: string
}

interface AcknowledgingRequest extends Tagged {
  readonly isRenewAck: boolean
  readonly topics: readonly {
    readonly topicId: Uuid
    readonly partitions: readonly { readonly partitionIndex: number; readonly acknowledgementBatches: readonly AcknowledgementBatch[] }[]
  }[]
}

export type PartitionOutcome = TopicPartitionId & StateResult

/** The length of a UUID in text (KafkaApis.isMemberIdValid). */
const memberIdLengthMax = 36

export function failure(errorCode: ErrorCode): StateResult {
  return { errorCode, errorMessage: null }
}

/** The sender of a request, or the error of the whole request. */
export function memberOf(
  { shares }: ShareRequestDeps,
  { groupId, memberId }: { readonly groupId: string | null; readonly memberId: string | null },
): Member | StateResult {
  if (!shares.isEnabled) return failure(ErrorCode.UNSUPPORTED_VERSION)
  if (groupId === null) return failure(ErrorCode.INVALID_REQUEST)
  if (memberId === null || memberId === '' || memberId.length > memberIdLengthMax) return failure(ErrorCode.INVALID_REQUEST)
  return { groupId, memberId }
}

/** The partition, if the client may read it and this broker leads it. Both APIs need the same right. */
export function readablePartition(
  { view, hosted }: ShareRequestDeps,
  context: RequestContext,
  { topicId, partition }: TopicPartitionId,
): HostedPartition | ErrorCode {
  const topic = view.image.topics.byId(topicId)
  if (topic === undefined) return ErrorCode.UNKNOWN_TOPIC_ID
  if (!accessOf(context).authorize(apis.shareFetch.rules.topic, topic.name)) return ErrorCode.TOPIC_AUTHORIZATION_FAILED
  if (topic.partitions[partition] === undefined) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  const replica = hosted.get(topicId, partition)
  return replica?.isLeader === true ? replica : ErrorCode.NOT_LEADER_OR_FOLLOWER
}

/** Applies the request's acknowledgements before it returns. Resolves with one outcome for each partition when they are stored. */
export function acknowledgeAll(
  deps: ShareRequestDeps,
  context: RequestContext,
  session: ShareSession,
  request: AcknowledgingRequest,
  cause: ReleaseCause = 'failed',
): Promise<readonly PartitionOutcome[]> {
  const { topics, isRenewAck } = request
  const lastErrors = jobErrorsField.read(request)?.errors ?? []
  const errors = Map.groupBy(lastErrors, partitionKeyOf)
  const failures = Map.groupBy(attemptErrorsField.read(request)?.errors.concat(lastErrors) ?? lastErrors, partitionKeyOf)
  const delays = Map.groupBy(notBeforeField.read(request)?.jobs ?? [], partitionKeyOf)
  const entries = topics.flatMap(({ topicId, partitions }) =>
    partitions.map((it) => ({ topicId, partition: it.partitionIndex, batches: it.acknowledgementBatches })),
  )
  const acknowledge = (id: TopicPartitionId, batches: readonly AcknowledgementBatch[]): StateResult | Promise<StateResult> => {
    const hosted = readablePartition(deps, context, id)
    if (batches.length === 0 && (typeof hosted !== 'number' || hosted === ErrorCode.NOT_LEADER_OR_FOLLOWER)) return succeeded
    if (typeof hosted === 'number') return failure(hosted)
    if (!isRenewAck && batches.some((it) => it.acknowledgeTypes.includes(AcknowledgeType.RENEW))) return failure(ErrorCode.INVALID_REQUEST)
    const key = partitionKeyOf(id)
    const [reported, failed, delayed] = [errors.get(key), failures.get(key), delays.get(key)]
    return deps.shares.acknowledge(session, hosted, batches, cause, {
      errors: reported && new Map(reported.map((it) => [it.offset, it])),
      failures: failed && new Map(failed.map((it) => [it.offset, { message: shortMessageOf(it.message), stack: it.stack }])),
      delays: delayed && new Map(delayed.map((it) => [it.offset, Math.min(Math.max(0, it.delayMs), jobDelayMsMax)])),
    })
  }
  // A partition has one outcome, so the batches of repeated entries succeed or fail together.
  const outcomes = [...Map.groupBy(entries, partitionKeyOf).values()].flatMap((same) =>
    same.slice(0, 1).map(async ({ topicId, partition }): Promise<PartitionOutcome> => {
      const batches = same.flatMap((it) => it.batches)
      const { errorCode, errorMessage } = await acknowledge({ topicId, partition }, batches)
      return { topicId, partition, errorCode, errorMessage }
    }),
  )
  return Promise.all(outcomes)
}

export function leaderHintsFor({ view }: ShareRequestDeps, context: RequestContext): LeaderHints {
  return new LeaderHints(() => view.image, context.connection.listenerName, { leaders: true, endpoints: true })
}

/** The current leader if the error says that it has moved. Some clients follow a hint whatever the error is. */
export function leaderHintOf(hints: LeaderHints, id: TopicPartitionId, errorCode: number): LeaderHint {
  if (errorCode !== ErrorCode.NOT_LEADER_OR_FOLLOWER) return NO_HINT
  return hints.ofPartition(id.topicId, id.partition).currentLeader ?? NO_HINT
}

/** The `responses` field of both APIs. */
export function byTopic<Result extends TopicPartitionId, Entry>(results: Iterable<Result>, entryOf: (result: Result) => Entry) {
  return [...Map.groupBy(results, (it) => it.topicId)].map(([topicId, ofTopic]) => ({ topicId, partitions: ofTopic.map(entryOf) }))
}
