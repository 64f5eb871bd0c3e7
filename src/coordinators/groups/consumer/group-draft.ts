import { assert } from '../../../base/assert.ts'
import type { Uuid } from '../../../base/units.ts'
import type { MemberAssignment } from '../assignors/assignment.ts'
import type { ResultBuilder } from '../result-builder.ts'
import type { GroupsState } from '../state.ts'
import { type ConsumerGroup, noTarget } from './consumer-group.ts'
import { type ConsumerMember, usesClassicProtocol } from './consumer-member.ts'
import { count, type Counts } from './counts.ts'
import { PartitionOwners } from './partition-owners.ts'
import {
  currentAssignmentRecord,
  currentAssignmentTombstone,
  groupEpochRecord,
  memberMetadataRecord,
  memberMetadataTombstone,
  regexRecord,
  regexTombstone,
  type ResolvedRegex,
  targetMemberRecord,
  targetMemberTombstone,
  targetMetadataRecord,
} from './records.ts'

/**
 * A consumer group with the current operation's changes overlaid on its replayed state. Each change writes its record immediately, so the
 * log has the changes in call order (see `heartbeat.ts`). The group itself is not modified.
 *
 *  1. After the records are replayed, the group equals the draft.
 *  2. A draft's cost depends on its changes, not on the group's size: a heartbeat that changes nothing copies nothing.
 *  3. An operation uses one draft per group, because two drafts would not see each other's changes.
 */
export class GroupDraft {
  readonly state: GroupsState
  readonly result: ResultBuilder
  /** The replayed state. For a group that does not exist yet, an empty group that is not in `state.groups`. */
  readonly group: ConsumerGroup
  /** Null marks a removed entry. */
  private readonly changedMembers = new Map<string, ConsumerMember | null>()
  private readonly changedInstances = new Map<string, string | null>()
  private readonly changedTargets = new Map<string, MemberAssignment | null>()
  private readonly changedRegexes = new Map<string, ResolvedRegex | null>()
  /** Ownership for the changed members only. `group.owners` covers the other members. */
  private readonly changedOwners = new PartitionOwners()
  private epoch: number
  private hash: number
  private targetEpoch: number
  private targetTimestamp: number
  private size: number
  private classicSize: number

  constructor(state: GroupsState, result: ResultBuilder, group: ConsumerGroup) {
    this.state = state
    this.result = result
    this.group = group
    this.epoch = group.groupEpoch
    this.hash = group.metadataHash
    this.targetEpoch = group.assignmentEpoch
    // An empty group's timestamp is not that of an assignment, so its next member need not wait for the assignment interval
    this.targetTimestamp = group.isEmpty ? 0 : group.assignmentTimestamp
    this.size = group.members.size
    this.classicSize = group.classicMemberCount
  }

  /** Whether the group has no records yet. A new group may take its epochs from the generation of a classic group. */
  private get isNew(): boolean {
    return this.state.groups.get(this.groupId) !== this.group
  }

  get groupId(): string {
    return this.group.groupId
  }

  get groupEpoch(): number {
    return this.epoch
  }

  get metadataHash(): number {
    return this.hash
  }

  get assignmentEpoch(): number {
    return this.targetEpoch
  }

  get assignmentTimestamp(): number {
    return this.targetTimestamp
  }

  get memberCount(): number {
    return this.size
  }

  get classicMemberCount(): number {
    return this.classicSize
  }

  member(memberId: string): ConsumerMember | undefined {
    const changed = this.changedMembers.get(memberId)
    return changed === undefined ? this.group.members.get(memberId) : (changed ?? undefined)
  }

  staticMember(instanceId: string): ConsumerMember | undefined {
    const changed = this.changedInstances.get(instanceId)
    const memberId = changed === undefined ? this.group.staticMemberId(instanceId) : changed
    return memberId === null || memberId === undefined ? undefined : this.member(memberId)
  }

  /** Iterates over all members, at a cost proportional to the group's size. */
  *members(): Generator<ConsumerMember> {
    for (const [memberId, member] of this.group.members) if (!this.changedMembers.has(memberId)) yield member
    for (const member of this.changedMembers.values()) if (member !== null) yield member
  }

  target(memberId: string): MemberAssignment {
    const changed = this.changedTargets.get(memberId)
    return changed === undefined ? this.group.target(memberId) : (changed ?? noTarget)
  }

  hasTarget(memberId: string): boolean {
    const changed = this.changedTargets.get(memberId)
    return changed === undefined ? this.group.targets.has(memberId) : changed !== null
  }

  /** The member that has the partition assigned or pending revocation; null if the partition is free. */
  owner(topicId: Uuid, partition: number): string | null {
    const changed = this.changedOwners.owner(topicId, partition)
    if (changed !== null) return changed
    const owner = this.group.owners.owner(topicId, partition)
    return owner === null || this.changedMembers.has(owner) ? null : owner
  }

  regex(expression: string): ResolvedRegex | undefined {
    const changed = this.changedRegexes.get(expression)
    return changed === undefined ? this.group.regexes.get(expression) : (changed ?? undefined)
  }

  *regexes(): Generator<[string, ResolvedRegex]> {
    for (const entry of this.group.regexes) if (!this.changedRegexes.has(entry[0])) yield entry
    for (const [expression, resolved] of this.changedRegexes) if (resolved !== null) yield [expression, resolved]
  }

  /** Subscriber counts by topic name, excluding regex subscriptions. */
  subscribersByName(): ReadonlyMap<string, number> {
    return this.counted(this.group.subscribersByName, (member) => member.subscribedTopicNames)
  }

  subscribersByRegex(): ReadonlyMap<string, number> {
    return this.counted(this.group.subscribersByRegex, ({ subscribedTopicRegex: regex }) => (regex === null || regex === '' ? [] : [regex]))
  }

  membersByAssignor(): ReadonlyMap<string, number> {
    return this.counted(this.group.membersByAssignor, ({ serverAssignor }) => (serverAssignor === null ? [] : [serverAssignor]))
  }

  classicMembersByProtocol(): ReadonlyMap<string, number> {
    return this.counted(
      this.group.classicMembersByProtocol,
      ({ classicMemberMetadata }) => classicMemberMetadata?.supportedProtocols.map(({ name }) => name) ?? [],
    )
  }

  private counted(
    counts: ReadonlyMap<string, number>,
    namesOf: (member: ConsumerMember) => readonly string[],
  ): ReadonlyMap<string, number> {
    if (this.changedMembers.size === 0) return counts
    const after: Counts = new Map(counts)
    for (const [memberId, member] of this.changedMembers) {
      const before = this.group.members.get(memberId)
      for (const name of before === undefined ? [] : namesOf(before)) count(after, name, -1)
      for (const name of member === null ? [] : namesOf(member)) count(after, name, 1)
    }
    return after
  }

  /** Writes the metadata of a new or changed member. `putCurrentAssignment` writes its assignment. */
  putMember(member: ConsumerMember): void {
    this.change(member)
    this.result.write(memberMetadataRecord(this.groupId, member))
  }

  putCurrentAssignment(member: ConsumerMember): void {
    this.change(member)
    this.result.write(currentAssignmentRecord(this.groupId, member))
  }

  /** Removes the member with its current and target assignments. */
  removeMember(memberId: string): void {
    this.remove(memberId)
    this.changedTargets.set(memberId, null)
    const { groupId } = this
    this.result.write(
      currentAssignmentTombstone(groupId, memberId),
      targetMemberTombstone(groupId, memberId),
      memberMetadataTombstone(groupId, memberId),
    )
  }

  setEpoch(epoch: number, hash: number): void {
    assert(this.isNew || epoch >= this.epoch, `${this.groupId}: the group epoch would decrease from ${this.epoch} to ${epoch}`)
    this.epoch = epoch
    this.hash = hash
    this.result.write(groupEpochRecord(this.groupId, epoch, hash))
  }

  putTarget(memberId: string, target: MemberAssignment): void {
    this.changedTargets.set(memberId, target)
    this.result.write(targetMemberRecord(this.groupId, memberId, target))
  }

  setAssignmentEpoch(epoch: number, timestamp: number): void {
    assert(
      this.isNew || epoch >= this.targetEpoch,
      `${this.groupId}: the assignment epoch would decrease from ${this.targetEpoch} to ${epoch}`,
    )
    this.targetEpoch = epoch
    this.targetTimestamp = timestamp
    this.result.write(targetMetadataRecord(this.groupId, epoch, timestamp))
  }

  putRegex(expression: string, resolved: ResolvedRegex): void {
    this.changedRegexes.set(expression, resolved)
    this.result.write(regexRecord(this.groupId, expression, resolved))
  }

  removeRegex(expression: string): void {
    if (this.regex(expression) === undefined) return
    this.changedRegexes.set(expression, null)
    this.result.write(regexTombstone(this.groupId, expression))
  }

  private change(member: ConsumerMember): void {
    const before = this.member(member.memberId)
    if (before === undefined) this.size += 1
    this.classicSize += Number(usesClassicProtocol(member)) - Number(before !== undefined && usesClassicProtocol(before))
    // From now on `owner` looks up this member's partitions in `changedOwners`, even if the group also has the member
    this.changedOwners.replace(this.changedMembers.get(member.memberId) ?? undefined, member)
    this.changedMembers.set(member.memberId, member)
    const { memberId, instanceId } = member
    if (before !== undefined && before.instanceId !== instanceId) this.releaseInstance(before.instanceId, memberId)
    if (instanceId !== null) this.changedInstances.set(instanceId, memberId)
  }

  private remove(memberId: string): void {
    const before = this.member(memberId)
    if (before === undefined) return
    this.size -= 1
    this.classicSize -= Number(usesClassicProtocol(before))
    this.changedOwners.replace(this.changedMembers.get(memberId) ?? undefined, undefined)
    this.changedMembers.set(memberId, null)
    this.releaseInstance(before.instanceId, memberId)
  }

  private releaseInstance(instanceId: string | null, memberId: string): void {
    if (instanceId === null) return
    const changed = this.changedInstances.get(instanceId)
    const holder = changed === undefined ? this.group.staticMemberId(instanceId) : changed
    if (holder === memberId) this.changedInstances.set(instanceId, null)
  }
}
