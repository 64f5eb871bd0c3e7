import type { GroupRecordOf } from '../records/group-record.ts'
import type { GroupsState } from '../state.ts'
import { ClassicGroup } from './classic-group.ts'
import { cancelDeadlines, joinKey } from './session.ts'

/**
 * Replays a GroupMetadata record, which replaces the group's persisted state. On the active coordinator, the group that applies the record
 * also produced it. A consumer group with the same id is normally deleted by earlier tombstones; if compaction removed those, this record
 * replaces it.
 */
export function replayGroupMetadata(state: GroupsState, { key, value }: GroupRecordOf<'groupMetadata'>): void {
  const before = state.groups.get(key.group)
  const known = before?.type === 'classic' ? before : undefined
  if (value === null) {
    if (known !== undefined) end(state, known)
    return
  }
  const group = known ?? new ClassicGroup(key.group)
  group.applyMetadata(value, true)
  if (known === undefined) state.groups.set(key.group, group)
  if (group.state !== 'PreparingRebalance') state.deadlines.cancel(joinKey(key.group))
}

function end(state: GroupsState, group: ClassicGroup): void {
  cancelDeadlines(state, group)
  group.becomeDead()
  state.groups.delete(group.groupId)
}
