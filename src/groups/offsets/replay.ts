import { createSimpleGroup } from '../classic/classic-group.ts'
import type { GroupRecordOf, PendingOffsetRecord } from '../records/group-record.ts'
import type { GroupsState } from '../state.ts'

/**
 * Replays a committed or pending offset. The first offset of an unknown group creates a simple group, which stays until a group tombstone
 * deletes it (OffsetMetadataManager.replay).
 */
export function replayOffset(state: GroupsState, record: GroupRecordOf<'offsetCommit'> | PendingOffsetRecord): void {
  const groupId = record.key.group
  if (record.value !== null && !state.groups.has(groupId)) state.groups.set(groupId, createSimpleGroup(groupId))
  if (record.type === 'pendingOffset') state.offsets.replayPending(record)
  else state.offsets.replay(record.key, record.value)
}
