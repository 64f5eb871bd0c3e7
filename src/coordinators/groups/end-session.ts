import { unreachable } from '../../base/assert.ts'
import { removeFailedMember } from './classic/deadlines.ts'
import type { EndSessionCommand } from './commands.ts'
import { fenceMembers } from './consumer/membership.ts'
import type { ResultBuilder } from './result-builder.ts'
import { removeMember } from './share/sessions.ts'
import { type GroupsState, reportRemoval } from './state.ts'
import { fenceMember } from './streams/deadlines.ts'

/** Ends a member's session early. A disconnected static member stays, because it keeps its assignment across a restart (KIP-345). */
export function endSession(state: GroupsState, result: ResultBuilder, { groupId, memberId, reason }: EndSessionCommand): void {
  const group = state.groups.get(groupId)
  if (group === undefined) return
  const keepsStatic = reason === 'disconnected'
  const isRemovable = (instanceId: string | null | undefined): boolean => instanceId === null || (instanceId !== undefined && !keepsStatic)
  switch (group.type) {
    case 'classic':
      if (!keepsStatic || group.members.get(memberId)?.isStatic !== true) removeFailedMember(state, result, group, memberId, reason)
      return
    case 'consumer':
      if (!isRemovable(group.members.get(memberId)?.instanceId)) return
      reportRemoval(state, groupId, memberId, reason)
      fenceMembers(state, result, group, new Set([memberId]))
      return
    case 'share':
      if (group.members.has(memberId)) removeMember(state, result, group, memberId, reason)
      return
    case 'streams':
      if (isRemovable(group.members.get(memberId)?.metadata.instanceId)) fenceMember(state, result, group, memberId, reason)
      return
    default:
      return unreachable(group)
  }
}
