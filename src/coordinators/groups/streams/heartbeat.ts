import { ErrorCode } from '../../../protocol/errors.ts'
import type { GroupRequest } from '../commands.ts'
import { isRefusal, type Refusal, refusal } from '../consumer/refusal.ts'
import { fitInOneBatch } from '../offsets/record-size.ts'
import type { GroupRecord } from '../records/group-record.ts'
import type { ResultBuilder, TicketedCommand } from '../result-builder.ts'
import type { GroupsState } from '../state.ts'
import { configurationOf } from './configuration.ts'
import { fenceMember, isInitialRebalanceDelayed, maybeDelayInitialRebalance, renewSession, resetRevocationDeadline } from './deadlines.ts'
import { partitionsByEndpoint } from './endpoints.ts'
import { effectiveTopology, epochRefusal, joinEpoch, leaveEpoch, requestRefusal, tasksRefusal } from './heartbeat-validation.ts'
import { reconcile, type Target } from './reconcile.ts'
import { currentAssignmentRecord } from './records.ts'
import { emptyHeartbeatResponse, failedHeartbeat, type HeartbeatResponse, shortened } from './responses.ts'
import { type Configuration, type GroupMetadata, StreamsGroup } from './streams-group.ts'
import { newMember, type StreamsMember, updatedMetadata } from './streams-member.ts'
import { computeTargets, hasAssignmentIntervalPassed } from './target-assignment.ts'
import { isSameTasks, taskListsOf, type Tasks, tasksOf } from './tasks.ts'
import { StatusCode, type StreamsStatus } from './topology/topology.ts'

type Command = TicketedCommand<'streamsGroupHeartbeat'>
type Request = GroupRequest<'streamsGroupHeartbeat'>

/** A heartbeat that has passed all checks. `group` and `member` are as before the request, and either may be new. */
interface Sender {
  readonly group: StreamsGroup
  readonly member: StreamsMember
  readonly configuration: Configuration
  /** The tasks that the member runs. Null if the request omits them. */
  readonly owned: Tasks | null
}

/** The changes that a heartbeat makes. */
interface Plan {
  readonly records: readonly GroupRecord[]
  readonly member: StreamsMember
  /** Why no new target assignment was computed. */
  readonly delay: 'initial rebalance delay' | 'assignment interval' | null
}

const standbyReplicasKey = 'num.standby.replicas'

/** StreamsGroupHeartbeat (GroupMetadataManager.streamsGroupHeartbeat). A refused request changes nothing. */
export function streamsGroupHeartbeat(state: GroupsState, result: ResultBuilder, command: Command): void {
  const { request } = command
  const outcome =
    requestRefusal(request) ?? (request.memberEpoch === leaveEpoch ? leave(state, result, request) : stay(state, result, command))
  const response = isRefusal(outcome) ? failedHeartbeat(ErrorCode[outcome.error], outcome.message) : outcome
  result.respond(command.ticket, { api: 'streamsGroupHeartbeat', response })
}

function leave(state: GroupsState, result: ResultBuilder, request: Request): HeartbeatResponse | Refusal {
  const { groupId, memberId } = request
  const group = state.groups.get(groupId)
  if (group === undefined) return refusal('GROUP_ID_NOT_FOUND', `Group ${groupId} not found.`)
  if (group.type !== 'streams') return notStreamsGroup(groupId)
  // A member that was already fenced can still stop the application
  if (request.shutdownApplication && !group.isEmpty) group.transient.shutdownRequestedBy ??= memberId
  if (!group.members.has(memberId)) return unknownMember(request)
  fenceMember(state, result, group, memberId, 'left')
  return { ...emptyHeartbeatResponse, memberId, memberEpoch: leaveEpoch }
}

function stay(state: GroupsState, result: ResultBuilder, command: Command): HeartbeatResponse | Refusal {
  const { groupId, memberId, shutdownApplication } = command.request
  const sender = resolveSender(state, command.request)
  if (isRefusal(sender)) return sender
  const plan = planOf(state, sender, command)
  if (plan.records.length > 0 && !fitInOneBatch(plan.records, state.deps.settings.recordBatchBytesMax)) {
    return refusal('UNKNOWN_SERVER_ERROR', `The records of group ${groupId} exceed max.message.bytes of the offsets topic.`)
  }
  const { group, member } = sender
  for (const record of plan.records) result.write(record)
  renewSession(state, result, groupId, memberId)
  if (plan.member.current !== member.current) resetRevocationDeadline(state, result, groupId, plan.member)
  maybeDelayInitialRebalance(state, result, group)
  if (shutdownApplication) group.transient.shutdownRequestedBy ??= memberId
  return responseOf(state, command.request, sender, plan)
}

/** A join creates a missing group and replaces an empty classic one. */
function resolveGroup(state: GroupsState, { groupId, memberEpoch }: Request): StreamsGroup | Refusal {
  const group = state.groups.get(groupId)
  if (group?.type === 'streams') return group
  const isReplaceable = group === undefined || (group.type === 'classic' && group.isEmpty)
  if (memberEpoch === joinEpoch && isReplaceable) return new StreamsGroup(groupId)
  return group === undefined ? refusal('GROUP_ID_NOT_FOUND', `Streams group ${groupId} not found.`) : notStreamsGroup(groupId)
}

function resolveSender(state: GroupsState, request: Request): Sender | Refusal {
  const { memberId, memberEpoch, activeTasks, standbyTasks } = request
  const group = resolveGroup(state, request)
  if (isRefusal(group)) return group
  if (!group.members.has(memberId)) {
    if (memberEpoch !== joinEpoch) return unknownMember(request)
    const { maxSize } = state.deps.streamsConfig(group.groupId)
    if (group.members.size >= maxSize)
      return refusal('GROUP_MAX_SIZE_REACHED', `The streams group has reached its maximum capacity of ${maxSize} members.`)
  }
  const member = group.members.get(memberId) ?? newMember(memberId)
  const owned = activeTasks === null || standbyTasks === null ? null : tasksOf({ activeTasks, standbyTasks, warmupTasks: [] })
  const topology = epochRefusal(member.current, memberEpoch, owned) ?? effectiveTopology(group.topology, request)
  if (isRefusal(topology)) return topology
  const configuration = configurationOf(state, group, topology)
  return tasksRefusal(configuration, request) ?? { group, member, configuration, owned }
}

/**
 * The records are in Kafka's order:
 *
 *  1. The member's metadata, and the topology of a new group.
 *  2. A new group epoch, if the member, the topics or the assignor's settings changed.
 *  3. A new target assignment, if the group epoch is ahead and no delay applies.
 *  4. The member's next step towards its target.
 */
function planOf(state: GroupsState, { group, member: before, configuration, owned }: Sender, { request, context }: Command): Plan {
  const { groupId, memberId } = request
  const replaced = state.groups.get(groupId)
  const records = replaced === undefined || replaced === group ? [] : [...replaced.tombstones()]
  const metadata = updatedMetadata(before.metadata, request, context)
  const isUpdated = metadata !== before.metadata
  if (isUpdated) records.push({ type: 'streamsGroupMemberMetadata', key: { groupId, memberId }, value: metadata })
  if (group.topology === null) records.push({ type: 'streamsGroupTopology', key: { groupId }, value: configuration.topology })

  const next = nextGroupMetadata(state, group, configuration)
  const isBumped = isUpdated || !isSameBasis(group.metadata, next)
  if (isBumped) records.push({ type: 'streamsGroupMetadata', key: { groupId }, value: next })
  const groupEpoch = isBumped ? next.epoch : group.groupEpoch

  const delay = delayOf(state, group, groupEpoch)
  let target: Target = { epoch: group.assignmentEpoch, tasks: group.target(memberId) }
  if (delay === null && groupEpoch > group.assignmentEpoch) {
    const targets = computeTargets(state, group, groupEpoch, membersWith(group, { ...before, metadata }), configuration)
    for (const record of targets.records) records.push(record)
    target = { epoch: groupEpoch, tasks: targets.byMember.get(memberId) ?? target.tasks }
  }

  const current = reconcile(before.current, target, owned, (task) => group.isHeld(task, memberId, metadata.processId))
  if (current !== before.current) records.push(currentAssignmentRecord(groupId, memberId, current))
  return { records, member: { memberId, metadata, current }, delay }
}

function nextGroupMetadata({ deps }: GroupsState, group: StreamsGroup, { epoch, status, metadataHash }: Configuration): GroupMetadata {
  return {
    ...group.metadata,
    epoch: group.groupEpoch + 1,
    metadataHash,
    validatedTopologyEpoch: status === null ? epoch : -1,
    lastAssignmentConfigs: [{ key: standbyReplicasKey, value: String(deps.streamsConfig(group.groupId).numStandbyReplicas) }],
  }
}

/** Whether the assignor's input, apart from the members, is the same. */
function isSameBasis(a: GroupMetadata, b: GroupMetadata): boolean {
  const standbys = (it: GroupMetadata) => it.lastAssignmentConfigs?.find(({ key }) => key === standbyReplicasKey)?.value
  return a.metadataHash === b.metadataHash && a.validatedTopologyEpoch === b.validatedTopologyEpoch && standbys(a) === standbys(b)
}

function delayOf(state: GroupsState, group: StreamsGroup, groupEpoch: number): Plan['delay'] {
  const startsDelay = group.isEmpty && state.deps.streamsConfig(group.groupId).initialRebalanceDelayMs > 0
  if (startsDelay || isInitialRebalanceDelayed(state, group.groupId)) return 'initial rebalance delay'
  return groupEpoch > group.assignmentEpoch && !hasAssignmentIntervalPassed(state, group) ? 'assignment interval' : null
}

function membersWith(group: StreamsGroup, member: StreamsMember): StreamsMember[] {
  return [...[...group.members.values()].filter(({ memberId }) => memberId !== member.memberId), member]
}

function responseOf(state: GroupsState, request: Request, sender: Sender, plan: Plan): HeartbeatResponse {
  const { group, configuration, owned } = sender
  const { memberId, metadata, current } = plan.member
  const { transient } = group
  const isChanged = request.memberEpoch === joinEpoch || !isSameTasks(sender.member.current.assigned, current.assigned)
  const hasEndpoint = (metadata.userEndpoint ?? sender.member.metadata.userEndpoint) !== null
  // A topic can gain partitions without a change of tasks
  const hasOtherTopics = configuration.metadataHash !== group.metadata.metadataHash
  if (hasEndpoint && (isChanged || hasOtherTopics || metadata !== sender.member.metadata)) transient.endpointInformationEpoch += 1
  // A member that reports other tasks may have lost the response that had them. Kafka does not repeat them.
  const includesTasks = isChanged || (owned !== null && !isSameTasks(owned, current.assigned))
  const includesEndpoints = transient.endpointInformationEpoch !== request.endpointInformationEpoch
  return {
    ...emptyHeartbeatResponse,
    ...(includesTasks ? taskListsOf(current.assigned) : {}),
    memberId,
    memberEpoch: current.memberEpoch,
    heartbeatIntervalMs: state.deps.streamsConfig(group.groupId).heartbeatIntervalMs,
    status: statusesOf(sender, plan).map((it) => ({ ...it, statusDetail: shortened(it.statusDetail) })),
    // Replay creates another object for a new group, whose count starts at 0
    endpointInformationEpoch: state.groups.get(group.groupId) === group ? transient.endpointInformationEpoch : 0,
    partitionsByUserEndpoint: includesEndpoints
      ? partitionsByEndpoint(state.deps.topics, configuration, membersWith(group, plan.member))
      : null,
    topicsToCreate: configuration.topicsToCreate,
  }
}

function statusesOf({ group, configuration }: Sender, { member, delay }: Plan): StreamsStatus[] {
  const statuses: StreamsStatus[] = []
  const { topologyEpoch } = member.metadata
  if (topologyEpoch < configuration.epoch) {
    const statusDetail = `The member's topology epoch ${topologyEpoch} is behind the group's topology epoch ${configuration.epoch}.`
    statuses.push({ statusCode: StatusCode.STALE_TOPOLOGY, statusDetail })
  }
  if (delay !== null)
    statuses.push({ statusCode: StatusCode.ASSIGNMENT_DELAYED, statusDetail: `Assignment delayed due to the configured ${delay}.` })
  if (configuration.status !== null) statuses.push(configuration.status)
  const { shutdownRequestedBy } = group.transient
  if (shutdownRequestedBy !== null) {
    const statusDetail = `Streams group member ${shutdownRequestedBy} encountered a fatal error and requested a shutdown for the entire application.`
    statuses.push({ statusCode: StatusCode.SHUTDOWN_APPLICATION, statusDetail })
  }
  return statuses
}

function notStreamsGroup(groupId: string): Refusal {
  return refusal('GROUP_ID_NOT_FOUND', `Group ${groupId} is not a streams group.`)
}

function unknownMember({ groupId, memberId }: Request): Refusal {
  return refusal('UNKNOWN_MEMBER_ID', `Member ${memberId} is not a member of group ${groupId}.`)
}
