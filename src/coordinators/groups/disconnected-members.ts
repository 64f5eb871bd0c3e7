import { unreachable } from '../../base/assert.ts'
import { removeFailedMember } from './classic/deadlines.ts'
import type { RemoveDisconnectedCommand } from './commands.ts'
import { fenceMembers } from './consumer/membership.ts'
import type { ResultBuilder } from './result-builder.ts'
import { removeMember } from './share/sessions.ts'
import { type GroupsState, reportRemoval } from './state.ts'
import { fenceMember } from './streams/deadlines.ts'

/** Ends a member's session early. A static member stays, because it keeps its assignment across a restart (KIP-345). */
export function removeDisconnected(state: GroupsState, result: ResultBuilder, { groupId, memberId }: RemoveDisconnectedCommand): void {
  const group = state.groups.get(groupId)
  if (group === undefined) return
  switch (group.type) {
    case 'classic':
      if (group.members.get(memberId)?.isStatic !== true) removeFailedMember(state, result, group, memberId, 'disconnected')
      return
    case 'consumer':
      if (group.members.get(memberId)?.instanceId !== null) return
      reportRemoval(state, groupId, memberId, 'disconnected')
      fenceMembers(state, result, group, new Set([memberId]))
      return
    case 'share':
      if (group.members.has(memberId)) removeMember(state, result, group, memberId, 'disconnected')
      return
    case 'streams':
      if (group.members.get(memberId)?.metadata.instanceId === null) fenceMember(state, result, group, memberId, 'disconnected')
      return
    default:
      return unreachable(group)
  }
}
