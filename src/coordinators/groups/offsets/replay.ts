import { createSimpleGroup } from '../classic/classic-group.ts'
import type { GroupRecordOf, PendingOffsetRecord } from '../records/group-record.ts'
import type { GroupsState } from '../state.ts'

/**
 * Replays a committed or pending offset. The first offset of an unknown group creates a simple group, which stays until a group tombstone
 * deletes it (OffsetMetadataManager.replay). Only a release without share groups can have committed an offset under the id of one. The
 * simple group then replaces the share group, so that the offset stays readable.
 */
export function replayOffset(state: GroupsState, record: GroupRecordOf<'offsetCommit'> | PendingOffsetRecord): void {
  const groupId = record.key.group
  const known = state.groups.get(groupId)
  if (record.value !== null && (known === undefined || known.type === 'share')) state.groups.set(groupId, createSimpleGroup(groupId))
  if (record.type === 'pendingOffset') state.offsets.replayPending(record)
  else state.offsets.replay(record.key, record.value)
}
