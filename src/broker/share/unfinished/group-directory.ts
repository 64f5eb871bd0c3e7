import { type Millis, NO_NODE, type NodeId, type Uuid } from '../../../base/units.ts'
import type { ClusterImage } from '../../../metadata/image.ts'
import { PeerError } from '../../../network/client/peer.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { OFFSETS_TOPIC } from '../../../protocol/internal-topics.ts'
import type { BrokerRequests } from '../../channels/broker-channel.ts'
import type { GroupCoordinator } from '../../coordinators/group-coordinator.ts'

export interface GroupDirectoryDeps {
  readonly nodeId: NodeId
  readonly view: { readonly image: ClusterImage }
  readonly groups: Pick<GroupCoordinator, 'viewsByPartition'>
  readonly brokers: BrokerRequests
}

export interface ShareGroupsByTopic {
  readonly groupIds: ReadonlyMap<Uuid, readonly string[]>
  /** False if a coordinator is down, is loading, or runs Kafka. */
  readonly isComplete: boolean
}

interface Listing {
  readonly coordinatedPartitions: readonly number[]
  readonly groups: readonly { readonly groupId: string; readonly topicIds: readonly Uuid[] }[]
}

const requestTimeoutMs: Millis = 2_000
const noListing: Listing = { coordinatedPartitions: [], groups: [] }

/** ListShareGroupTopics (20089): the share groups that this broker coordinates, and the topics for which they have or are getting state. */
export function listShareGroupTopics(coordinator: GroupDirectoryDeps['groups']): Listing {
  const views = coordinator.viewsByPartition()
  const groups = [...views.values()].flat().flatMap(({ group }) => {
    if (group.type !== 'share') return []
    const { initializing, initialized } = group.statePartitions
    return [{ groupId: group.groupId, topicIds: [...new Set([...initializing.keys(), ...initialized.keys()])] }]
  })
  return { coordinatedPartitions: [...views.keys()], groups }
}

/** Asks every group coordinator, because no other node knows which groups read a topic. */
export async function findShareGroups(deps: GroupDirectoryDeps): Promise<ShareGroupsByTopic> {
  const partitions = deps.view.image.topics.byName(OFFSETS_TOPIC)?.partitions ?? []
  const leaders = [...new Set(partitions.map((it) => it?.leader ?? NO_NODE))].filter((it) => it !== NO_NODE)
  const listings = await Promise.all(leaders.map((it) => listingOf(deps, it)))
  const groupIds = new Map<Uuid, string[]>()
  for (const { groupId, topicIds } of listings.flatMap((it) => it.groups))
    for (const id of topicIds) groupIds.getOrInsert(id, []).push(groupId)
  const covered = new Set(listings.flatMap((it) => it.coordinatedPartitions))
  return { groupIds, isComplete: partitions.length > 0 && partitions.every((_, index) => covered.has(index)) }
}

async function listingOf({ nodeId, groups, brokers }: GroupDirectoryDeps, brokerId: NodeId): Promise<Listing> {
  if (brokerId === nodeId) return listShareGroupTopics(groups)
  try {
    const response = await brokers.request(brokerId, apis.listShareGroupTopics, {}, { timeoutMs: requestTimeoutMs })
    return response.errorCode === ErrorCode.NONE ? response : noListing
  } catch (error) {
    if (error instanceof PeerError) return noListing
    throw error
  }
}
