import { byTopicAndPartition, type Millis, type TopicPartition } from '../../../base/units.ts'
import { parseAssignment, parseSubscription, writeAssignment, writeSubscription } from '../../../protocol/consumer-protocol.ts'
import { AdminError, check, hasCode, onlyResult } from '../../../network/client/admin-error.ts'
import type { RequestBody } from '../../../network/client/connections.ts'
import type { Api } from '../../../protocol/apis.ts'
import { clientApis } from '../../../protocol/client-apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { JoinGroupResponse } from '../../../protocol/messages/join-group.ts'
import type { Message, Schema } from '../../../protocol/schema.ts'
import { assignorNames, assignPartitions } from './assignors.ts'

/** The result of one rebalance. */
export interface Generation {
  readonly member: { readonly groupId: string; readonly memberId: string; readonly generationId: number }
  /** A kafkajs leader assigns its own topics to every member, so these can be outside the subscription. */
  readonly partitions: readonly TopicPartition[]
  /** The topics that this member assigned as the leader; empty for a follower. */
  readonly partitionCounts: ReadonlyMap<string, number>
}

export interface MembershipOptions {
  readonly groupId: string
  readonly groupInstanceId: string | null
  readonly sessionTimeoutMs: Millis
  readonly rebalanceTimeoutMs: Millis
  /** The only assignor to offer. */
  readonly assignor?: 'range' | undefined
}

export interface JoinDeps {
  readonly toCoordinator: <Req extends Schema, Res extends Schema>(api: Api<Req, Res>, body: RequestBody<Req>) => Promise<Message<Res>>
  readonly countPartitions: (topics: readonly string[]) => Promise<ReadonlyMap<string, number>>
  /** A member gets no partitions, because its subscription or assignment is malformed. */
  readonly onUnreadable: (error: AdminError) => void
}

const protocolType = 'consumer'
const embeddedVersion = 1
/** Empty instead of null, as kafkajs writes it, because custom assignors may read it unchecked. */
const userData = Buffer.alloc(0)

function joinDetail(errorCode: number, offered: readonly string[]): string | null {
  if (errorCode === ErrorCode.FENCED_INSTANCE_ID) return 'another consumer has the same instanceId'
  if (errorCode !== ErrorCode.INCONSISTENT_GROUP_PROTOCOL) return null
  return `its members are not plain consumers, or support none of the assignors ${offered.join(', ')}`
}

/** LeaveGroup takes a list of members from version 3 on. */
export function leaveRequest(groupId: string, memberId: string): RequestBody<typeof clientApis.leaveGroup.request> {
  return (version) => (version >= 3 ? { groupId, members: [{ memberId }] } : { groupId, memberId })
}

export function requiresRejoin(error: unknown): error is AdminError {
  return hasCode(error, 'REBALANCE_IN_PROGRESS', 'ILLEGAL_GENERATION', 'UNKNOWN_MEMBER_ID')
}

/** Nobody reads the partitions that a member gets outside its subscription. */
export function foreignTopicError({ member, partitions }: Generation, topics: readonly string[]): AdminError | null {
  const foreign = partitions.find((it) => !topics.includes(it.topic))
  if (foreign === undefined) return null
  const text = `Group ${member.groupId} also assigns topic ${foreign.topic}. Name all topics of the group.`
  return new AdminError('INCONSISTENT_GROUP_PROTOCOL', text)
}

/** A member with the classic protocol, which groups of the consumer protocol (KIP-848) accept too. It owns no partitions while it joins. */
export class Membership {
  /** Empty until the coordinator has chosen one. */
  memberId = ''
  readonly options: MembershipOptions

  constructor(options: MembershipOptions) {
    this.options = options
  }

  /** One attempt. Null means that the coordinator asks for another. */
  async join(deps: JoinDeps, topics: readonly string[]): Promise<Generation | null> {
    try {
      return await this.sync(deps, await this.requestJoin(deps, topics))
    } catch (error) {
      if (hasCode(error, 'UNKNOWN_MEMBER_ID')) this.memberId = ''
      if (requiresRejoin(error) || hasCode(error, 'MEMBER_ID_REQUIRED')) return null
      throw error
    }
  }

  private async requestJoin(deps: JoinDeps, topics: readonly string[]): Promise<JoinGroupResponse> {
    const { memberId } = this
    const { assignor, ...options } = this.options
    const offered = assignor === undefined ? assignorNames : [assignor]
    const metadata = writeSubscription(embeddedVersion, { topics, userData, ownedPartitions: [] })
    const protocols = offered.map((name) => ({ name, metadata }))
    const response = await deps.toCoordinator(clientApis.joinGroup, { ...options, memberId, protocolType, protocols })
    this.memberId = response.memberId || memberId
    check(response.errorCode, `join group ${options.groupId}`, joinDetail(response.errorCode, offered))
    return response
  }

  private async sync(deps: JoinDeps, joined: JoinGroupResponse): Promise<Generation> {
    const { groupId, groupInstanceId } = this.options
    const member = { groupId, groupInstanceId, memberId: this.memberId, generationId: joined.generationId }
    const { assignments, partitionCounts } = isReturningLeader(joined, groupInstanceId)
      ? await keepAssignment(deps, groupId)
      : await assignToMembers(deps, groupId, joined)
    const response = await deps.toCoordinator(clientApis.syncGroup, {
      ...member,
      protocolType,
      protocolName: joined.protocolName,
      assignments,
    })
    check(response.errorCode, `join group ${groupId}`)
    const assignment = parseAssignment(response.assignment)
    // A leader may omit a member for which it has no partition.
    if (assignment === null && response.assignment.length > 0)
      deps.onUnreadable(unreadableError(groupId, this.memberId, "the leader's assignment"))
    const partitions = flattened(assignment?.assignedPartitions).sort(byTopicAndPartition)
    return { member, partitions, partitionCounts }
  }
}

/** Before KIP-814, the response names the member's former id as the leader. A static member's id is its instance id and a UUID. */
function isReturningLeader({ skipAssignment, leader, memberId }: JoinGroupResponse, instanceId: string | null): boolean {
  return (
    skipAssignment ||
    (instanceId !== null && leader !== memberId && leader.length === memberId.length && leader.startsWith(`${instanceId}-`))
  )
}

/** A static leader returns without a rebalance (KIP-814). Only the stored assignment reveals the partitions that were added in its absence. */
async function keepAssignment(deps: JoinDeps, groupId: string) {
  const action = `describe group ${groupId}`
  const { groups } = await deps.toCoordinator(clientApis.describeGroups, { groups: [groupId], includeAuthorizedOperations: false })
  const { errorCode, members } = onlyResult(groups, action)
  check(errorCode, action)
  const topics = [...new Set(members.flatMap((it) => parseSubscription(it.memberMetadata)?.topics ?? []))]
  // This also starts to watch the other members' topics.
  await deps.countPartitions(topics)
  const assigned = members.flatMap((it) => flattened(parseAssignment(it.memberAssignment)?.assignedPartitions))
  const byTopic = Map.groupBy(assigned, (it) => it.topic)
  return { assignments: [], partitionCounts: new Map(topics.map((it) => [it, byTopic.get(it)?.length ?? 0])) }
}

/** Only the leader's response lists members. */
async function assignToMembers(deps: JoinDeps, groupId: string, { members, protocolName }: JoinGroupResponse) {
  const subscribers = members.map(({ memberId, groupInstanceId, metadata }) => {
    const subscription = parseSubscription(metadata)
    if (subscription === null) deps.onUnreadable(unreadableError(groupId, memberId, 'its subscription'))
    return { memberId, groupInstanceId, topics: subscription?.topics ?? [], owned: flattened(subscription?.ownedPartitions) }
  })
  const partitionCounts = await deps.countPartitions([...new Set(subscribers.flatMap((it) => it.topics))])
  const byMember = Map.groupBy(assignPartitions(protocolName ?? '', subscribers, partitionCounts), (it) => it.memberId)
  const assignments = members.map(({ memberId }) => {
    const byTopic = Map.groupBy(byMember.get(memberId) ?? [], (it) => it.topic)
    const assignedPartitions = [...byTopic].map(([topic, own]) => ({ topic, partitions: own.map((it) => it.partition) }))
    return { memberId, assignment: writeAssignment(embeddedVersion, { assignedPartitions, userData }) }
  })
  return { assignments, partitionCounts }
}

function unreadableError(groupId: string, memberId: string, subject: string): AdminError {
  const text = `Member ${memberId} of group ${groupId} gets no partitions, because ${subject} is malformed. Use a standard assignor in every member.`
  return new AdminError('INCONSISTENT_GROUP_PROTOCOL', text)
}

function flattened(topics: readonly { readonly topic: string; readonly partitions: readonly number[] }[] = []): TopicPartition[] {
  return topics.flatMap(({ topic, partitions }) => partitions.map((partition) => ({ topic, partition })))
}
