import type { NodeId } from '../../base/units.ts'
import { apis } from '../../protocol/apis.ts'
import type { AdminClient } from '../admin-client.ts'
import { check } from '../admin-error.ts'

export interface GroupListing {
  readonly groupId: string
  /** In lower case: classic, consumer, share or streams. */
  readonly type: string
  readonly state: string
  /** Such as consumer or connect. Empty for a group that only stores offsets. */
  readonly protocolType: string
  readonly coordinator: NodeId
}

/** The groups of every type that the user may describe, ordered by id. */
export async function listGroups(client: AdminClient): Promise<GroupListing[]> {
  const { brokers } = await client.metadata([])
  const lists = await Promise.all(
    brokers.map(async ({ nodeId }) => {
      const { errorCode, groups } = await client.toBroker(nodeId, apis.listGroups, {}, { errorCodes: (it) => [it.errorCode] })
      check(errorCode, `list the groups of broker ${nodeId}`)
      return groups.map(({ groupId, groupType, groupState, protocolType }) => ({
        groupId,
        type: groupType.toLowerCase() || 'classic',
        state: groupState,
        protocolType,
        coordinator: nodeId,
      }))
    }),
  )
  // Two brokers list a group while its coordinator moves.
  const byId = new Map(lists.flat().map((it) => [it.groupId, it]))
  return [...byId.values()].sort((a, b) => (a.groupId < b.groupId ? -1 : 1))
}
