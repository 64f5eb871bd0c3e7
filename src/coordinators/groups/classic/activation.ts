import type { ResultBuilder } from '../result-builder.ts'
import type { GroupsState } from '../state.ts'
import type { ClassicGroup } from './classic-group.ts'
import { prepareRebalance } from './rebalance.ts'
import { cancelDeadlines, renewSession } from './session.ts'

/**
 * Called when this broker becomes the coordinator. Every member gets a full session, because none could send heartbeats until now.
 *
 * A generation without assignments rebalances at once, because its members may not know about it: the previous coordinator may have failed
 * before responding, or the group was just downgraded from the consumer protocol. A group above `group.max.size` also rebalances, and the
 * last members to rejoin are rejected.
 */
export function activateClassicGroups(state: GroupsState, result: ResultBuilder): void {
  for (const group of state.groups.values()) if (group.type === 'classic') activate(state, result, group)
}

function activate(state: GroupsState, result: ResultBuilder, group: ClassicGroup): void {
  cancelDeadlines(state, group)
  group.resetToLastRecord()
  for (const member of group.members.all()) renewSession(state, result.now, group.groupId, member)
  const isTooLarge = group.members.size > state.deps.settings.groupMaxSize
  if (group.state === 'CompletingRebalance' || isTooLarge) prepareRebalance(state, result, group)
}
