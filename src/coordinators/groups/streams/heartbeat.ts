import { ErrorCode } from '../../../protocol/errors.ts'
import type { GroupRequest } from '../commands.ts'
import { joinEpoch, staticLeaveEpoch } from '../consumer/consumer-member.ts'
import { isRefusal, type Refusal, refusal } from '../consumer/refusal.ts'
import { existingMember } from '../consumer/static-members.ts'
import { fitInOneBatch } from '../offsets/record-size.ts'
import type { GroupRecord } from '../records/group-record.ts'
import type { ResultBuilder, TicketedCommand } from '../result-builder.ts'
import type { GroupsState } from '../state.ts'
import { configurationOf } from './configuration.ts'
import {
  cancelMemberDeadlines,
  fenceMember,
  isInitialRebalanceDelayed,
  maybeDelayInitialRebalance,
  renewSession,
  resetRevocationDeadline,
} from './deadlines.ts'
import { partitionsByEndpoint } from './endpoints.ts'
import { effectiveTopology, epochRefusal, requestRefusal, tasksRefusal } from './heartbeat-validation.ts'
import { leaveTemporarily, replacementRecords, type ResolvedMember, resolveMember } from './membership.ts'
import { reconcile, type Target } from './reconcile.ts'
import { currentAssignmentRecord } from './records.ts'
import { emptyHeartbeatResponse, failedHeartbeat, type HeartbeatResponse, shortened } from './responses.ts'
import { type Configuration, type GroupMetadata, StreamsGroup } from './streams-group.ts'
import { needsRebalance, type StreamsMember, updatedMetadata } from './streams-member.ts'
import { assigneesOf, computeTargets, hasAssignmentIntervalPassed } from './target-assignment.ts'
import { type ReportedOffsets, updatedOffsets } from './task-offsets.ts'
import { isSameTasks, taskListsOf, type Tasks, tasksOf } from './tasks.ts'
import { StatusCode, type StreamsStatus } from './topology/topology.ts'

type Command = TicketedCommand<'streamsGroupHeartbeat'>
type Request = GroupRequest<'streamsGroupHeartbeat'>

/** A heartbeat that has passed all checks. `group` and `member` are as before the request, and either may be new. */
interface Sender extends ResolvedMember {
  readonly group: StreamsGroup
  readonly configuration: Configuration
  /** The tasks that the member runs. Null if the request omits them. */
  readonly owned: Tasks | null
  /** Includes those of the request. */
  readonly offsets: ReportedOffsets
}

/** The changes that a heartbeat makes. */
interface Plan {
  readonly records: readonly GroupRecord[]
  readonly member: StreamsMember
  /** Why no new target assignment was computed. */
  readonly delay: 'initial rebalance delay' | 'assignment interval' | null
}

const standbyReplicasKey = 'num.standby.replicas'
const rackAwareTagsKey = 'rack.aware.assignment.tags'
/** Older clients fail on the status MISSING_CLIENT_TAGS (KAFKA-20744). */
const missingTagsVersionMin = 1

/** StreamsGroupHeartbeat (GroupMetadataManager.streamsGroupHeartbeat). A refused request changes nothing. */
export function streamsGroupHeartbeat(state: GroupsState, result: ResultBuilder, command: Command): void {
  const { request } = command
  const outcome =
    requestRefusal(request) ?? (request.memberEpoch < joinEpoch ? leave(state, result, request) : stay(state, result, command))
  const response = isRefusal(outcome) ? failedHeartbeat(ErrorCode[outcome.error], outcome.message) : outcome
  result.respond(command.ticket, { api: 'streamsGroupHeartbeat', response })
}

function leave(state: GroupsState, result: ResultBuilder, request: Request): HeartbeatResponse | Refusal {
  const { groupId, memberId, memberEpoch, instanceId } = request
  const group = state.groups.get(groupId)
  if (group === undefined) return refusal('GROUP_ID_NOT_FOUND', `Group ${groupId} not found.`)
  if (group.type !== 'streams') return notStreamsGroup(groupId)
  // A member that was already fenced can still stop the application
  if (request.shutdownApplication && group.hasRunningMembers) group.transient.shutdownRequestedBy ??= memberId
  const member = existingMember(group, memberId, instanceId)
  if (isRefusal(member)) return member
  if (memberEpoch === staticLeaveEpoch) leaveTemporarily(state, result, groupId, member)
  else fenceMember(state, result, group, memberId, 'left')
  return { ...emptyHeartbeatResponse, memberId, memberEpoch }
}

function stay(state: GroupsState, result: ResultBuilder, command: Command): HeartbeatResponse | Refusal {
  const { groupId, memberId, shutdownApplication } = command.request
  const sender = resolveSender(state, command.request)
  if (isRefusal(sender)) return sender
  const plan = planOf(state, sender, command)
  if (plan.records.length > 0 && !fitInOneBatch(plan.records, state.deps.settings.recordBatchBytesMax)) {
    return refusal('UNKNOWN_SERVER_ERROR', `The records of group ${groupId} exceed max.message.bytes of the offsets topic.`)
  }
  const { group, member, storedId, offsets } = sender
  for (const record of plan.records) result.write(record)
  if (storedId !== memberId) cancelMemberDeadlines(state, groupId, storedId)
  group.transient.offsetsByMember.set(memberId, offsets)
  renewSession(state, result, groupId, memberId)
  if (plan.member.current !== member.current) resetRevocationDeadline(state, result, groupId, plan.member)
  maybeDelayInitialRebalance(state, result, group)
  if (shutdownApplication) group.transient.shutdownRequestedBy ??= memberId
  return responseOf(state, command, sender, plan)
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
  const { memberId, memberEpoch, activeTasks, standbyTasks, warmupTasks } = request
  const group = resolveGroup(state, request)
  if (isRefusal(group)) return group
  const resolved = resolveMember(state, group, request)
  if (isRefusal(resolved)) return resolved
  const { member, storedId } = resolved
  const owned =
    activeTasks === null || standbyTasks === null || warmupTasks === null ? null : tasksOf({ activeTasks, standbyTasks, warmupTasks })
  const topology = epochRefusal(member.current, memberEpoch, owned) ?? effectiveTopology(group.topology, request)
  if (isRefusal(topology)) return topology
  const configuration = configurationOf(state, group, topology)
  const offsets = updatedOffsets(group.reportedOffsets(memberId), request, configuration)
  return tasksRefusal(configuration, request) ?? { group, member, storedId, configuration, owned, offsets }
}

/**
 * The records are in Kafka's order:
 *
 *  1. The replacement of a static member, the member's metadata, and the topology of a new group.
 *  2. A new group epoch, if the member, the topics or the assignor's settings changed.
 *  3. A new target assignment, if the group epoch is ahead and no delay applies.
 *  4. The member's next step towards its target.
 */
function planOf(state: GroupsState, sender: Sender, { request, context }: Command): Plan {
  const { group, member: before, storedId, configuration, owned, offsets } = sender
  const { groupId, memberId } = request
  const replaced = state.groups.get(groupId)
  const records = replaced === undefined || replaced === group ? replacementRecords(group, sender) : [...replaced.tombstones()]
  const metadata = updatedMetadata(before.metadata, request, context)
  if (metadata !== before.metadata) records.push({ type: 'streamsGroupMemberMetadata', key: { groupId, memberId }, value: metadata })
  if (group.topology === null) records.push({ type: 'streamsGroupTopology', key: { groupId }, value: configuration.topology })

  const next = nextGroupMetadata(state, group, configuration)
  const isBumped = needsRebalance(before.metadata, metadata) || !isSameBasis(group.metadata, next)
  if (isBumped) records.push({ type: 'streamsGroupMetadata', key: { groupId }, value: next })
  const groupEpoch = isBumped ? next.epoch : group.groupEpoch

  const delay = delayOf(state, group, groupEpoch)
  let target: Target = { epoch: group.assignmentEpoch, tasks: group.target(storedId) }
  if (delay === null && groupEpoch > group.assignmentEpoch) {
    const assignees = assigneesOf(group)
    assignees.delete(storedId)
    assignees.set(memberId, { processId: metadata.processId, target: group.targets.get(storedId), taskOffsets: offsets.taskOffsets })
    const targets = computeTargets(state, group, groupEpoch, assignees, configuration)
    for (const record of targets.records) records.push(record)
    target = { epoch: groupEpoch, tasks: targets.byMember.get(memberId) ?? target.tasks }
  }

  const current = reconcile(before.current, target, owned, (task) => group.isHeld(task, storedId, metadata.processId))
  if (current !== before.current) records.push(currentAssignmentRecord(groupId, memberId, current))
  return { records, member: { memberId, metadata, current }, delay }
}

function nextGroupMetadata({ deps }: GroupsState, group: StreamsGroup, { epoch, status, metadataHash }: Configuration): GroupMetadata {
  const { numStandbyReplicas, rackAwareAssignmentTags: tags } = deps.streamsConfig(group.groupId)
  const lastAssignmentConfigs = [{ key: standbyReplicasKey, value: String(numStandbyReplicas) }]
  if (tags.length > 0) lastAssignmentConfigs.push({ key: rackAwareTagsKey, value: tags.join(',') })
  return {
    ...group.metadata,
    epoch: group.groupEpoch + 1,
    metadataHash,
    validatedTopologyEpoch: status === null ? epoch : -1,
    lastAssignmentConfigs,
  }
}

/** Whether the assignor's input, apart from the members, is the same. */
function isSameBasis(a: GroupMetadata, b: GroupMetadata): boolean {
  const setting = (it: GroupMetadata, name: string) => it.lastAssignmentConfigs?.find(({ key }) => key === name)?.value
  const isSameSettings = [standbyReplicasKey, rackAwareTagsKey].every((name) => setting(a, name) === setting(b, name))
  return a.metadataHash === b.metadataHash && a.validatedTopologyEpoch === b.validatedTopologyEpoch && isSameSettings
}

function delayOf(state: GroupsState, group: StreamsGroup, groupEpoch: number): Plan['delay'] {
  const startsDelay = group.isEmpty && state.deps.streamsConfig(group.groupId).initialRebalanceDelayMs > 0
  if (startsDelay || isInitialRebalanceDelayed(state, group.groupId)) return 'initial rebalance delay'
  return groupEpoch > group.assignmentEpoch && !hasAssignmentIntervalPassed(state, group) ? 'assignment interval' : null
}

function membersWith({ group, storedId }: Sender, member: StreamsMember): StreamsMember[] {
  return [...[...group.members.values()].filter(({ memberId }) => memberId !== storedId), member]
}

function responseOf(state: GroupsState, { request, context }: Command, sender: Sender, plan: Plan): HeartbeatResponse {
  const { group, configuration, owned } = sender
  const { memberId, metadata, current } = plan.member
  const { transient } = group
  const config = state.deps.streamsConfig(group.groupId)
  const requiredTags = context.version >= missingTagsVersionMin ? config.rackAwareAssignmentTags : []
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
    heartbeatIntervalMs: config.heartbeatIntervalMs,
    taskOffsetIntervalMs: config.taskOffsetIntervalMs,
    acceptableRecoveryLag: config.acceptableRecoveryLag,
    status: statusesOf(sender, plan, requiredTags).map((it) => ({ ...it, statusDetail: shortened(it.statusDetail) })),
    // Replay creates another object for a new group, whose count starts at 0
    endpointInformationEpoch: state.groups.get(group.groupId) === group ? transient.endpointInformationEpoch : 0,
    partitionsByUserEndpoint: includesEndpoints
      ? partitionsByEndpoint(state.deps.topics, configuration, membersWith(sender, plan.member))
      : null,
    topicsToCreate: configuration.topicsToCreate,
  }
}

function statusesOf({ group, configuration }: Sender, { member, delay }: Plan, requiredTags: readonly string[]): StreamsStatus[] {
  const statuses: StreamsStatus[] = []
  const { topologyEpoch, clientTags } = member.metadata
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
  const missingTags = requiredTags.filter((tag) => !clientTags.some(({ key }) => key === tag))
  if (missingTags.length > 0) {
    const statusDetail =
      `Missing required client tags for rack-aware standby assignment: [${missingTags.join(', ')}]. ` +
      "Configure them via 'client.tag.<tagKey>' in your Streams config."
    statuses.push({ statusCode: StatusCode.MISSING_CLIENT_TAGS, statusDetail })
  }
  return statuses
}

function notStreamsGroup(groupId: string): Refusal {
  return refusal('GROUP_ID_NOT_FOUND', `Group ${groupId} is not a streams group.`)
}
