import type { ApiCommand, GroupReply } from '../../coordinators/groups/commands.ts'
import { apis } from '../../protocol/apis.ts'
import { decode, encode } from '../../protocol/codec.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { Draft, Schema } from '../../protocol/schema.ts'
import { checkRule } from '../violation.ts'
import type { Request, Response } from './clients/link.ts'
import { assignedIn, type PartitionKey, partitionKey } from './shadow.ts'

/** A group of either type, as its coordinator describes it. */
export interface GroupView {
  readonly state: string
  /** Each member's assigned partitions, keyed by topic name. */
  readonly assigned: ReadonlyMap<string, ReadonlySet<PartitionKey>>
}

const versions = { describeGroups: 5, consumerGroupDescribe: 1, offsetFetch: 9, listGroups: 5 } as const
export type Described = keyof typeof versions

export function commandOf<K extends Described>(api: K, request: Request<K>): ApiCommand {
  const version = versions[api]
  const schema: Schema = apis[api].request
  const context = { version, clientId: 'checker', clientHost: '/checker' }
  return { api, request: decode(schema, version, encode(schema, version, request)), context } as unknown as ApiCommand
}

export function responseOf<K extends Described>(api: K, reply: GroupReply): Response<K> {
  const schema: Schema = apis[api].response
  return decode(schema, versions[api], encode(schema, versions[api], (reply.response ?? {}) as Draft<Schema>)) as Response<K>
}

export function classicView({ groups }: Response<'describeGroups'>): GroupView {
  const [group] = groups
  const members = group?.members ?? []
  const assigned = members.map((member) => [member.memberId, assignedIn(member.memberAssignment)] as const)
  return { state: group?.groupState ?? 'none', assigned: new Map(assigned) }
}

export function consumerView({ groups }: Response<'consumerGroupDescribe'>): GroupView {
  const [group] = groups
  if (group === undefined || group.errorCode !== ErrorCode.NONE) return { state: `error ${group?.errorCode}`, assigned: new Map() }
  const assigned = group.members.map(({ memberId, assignment }) => {
    const keys = assignment.topicPartitions.flatMap(({ topicName, partitions }) =>
      partitions.map((partition) => partitionKey(topicName, partition)),
    )
    return [memberId, new Set(keys)] as const
  })
  return { state: group.groupState, assigned: new Map(assigned) }
}

/** G-5: a described group lists no partition twice. */
export function checkDisjoint(groupId: string, { state, assigned }: GroupView): void {
  const all = [...assigned.values()].flatMap((keys) => [...keys])
  checkRule(new Set(all).size === all.length, 'G-5', () => `${groupId} in state ${state} lists a partition twice: ${all.sort().join(' ')}`)
}
