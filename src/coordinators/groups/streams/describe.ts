import { ErrorCode } from '../../../protocol/errors.ts'
import type { ResultBuilder, TicketedCommand } from '../result-builder.ts'
import type { GroupsState } from '../state.ts'
import { configurationOf } from './configuration.ts'
import { type DescribedGroup, undescribedGroup } from './responses.ts'
import type { StreamsGroup } from './streams-group.ts'
import { compareText, taskListsOf } from './tasks.ts'
import type { Subtopology, TopicInfo } from './topology/topology.ts'

/** Topology descriptions need a Java plug-in, so none is ever stored. */
const DescriptionStatus = { NOT_REQUESTED: 0, NOT_STORED: 1 } as const

/** StreamsGroupDescribe. A group of another type gets GROUP_ID_NOT_FOUND. */
export function streamsGroupDescribe(state: GroupsState, result: ResultBuilder, command: TicketedCommand<'streamsGroupDescribe'>): void {
  const groups = command.request.groupIds.map((groupId) => describe(state, groupId, command.request.includeTopologyDescription))
  result.respond(command.ticket, { api: 'streamsGroupDescribe', response: { groups } })
}

function describe(state: GroupsState, groupId: string, includesDescription: boolean): DescribedGroup {
  const group = state.groups.get(groupId)
  if (group === undefined) return undescribedGroup(groupId, ErrorCode.GROUP_ID_NOT_FOUND, `Group ${groupId} not found.`)
  if (group.type !== 'streams') return undescribedGroup(groupId, ErrorCode.GROUP_ID_NOT_FOUND, `Group ${groupId} is not a streams group.`)
  return {
    errorCode: ErrorCode.NONE,
    groupId,
    groupState: group.stateName,
    groupEpoch: group.groupEpoch,
    assignmentEpoch: group.assignmentEpoch,
    topology: describedTopology(state, group),
    topologyDescriptionStatus: includesDescription ? DescriptionStatus.NOT_STORED : DescriptionStatus.NOT_REQUESTED,
    assignorName: 'sticky',
    members: Array.from(group.members.values(), ({ memberId, metadata, current }) => ({
      ...metadata,
      memberId,
      memberEpoch: current.memberEpoch,
      ...group.reportedOffsets(memberId),
      assignment: taskListsOf(current.assigned),
      targetAssignment: taskListsOf(group.target(memberId)),
      isClassic: false,
    })),
  }
}

/** A ready topology has the partition counts of its internal topics. Any other is described as the members sent it. */
function describedTopology(state: GroupsState, group: StreamsGroup): NonNullable<DescribedGroup['topology']> | null {
  const { topology } = group
  if (topology === null) return null
  const configured = configurationOf(state, group, topology)
  const subtopologies: Iterable<Subtopology> =
    configured.status === null && configured.subtopologies !== null ? configured.subtopologies.values() : topology.subtopologies
  return {
    epoch: topology.epoch,
    subtopologies: Array.from(subtopologies, (it) => ({
      subtopologyId: it.subtopologyId,
      sourceTopics: [...it.sourceTopics].sort(),
      repartitionSinkTopics: [...it.repartitionSinkTopics].sort(),
      stateChangelogTopics: describedTopics(it.stateChangelogTopics),
      repartitionSourceTopics: describedTopics(it.repartitionSourceTopics),
    })).sort((a, b) => compareText(a.subtopologyId, b.subtopologyId)),
  }
}

function describedTopics(topics: readonly TopicInfo[]) {
  return topics.map((it) => ({ ...it, topicConfigs: it.topicConfigs ?? [] })).sort((a, b) => compareText(a.name, b.name))
}
