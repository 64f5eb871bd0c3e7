import type { GroupRequest } from '../commands.ts'
import { joinEpoch, staticLeaveEpoch } from '../consumer/consumer-member.ts'
import { isBlank } from '../consumer/heartbeat-validation.ts'
import { type Refusal, refusal } from '../consumer/refusal.ts'
import type { Configuration, StoredTopology } from './streams-group.ts'
import type { CurrentAssignment } from './streams-member.ts'
import { compareText, containsAll, type Tasks } from './tasks.ts'
import type { TopicInfo } from './topology/topology.ts'
import { validateTopology } from './topology/validate.ts'

type Request = GroupRequest<'streamsGroupHeartbeat'>

/** The checks that need no group, with Kafka's messages and in its order (GroupCoordinatorService). */
export function requestRefusal(request: Request): Refusal | null {
  const problem = unsupportedProblem(request) ?? idProblem(request) ?? epochProblem(request) ?? fieldsProblem(request)
  if (problem !== null) return refusal('INVALID_REQUEST', problem)
  return request.topology === null ? null : validateTopology(request.topology)
}

function unsupportedProblem({ topology }: Request): string | null {
  const hasRegex = topology?.subtopologies.some((it) => it.sourceTopicRegex.length > 0) === true
  return hasRegex ? 'Regular expressions for source topics are not supported yet.' : null
}

function idProblem({ memberId, groupId, instanceId, rackId }: Request): string | null {
  if (isBlank(memberId)) return "MemberId can't be empty."
  if (isBlank(groupId)) return "GroupId can't be empty."
  if (instanceId !== null && isBlank(instanceId)) return "InstanceId can't be empty."
  return rackId !== null && isBlank(rackId) ? "RackId can't be empty." : null
}

function epochProblem(request: Request): string | null {
  const { memberEpoch } = request
  if (memberEpoch === staticLeaveEpoch && request.instanceId === null) return "InstanceId can't be null."
  if (memberEpoch < staticLeaveEpoch) return `MemberEpoch is ${memberEpoch}, but must be greater than or equal to -2.`
  if (memberEpoch !== joinEpoch) return null
  if (request.rebalanceTimeoutMs === -1) return 'RebalanceTimeoutMs must be provided in first request.'
  if (request.activeTasks?.length !== 0) return 'ActiveTasks must be empty when (re-)joining.'
  if (request.standbyTasks?.length !== 0) return 'StandbyTasks must be empty when (re-)joining.'
  if (request.warmupTasks?.length !== 0) return 'WarmupTasks must be empty when (re-)joining.'
  return request.topology === null ? 'Topology must be non-null when (re-)joining.' : null
}

function fieldsProblem({ activeTasks, standbyTasks, warmupTasks, memberEpoch, topology }: Request): string | null {
  const lists = [activeTasks, standbyTasks, warmupTasks]
  if (lists.includes(null) && lists.some((it) => it !== null)) return 'If one task-type is non-null, all must be non-null.'
  return memberEpoch !== joinEpoch && topology !== null ? 'Topology can only be provided when (re-)joining.' : null
}

/** A member that missed the last response may use its previous epoch, provided that it runs only tasks that it still has. */
export function epochRefusal(current: CurrentAssignment, received: number, owned: Tasks | null): Refusal | null {
  if (current.state === 'unknown' && owned?.size !== 0) {
    return refusal(
      'FENCED_MEMBER_EPOCH',
      'The streams group member is in a unknown state. The member must abandon all its tasks and rejoin.',
    )
  }
  const { memberEpoch, previousMemberEpoch, assigned } = current
  if (received === joinEpoch || received === memberEpoch) return null
  if (received === previousMemberEpoch && received < memberEpoch && owned !== null && containsAll(assigned, owned)) return null
  return refusal(
    'FENCED_MEMBER_EPOCH',
    `The streams group member has a ${received > memberEpoch ? 'greater' : 'smaller'} member epoch (${received}) than the one known by ` +
      `the group coordinator (${memberEpoch}). The member must abandon all its partitions and rejoin.`,
  )
}

/** The topology that applies to the heartbeat. A member with an older topology epoch may join, and gets the status STALE_TOPOLOGY. */
export function effectiveTopology(stored: StoredTopology | null, { topology: sent }: Request): StoredTopology | Refusal {
  if (sent === null) return stored ?? refusal('FENCED_MEMBER_EPOCH', 'The group has no topology. The member must rejoin.')
  if (stored === null) return knownFields(sent)
  if (stored.epoch > sent.epoch || fingerprint(stored) === fingerprint(sent)) return stored
  return refusal('INVALID_REQUEST', 'Topology updates are not supported yet.')
}

/** Drops unknown tagged fields, whose tags mean something else in a record than in a request. */
function knownFields({ epoch, subtopologies }: StoredTopology): StoredTopology {
  const topic = ({ name, partitions, replicationFactor, topicConfigs }: TopicInfo) => ({
    name,
    partitions,
    replicationFactor,
    topicConfigs: (topicConfigs ?? []).map(({ key, value }) => ({ key, value })),
  })
  return {
    epoch,
    subtopologies: subtopologies.map((it) => ({
      subtopologyId: it.subtopologyId,
      sourceTopics: it.sourceTopics,
      sourceTopicRegex: it.sourceTopicRegex,
      stateChangelogTopics: it.stateChangelogTopics.map(topic),
      repartitionSinkTopics: it.repartitionSinkTopics,
      repartitionSourceTopics: it.repartitionSourceTopics.map(topic),
      copartitionGroups: it.copartitionGroups.map(({ sourceTopics, sourceTopicRegex, repartitionSourceTopics }) => ({
        sourceTopics,
        sourceTopicRegex,
        repartitionSourceTopics,
      })),
    })),
  }
}

/** The order of the subtopologies does not matter. */
function fingerprint(topology: StoredTopology): string {
  const { epoch, subtopologies } = knownFields(topology)
  return JSON.stringify([epoch, [...subtopologies].sort((a, b) => compareText(a.subtopologyId, b.subtopologyId))])
}

/** Refuses reported tasks that a ready topology does not have. */
export function tasksRefusal(
  { status, subtopologies }: Configuration,
  { activeTasks, standbyTasks, warmupTasks }: Request,
): Refusal | null {
  if (status !== null || subtopologies === null) return null
  for (const { subtopologyId, partitions } of [...(activeTasks ?? []), ...(standbyTasks ?? []), ...(warmupTasks ?? [])]) {
    const count = subtopologies.get(subtopologyId)?.taskCount
    if (count === undefined) return refusal('INVALID_REQUEST', `Subtopology ${subtopologyId} does not exist in the topology.`)
    const invalid = partitions.find((partition) => partition < 0 || partition >= count)
    if (invalid === undefined) continue
    return refusal(
      'INVALID_REQUEST',
      `Task ${invalid} for subtopology ${subtopologyId} is invalid. Number of tasks for this subtopology: ${count}`,
    )
  }
  return null
}
