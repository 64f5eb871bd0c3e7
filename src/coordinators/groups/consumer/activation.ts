import type { ResultBuilder } from '../result-builder.ts'
import type { GroupsState } from '../state.ts'
import { awaitRevocation, renewSession } from './sessions.ts'

/**
 * Called when this broker becomes the coordinator. Every member gets a full session, and a full rebalance timeout if it must revoke
 * partitions.
 */
export function activateConsumerGroups(state: GroupsState, result: ResultBuilder): void {
  for (const group of state.groups.values()) {
    if (group.type !== 'consumer') continue
    for (const member of group.members.values()) {
      renewSession(state, result, group.groupId, member)
      // A static member that left temporarily has nothing to revoke, so only its session applies, as on the previous coordinator
      if (member.state === 'unrevoked' && member.pendingRevocation.size > 0) awaitRevocation(state, result, group.groupId, member)
    }
  }
}
