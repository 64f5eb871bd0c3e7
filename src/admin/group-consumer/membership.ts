import { grouped } from '../../base/grouped.ts'
import { byTopicAndPartition, type Millis, type TopicPartition } from '../../base/units.ts'
import {
  parseAssignment,
  parseSubscription,
  writeAssignment,
  writeSubscription,
} from '../../coordinators/groups/subscriptions/consumer-protocol.ts'
import type { AdminClient, RetryOptions } from '../../network/client/admin-client.ts'
import { AdminError, check, hasCode } from '../../network/client/admin-error.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { JoinGroupResponse } from '../../protocol/messages/join-group.ts'
import { assignorNames, assignPartitions } from './assignors.ts'

/** The result of one rebalance. */
export interface Generation {
  readonly member: { readonly groupId: string; readonly memberId: string; readonly generationId: number }
  readonly partitions: readonly TopicPartition[]
  /** The topics that this member assigned as the leader; empty for a follower. */
  readonly partitionCounts: ReadonlyMap<string, number>
}

const protocolType = 'consumer'
const embeddedVersion = 1
const sessionTimeoutMs: Millis = 30_000
const rebalanceTimeoutMs: Millis = 30_000
/** A rebalance waits for the slowest member, and the default `max.poll.interval.ms` is 5 minutes. */
const joinMsMax: Millis = 360_000
const rejoinBackoffMs: Millis = 50
const leaveTimeoutMs: Millis = 2_000
const inconsistentText = `its members are not plain consumers, or support none of the assignors ${assignorNames.join(', ')}`

export const followsCoordinator = { errorCodes: ({ errorCode }: { readonly errorCode: number }): number[] => [errorCode] }

export function requiresRejoin(error: unknown): error is AdminError {
  return hasCode(error, 'REBALANCE_IN_PROGRESS', 'ILLEGAL_GENERATION', 'UNKNOWN_MEMBER_ID')
}

/** A member with the classic protocol, which groups of the consumer protocol (KIP-848) accept too. It owns no partitions while it joins. */
export class Membership {
  private readonly groupId: string
  private readonly topics: readonly string[]
  private memberId = ''

  constructor(groupId: string, topics: readonly string[]) {
    this.groupId = groupId
    this.topics = topics
  }

  async join(client: AdminClient): Promise<Generation> {
    const deadline = client.ports.clock.mono() + joinMsMax
    for (;;) {
      try {
        return await this.sync(client, await this.requestJoin(client))
      } catch (error) {
        if (hasCode(error, 'UNKNOWN_MEMBER_ID')) this.memberId = ''
        const isPending = requiresRejoin(error) || hasCode(error, 'MEMBER_ID_REQUIRED', 'REQUEST_TIMED_OUT')
        if (!isPending || client.ports.clock.mono() >= deadline) throw error
      }
      await client.sleep(rejoinBackoffMs)
    }
  }

  /** Ignores a failed request, because the session timeout then removes the member. */
  async leave(client: AdminClient): Promise<void> {
    const { groupId, memberId } = this
    if (memberId === '') return
    try {
      await client.toCoordinator(
        groupId,
        apis.leaveGroup,
        { groupId, members: [{ memberId }] },
        { ...followsCoordinator, timeoutMs: leaveTimeoutMs },
      )
    } catch (error) {
      if (!(error instanceof AdminError)) throw error
    }
  }

  private async requestJoin(client: AdminClient): Promise<JoinGroupResponse> {
    const { groupId, memberId, topics } = this
    const metadata = writeSubscription(embeddedVersion, { topics, ownedPartitions: [] })
    const protocols = assignorNames.map((name) => ({ name, metadata }))
    const body = { groupId, memberId, sessionTimeoutMs, rebalanceTimeoutMs, protocolType, protocols }
    const response = await client.toCoordinator(groupId, apis.joinGroup, body, followsCoordinator)
    this.memberId = response.memberId || memberId
    check(
      response.errorCode,
      `join group ${groupId}`,
      response.errorCode === ErrorCode.INCONSISTENT_GROUP_PROTOCOL ? inconsistentText : null,
    )
    return response
  }

  private async sync(client: AdminClient, joined: JoinGroupResponse): Promise<Generation> {
    const { groupId, memberId } = this
    const member = { groupId, memberId, generationId: joined.generationId }
    const { assignments, partitionCounts } = await assignToMembers(client, joined)
    const body = { ...member, protocolType, protocolName: joined.protocolName, assignments }
    const response = await client.toCoordinator(groupId, apis.syncGroup, body, followsCoordinator)
    check(response.errorCode, `join group ${groupId}`)
    const partitions = flattened(parseAssignment(response.assignment)?.assignedPartitions).sort(byTopicAndPartition)
    // A kafkajs leader assigns its own topics to every member. Nobody would read these partitions.
    const foreign = partitions.find((it) => !this.topics.includes(it.topic))
    if (foreign !== undefined)
      throw new AdminError(
        'INCONSISTENT_GROUP_PROTOCOL',
        `Group ${groupId} also assigns topic ${foreign.topic}. Name all topics of the group.`,
      )
    return { member, partitions, partitionCounts }
  }
}

/** Only the leader's response lists members. */
async function assignToMembers(client: AdminClient, { members, protocolName }: JoinGroupResponse) {
  const subscribers = members.map(({ memberId, metadata }) => {
    const subscription = parseSubscription(metadata)
    return { memberId, topics: subscription?.topics ?? [], owned: flattened(subscription?.ownedPartitions) }
  })
  const partitionCounts = await countPartitions(client, [...new Set(subscribers.flatMap((it) => it.topics))])
  const byMember = grouped(assignPartitions(protocolName ?? '', subscribers, partitionCounts), (it) => it.memberId)
  const assignments = members.map(({ memberId }) => {
    const byTopic = grouped(byMember.get(memberId) ?? [], (it) => it.topic)
    const assignedPartitions = [...byTopic].map(([topic, own]) => ({ topic, partitions: own.map((it) => it.partition) }))
    return { memberId, assignment: writeAssignment(embeddedVersion, { assignedPartitions }) }
  })
  return { assignments, partitionCounts }
}

/** A missing topic has 0 partitions. Rejects for a topic that this user may not describe, because its subscribers would get nothing. */
export async function countPartitions(
  client: AdminClient,
  names: readonly string[],
  attempt: RetryOptions = {},
): Promise<Map<string, number>> {
  const topics = names.length === 0 ? [] : (await client.metadata(names, attempt)).topics
  for (const { name, errorCode } of topics) if (errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED) check(errorCode, `assign topic ${name}`)
  return new Map(topics.map((it) => [it.name ?? '', it.partitions.length]))
}

function flattened(topics: readonly { readonly topic: string; readonly partitions: readonly number[] }[] = []): TopicPartition[] {
  return topics.flatMap(({ topic, partitions }) => partitions.map((partition) => ({ topic, partition })))
}
