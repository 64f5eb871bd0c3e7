import type { Millis, NodeId } from '../../../base/units.ts'
import { PeerError } from '../../../network/client/peer.ts'
import { parseAssignment } from '../../../coordinators/groups/subscriptions/consumer-protocol.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { onlyLoadedMembersField } from '../../../protocol/loaded-members.ts'
import type { BrokerRequests } from '../../channels/broker-channel.ts'
import { partitionOfKey } from '../../metadata/partition-of-key.ts'

/** Partitions of `__consumer_offsets` that one broker has taken over from brokers that have stopped. */
export interface CoordinatorMove {
  readonly coordinator: NodeId
  readonly partitions: readonly number[]
  readonly partitionCount: number
}

/** A Fetch request names no group, so a member is recognized by its client and by one of its partitions. */
export interface MovedMember {
  readonly groupId: string
  readonly clientHost: string
  readonly clientId: string
  readonly topic: string
  readonly partition: number
}

const timeoutMs: Millis = 2_000
const groupsPerRequestMax = 100
/** The assignors of other clients. kafkajs names its own RoundRobinAssigner. */
export const standardAssignors: ReadonlySet<string> = new Set(['range', 'roundrobin', 'sticky', 'cooperative-sticky', 'stream'])
const notReady: ReadonlySet<number> = new Set([
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
])

/**
 * Asks the new coordinator for the members that may use kafkajs and have yet to join there, in the given groups or else in all moved ones.
 * Returns null if it is unreachable or not ready.
 */
export async function findMovedMembers(
  brokers: BrokerRequests,
  move: CoordinatorMove,
  knownGroupIds?: readonly string[],
): Promise<readonly MovedMember[] | null> {
  try {
    const groupIds = knownGroupIds ?? (await listMovedGroups(brokers, move))
    if (groupIds === null) return null
    const members: MovedMember[][] = []
    for (let at = 0; at < groupIds.length; at += groupsPerRequestMax) {
      const described = await describeMembers(brokers, move.coordinator, groupIds.slice(at, at + groupsPerRequestMax))
      if (described === null) return null
      members.push(described)
    }
    return members.flat()
  } catch (error) {
    if (error instanceof PeerError) return null
    throw error
  }
}

async function listMovedGroups(brokers: BrokerRequests, move: CoordinatorMove): Promise<readonly string[] | null> {
  const hasMoved = (groupId: string): boolean => move.partitions.includes(partitionOfKey(groupId, move.partitionCount))
  // A broker that has not seen the move yet omits the groups from ListGroups without an error, but DescribeGroups fails for any id.
  let probeId = 0
  while (!hasMoved(String(probeId))) probeId += 1
  if ((await describeMembers(brokers, move.coordinator, [String(probeId)])) === null) return null
  const { errorCode, groups } = await brokers.request(move.coordinator, apis.listGroups, {}, { timeoutMs })
  if (errorCode !== ErrorCode.NONE) return null
  return groups.filter((it) => it.protocolType === 'consumer' && it.groupState !== 'Empty' && hasMoved(it.groupId)).map((it) => it.groupId)
}

async function describeMembers(brokers: BrokerRequests, coordinator: NodeId, groupIds: readonly string[]): Promise<MovedMember[] | null> {
  const request = { groups: groupIds, ...onlyLoadedMembersField.write({}) }
  const { groups } = await brokers.request(coordinator, apis.describeGroups, request, { timeoutMs })
  if (groups.some((it) => notReady.has(it.errorCode))) return null
  return groups
    .flatMap((it) => (standardAssignors.has(it.protocolData) ? [] : it.members.map((member) => ({ ...member, groupId: it.groupId }))))
    .flatMap(({ groupId, clientHost, clientId, memberAssignment }) => {
      const first = parseAssignment(memberAssignment)?.assignedPartitions.find((it) => it.partitions.length > 0)
      const partition = first?.partitions[0]
      return first === undefined || partition === undefined ? [] : [{ groupId, clientHost, clientId, topic: first.topic, partition }]
    })
}
