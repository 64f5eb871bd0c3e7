import type { GroupLogRecord, GroupRecord, GroupValue } from '../../coordinators/groups/records/group-record.ts'
import { encodeGroupRecord } from '../../coordinators/groups/records/record-bytes.ts'
import { checkRule } from '../violation.ts'

type GroupType = 'simple' | 'classic' | 'consumer' | 'share' | 'streams'
type MemberGroupRecord = Exclude<GroupRecord, { readonly type: 'offsetCommit' | 'groupMetadata' }>

interface LoadedGroup {
  readonly type: GroupType
  /** By member id: whether the last record of its current assignment was a tombstone, or had the leave epoch. */
  readonly hasLeft: Map<string, boolean>
  readonly targets: Set<string>
  hasAssignmentEpoch: boolean
}

const leaveEpoch = -1

/**
 * G-9: Kafka can load the log, before and after compaction. Its replay (GroupMetadataManager in 4.3.1) is stricter than Odradek's, and one
 * record that it rejects makes every group of the partition unavailable.
 */
export function checkKafkaCanLoad(log: readonly GroupLogRecord[]): void {
  const records = log.flatMap((it): GroupRecord[] => {
    if (it.type === 'endTransaction') return []
    return [it.type === 'pendingOffset' ? { type: 'offsetCommit', key: it.key, value: it.value } : it]
  })
  const keyed = records.map((record) => ({ record, key: encodeGroupRecord({ ...record, value: null }).key.toString('latin1') }))
  const last = new Map(keyed.map((it) => [it.key, it]))
  const compacted = keyed.filter((it) => last.get(it.key) === it).map((it) => it.record)
  load(records, 'the log')
  load(compacted, 'the compacted log')
  load(
    compacted.filter((it) => it.value !== null),
    'the compacted log without tombstones',
  )
}

function load(records: readonly GroupRecord[], description: string): void {
  const groups = new Map<string, LoadedGroup>()
  for (const [at, record] of records.entries()) {
    const problem = replay(groups, record)
    checkRule(problem === null, 'G-9', () => `Kafka rejects record ${at} of ${description}, ${JSON.stringify(record)}: ${problem}`)
  }
}

/** Returns the reason for which Kafka throws, or null. */
function replay(groups: Map<string, LoadedGroup>, record: GroupRecord): string | null {
  if (record.type === 'offsetCommit') {
    if (record.value !== null && !groups.has(record.key.group)) groups.set(record.key.group, newGroup('simple'))
    return null
  }
  if (record.type === 'groupMetadata') {
    if (record.value === null) groups.delete(record.key.group)
    else groups.set(record.key.group, newGroup(record.value.protocolType === '' ? 'simple' : 'classic'))
    return record.value === null ? null : classicProblem(record.value)
  }
  const { groupId } = record.key
  const type = record.type.startsWith('consumer') ? 'consumer' : record.type.startsWith('share') ? 'share' : 'streams'
  let group = groups.get(groupId)
  if (group === undefined && record.value === null) return null
  if (group === undefined || (group.type === 'simple' && type !== 'share')) groups.set(groupId, (group = newGroup(type)))
  if (group.type !== type) return `the group is a ${group.type} group`
  if (record.type !== `${type}GroupMetadata` || record.value !== null) return replayInGroup(group, record)
  groups.delete(groupId)
  if (group.hasLeft.size > 0 || group.targets.size > 0) return 'the group still has members or target assignments'
  return group.hasAssignmentEpoch ? 'the tombstone of the assignment epoch is missing' : null
}

function classicProblem({ members, protocol, protocolType }: GroupValue<'groupMetadata'>): string | null {
  if (members.length > 0 && (protocol === null || protocolType === '')) return 'the group has members but no protocol'
  const instanceIds = members.flatMap((it) => it.groupInstanceId ?? [])
  return new Set(instanceIds).size < instanceIds.length ? 'two members have the same instance id' : null
}

function replayInGroup(group: LoadedGroup, { type, key, value }: MemberGroupRecord): string | null {
  const { hasLeft, targets } = group
  if (type.endsWith('TargetAssignmentMetadata')) {
    group.hasAssignmentEpoch = value !== null
    return value === null && targets.size > 0 ? 'the group still has target assignments' : null
  }
  if (!('memberId' in key)) return null
  const { memberId } = key
  if (type.endsWith('TargetAssignmentMember')) {
    if (value === null) targets.delete(memberId)
    else targets.add(memberId)
  } else if (type.endsWith('CurrentMemberAssignment')) {
    if (value !== null) hasLeft.set(memberId, 'memberEpoch' in value && value.memberEpoch === leaveEpoch)
    else if (hasLeft.has(memberId)) hasLeft.set(memberId, true)
  } else if (value !== null) {
    if (!hasLeft.has(memberId)) hasLeft.set(memberId, false)
  } else if (hasLeft.has(memberId)) {
    if (hasLeft.get(memberId) === false || targets.has(memberId)) return "a tombstone of the member's assignments is missing"
    hasLeft.delete(memberId)
  }
  return null
}

function newGroup(type: GroupType): LoadedGroup {
  return { type, hasLeft: new Map(), targets: new Set(), hasAssignmentEpoch: true }
}
