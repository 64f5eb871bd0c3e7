import type { Uuid } from '../../../base/units.ts'
import type { ShareDeadline } from '../group-deadline.ts'
import type { ResultBuilder } from '../result-builder.ts'
import type { GroupsState } from '../state.ts'
import { statePartitionsRecord } from './records.ts'
import { removeMember, renewShareSession } from './sessions.ts'
import type { ShareGroup } from './share-group.ts'
import { writeAndStart } from './state-change.ts'
import { topicIdsOf, withoutTopics } from './state-partitions.ts'

/** Gives every member a full session, and catches up with the topics that were deleted while the groups had no coordinator. */
export function activateShareGroups(state: GroupsState, result: ResultBuilder): void {
  for (const group of state.groups.values()) {
    if (group.type !== 'share') continue
    for (const memberId of group.members.keys()) renewShareSession(state, result, group.groupId, memberId)
  }
  onShareTopicsChanged(state, result)
}

/** Each group forgets its deleted topics at its own deadline, so that every record gets its own batch. */
export function onShareTopicsChanged(state: GroupsState, result: ResultBuilder): void {
  for (const group of state.groups.values()) {
    if (group.type !== 'share') continue
    const { groupId } = group
    group.isUpToDate = false
    if (deletedTopics(state, group).size === 0) continue
    state.deadlines.set(`share-deleted-topics:${groupId}`, result.now, { kind: 'shareDeletedTopics', groupId })
  }
}

export function onShareDeadline(state: GroupsState, result: ResultBuilder, deadline: ShareDeadline): void {
  const group = state.groups.get(deadline.groupId)
  if (group?.type !== 'share') return
  if (deadline.kind === 'shareSession') {
    if (group.members.has(deadline.memberId)) removeMember(state, result, group, deadline.memberId, 'session')
    return
  }
  const deleted = deletedTopics(state, group)
  if (deleted.size === 0) return
  writeAndStart(state, result, group, [statePartitionsRecord(group.groupId, withoutTopics(group.statePartitions, deleted))], null)
}

function deletedTopics({ deps }: GroupsState, group: ShareGroup): ReadonlySet<Uuid> {
  return new Set([...topicIdsOf(group.statePartitions)].filter((topicId) => deps.topics.byId(topicId) === undefined))
}
