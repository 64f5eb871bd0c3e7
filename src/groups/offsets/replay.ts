import { createSimpleGroup } from '../classic/simple-group.ts'
import type { GroupRecordOf, PendingOffsetFact } from '../records/fact.ts'
import type { GroupsState } from '../state.ts'

/**
 * Replays a committed or pending offset. The first offset of an unknown group creates a simple group, which stays until a group tombstone
 * deletes it (OffsetMetadataManager.replay).
 */
export function replayOffset(state: GroupsState, fact: GroupRecordOf<'offsetCommit'> | PendingOffsetFact): void {
  const groupId = fact.key.group
  if (fact.value !== null && !state.groups.has(groupId)) state.groups.set(groupId, createSimpleGroup(groupId))
  if (fact.type === 'pendingOffset') state.offsets.replayPending(fact)
  else state.offsets.replay(fact.key, fact.value)
}
