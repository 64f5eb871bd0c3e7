import { assert } from '../../../base/assert.ts'
import { NO_NODE, type NodeId, type Offset } from '../../../base/units.ts'
import { needsExcludedReplica } from '../../../config/stall-exclusion.ts'
import { newRecord } from '../../../metadata/new-record.ts'
import { partitionAfter, type PartitionImage, RECOVERED, RECOVERING } from '../../../metadata/partition-image.ts'
import type { RecordDraft } from '../../../metadata/record-types.ts'
import type { TopicImage } from '../../../metadata/topics-image.ts'
import { ErrorCode, type ErrorName } from '../../../protocol/errors.ts'
import { minIsrField } from '../../../protocol/min-isr-field.ts'
import { revokeEligibilityField } from '../../../protocol/revoke-eligibility.ts'
import type { Tagged } from '../../../protocol/schema.ts'
import type { ControllerRequest, ControllerResponse, RequestContext } from '../commands.ts'
import { changeContext, type ControllerState, type RecordBatch, uncleanElectionAllowed } from '../state.ts'
import { connectedIsr } from '../fitness/avoid-broken-links.ts'
import { partitionChange } from './partition-change.ts'

type Request = ControllerRequest<'alterPartition'>
type Response = ControllerResponse<'alterPartition'>
type Requested = Request['topics'][number]['partitions'][number]
type Result = Response['topics'][number]['partitions'][number]

interface Member {
  readonly brokerId: NodeId
  /** -1 in v2, which has no broker epochs. */
  readonly brokerEpoch: Offset
}

/**
 * AlterPartition (56) v2–3: the leader of a partition proposes an ISR (KIP-497). It is a compare-and-set on leader, leader epoch and
 * partition epoch. The checks and their order follow ReplicationControlManager.validateAlterPartitionData.
 *
 * As an extension, any replica may remove itself, and only itself, from the ISR if a remaining member can lead. Kafka returns
 * INVALID_REQUEST. This lets a broker with a full or stalled disk give up individual partitions without being fenced.
 * A leader may also revoke the eligibility of the replicas outside the ISR (`revokeEligibilityField`).
 */
export function alterPartition(state: ControllerState, request: Request, context: RequestContext, out: RecordBatch): Response {
  const broker = state.image.brokers.byId(request.brokerId)
  if (broker === undefined || broker.epoch !== request.brokerEpoch) {
    return { errorCode: ErrorCode.STALE_BROKER_EPOCH, topics: [] }
  }
  const seen = new Set<string>()
  const topics = request.topics.map(({ topicId, partitions }) => {
    const topic = state.image.topics.byId(topicId)
    return {
      topicId,
      partitions: partitions.map((requested) => {
        if (topic === undefined) return failed(requested, 'UNKNOWN_TOPIC_ID')
        const key = `${topicId}:${requested.partitionIndex}`
        // Both changes would start from the same state.
        if (seen.has(key)) return failed(requested, 'INVALID_REQUEST')
        seen.add(key)
        return alterOne(state, request.brokerId, topic, requested, context, out)
      }),
    }
  })
  return { errorCode: ErrorCode.NONE, topics }
}

function failed({ partitionIndex }: Requested, error: ErrorName): Result {
  return { partitionIndex, errorCode: ErrorCode[error], leaderId: -1, leaderEpoch: -1, isr: [], partitionEpoch: -1 }
}

function alterOne(
  state: ControllerState,
  leader: NodeId,
  topic: TopicImage,
  requested: Requested,
  context: RequestContext,
  out: RecordBatch,
): Result {
  const partition = topic.partitions[requested.partitionIndex]
  if (partition === undefined) return failed(requested, 'UNKNOWN_TOPIC_OR_PARTITION')
  const isr: readonly Member[] =
    context.version >= 3 ? requested.newIsrWithEpochs : requested.newIsr.map((brokerId) => ({ brokerId, brokerEpoch: -1 }))
  const error = refusal(state, leader, partition, requested, isr)
  if (error !== null) return failed(requested, error)
  const target = {
    isr: isr.map((member) => member.brokerId),
    leaderRecoveryState: requested.leaderRecoveryState,
    revokesEligibility: leader === partition.leader && revokeEligibilityField.isIn(requested),
    election: uncleanElectionAllowed(state, topic) ? ('unclean' as const) : ('online' as const),
  }
  const cluster = changeContext(state, topic, partition)
  if (addsOnlyDisconnected(state, partition, target.isr, cluster.minIsr)) return failed(requested, 'INELIGIBLE_REPLICA')
  if (addsExcludedBroker(state, partition, target.isr, cluster.minIsr)) return failed(requested, 'INELIGIBLE_REPLICA')
  const draft = partitionChange(partition, target, cluster)
  const after = draft === null ? partition : merged(state, partition, draft)
  if (after.leader === NO_NODE && partition.leader !== NO_NODE) return failed(requested, 'INELIGIBLE_REPLICA')
  if (draft !== null) out.add('partitionChange', draft)
  trackLag(state, leader, partition, target.isr)
  // The leader removed itself, or completed a reassignment that removes it. The change is applied, and the error reports the new election.
  if (after.leader !== partition.leader) return failed(requested, 'NEW_LEADER_ELECTED')
  return {
    partitionIndex: requested.partitionIndex,
    errorCode: ErrorCode.NONE,
    leaderId: after.leader,
    leaderEpoch: after.leaderEpoch,
    isr: after.isr,
    leaderRecoveryState: after.leaderRecoveryState,
    partitionEpoch: after.partitionEpoch,
    ...privateFieldsOf(after, cluster.minIsr, target.revokesEligibility),
  }
}

function privateFieldsOf({ eligibleLeaderReplicas, lastIsr }: PartitionImage, minIsr: number, isRevoked: boolean): Tagged {
  const fields = isRevoked ? revokeEligibilityField.write({}) : {}
  return eligibleLeaderReplicas.length + lastIsr.complete.length > 0 ? minIsrField.write({ minIsr }, fields) : fields
}

/** Whether `avoidBrokenLinks` would undo the whole expansion. A follower with a broken link may still fetch over an old connection. */
function addsOnlyDisconnected(
  { fitness: { links } }: ControllerState,
  partition: PartitionImage,
  isr: readonly NodeId[],
  minIsr: number,
): boolean {
  const { leader, replicas } = partition
  const isNew = (id: NodeId): boolean => !partition.isr.includes(id)
  return isr.some(isNew) && !connectedIsr(links, { leader, isr, replicas }, minIsr).some(isNew)
}

function addsExcludedBroker(
  { fitness }: ControllerState,
  { isr, leader }: PartitionImage,
  proposed: readonly NodeId[],
  minIsr: number,
): boolean {
  return !needsExcludedReplica(isr.length, minIsr) && proposed.some((id) => !isr.includes(id) && fitness.refusesToAdd(id, leader))
}

/** A removed follower counts as stalled only if another follower keeps up and the cluster is not overloaded. Otherwise it may not be the cause. */
function trackLag(
  { fitness: { stalls }, image, sessions }: ControllerState,
  requester: NodeId,
  { isr }: PartitionImage,
  accepted: readonly NodeId[],
): void {
  for (const id of accepted) if (!isr.includes(id)) stalls.onJoinedIsr(id)
  if (accepted.length < 2 || sessions.extensionMs > 0) return
  for (const id of isr) {
    const broker = image.brokers.byId(id)
    if (broker !== undefined && id !== requester && !accepted.includes(id)) stalls.onLagged(broker)
  }
}

function merged(state: ControllerState, partition: PartitionImage, draft: RecordDraft<'partitionChange'>): PartitionImage {
  const record = newRecord('partitionChange', state.image.metadataVersion, draft)
  return partitionAfter(partition, record.message)
}

function refusal(
  state: ControllerState,
  leader: NodeId,
  partition: PartitionImage,
  requested: Requested,
  isr: readonly Member[],
): ErrorName | null {
  // A newer epoch means that another controller has taken over and this one has not noticed.
  if (requested.leaderEpoch > partition.leaderEpoch || requested.partitionEpoch > partition.partitionEpoch) return 'NOT_CONTROLLER'
  if (requested.leaderEpoch < partition.leaderEpoch) return 'FENCED_LEADER_EPOCH'
  const members = isr.map((member) => member.brokerId)
  const isLeaving = leaves(partition, leader, members)
  if (leader !== partition.leader && !isLeaving) return 'INVALID_REQUEST'
  if (requested.partitionEpoch < partition.partitionEpoch) return 'INVALID_UPDATE_VERSION'
  if (members.length === 0 || new Set(members).size !== members.length) return 'INVALID_REQUEST'
  if (!members.every((member) => partition.replicas.includes(member)) || (!members.includes(leader) && !isLeaving)) return 'INVALID_REQUEST'
  const recovery = requested.leaderRecoveryState
  if (recovery !== RECOVERED && recovery !== RECOVERING) return 'INVALID_REQUEST'
  if (recovery === RECOVERING && members.length > 1) return 'INVALID_REQUEST'
  if (recovery === RECOVERING && partition.leaderRecoveryState === RECOVERED) return 'INVALID_REQUEST'
  return isr.every((member) => isEligible(state, member)) ? null : 'INELIGIBLE_REPLICA'
}

/** Whether `members` is the current ISR minus the requesting broker. */
function leaves({ isr }: PartitionImage, requester: NodeId, members: readonly NodeId[]): boolean {
  return isr.includes(requester) && members.length === isr.length - 1 && isr.every((id) => id === requester || members.includes(id))
}

/** Registered, not fenced, not shutting down (KIP-841), and still the incarnation that the leader saw fetching (KIP-903). */
function isEligible(state: ControllerState, { brokerId, brokerEpoch }: Member): boolean {
  const broker = state.image.brokers.byId(brokerId)
  assert(broker === undefined || broker.id === brokerId, `broker ${brokerId} is stored under a different id`)
  if (broker === undefined || broker.fenced || broker.inControlledShutdown) return false
  return brokerEpoch === -1 || brokerEpoch === broker.epoch
}
