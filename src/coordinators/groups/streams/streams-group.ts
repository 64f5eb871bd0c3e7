import { ErrorCode } from '../../../protocol/errors.ts'
import type { AnyGroup, ExpiryBasis, OffsetsCaller, OffsetsTarget } from '../group.ts'
import type { GroupRecord, GroupValue } from '../records/group-record.ts'
import { groupTombstones } from './records.ts'
import { isAway, isReconciledTo, type StreamsMember } from './streams-member.ts'
import { noOffsets, type ReportedOffsets } from './task-offsets.ts'
import { noTasks, type Task, taskKey, taskRoles, type Tasks } from './tasks.ts'
import type { ConfiguredTopology } from './topology/configure.ts'

export type StreamsGroupStateName = 'Empty' | 'NotReady' | 'Assigning' | 'Reconciling' | 'Stable'
export type StoredTopology = GroupValue<'streamsGroupTopology'>
export type GroupMetadata = GroupValue<'streamsGroupMetadata'>
type AssignmentMetadata = GroupValue<'streamsGroupTargetAssignmentMetadata'>

/** A topology matched against the cluster's topics at one time. */
export interface Configuration extends ConfiguredTopology {
  readonly topology: StoredTopology
  readonly requiredTopics: ReadonlySet<string>
  /** The hash of the required topics that exist. If it differs from the stored one, the group needs a new epoch. */
  readonly metadataHash: number
}

/** The first OffsetCommit version with member epochs. */
const commitVersionMin = 9

/** The epochs of a group without records are 1, as in Kafka 4.4. */
export const initialAssignment: AssignmentMetadata = { assignmentEpoch: 1, assignmentTimestamp: 0 }
const initialMetadata: GroupMetadata = {
  epoch: 1,
  metadataHash: 0,
  validatedTopologyEpoch: -1,
  lastAssignmentConfigs: [],
  storedDescriptionTopologyEpoch: -1,
  failedDescriptionTopologyEpoch: -1,
}

/** In-memory state, which a new coordinator does not inherit. */
export interface TransientState {
  /** Null until it is needed, and after one of the topology's topics has changed. */
  configuration: Configuration | null
  /** The first member that asked the whole application to shut down. Cleared when every member has left, even temporarily. */
  shutdownRequestedBy: string | null
  /** Increases when the endpoints or their partitions change. */
  endpointInformationEpoch: number
  readonly offsetsByMember: Map<string, ReportedOffsets>
}

/**
 * A Kafka Streams application's group (KIP-1071). Only `replay.ts` changes its persisted state. The state name is derived:
 *
 *    Empty         no members
 *    NotReady      the topology's topics are missing or wrongly partitioned; every target is empty
 *    Assigning     group epoch > assignment epoch: a new target assignment is needed
 *    Reconciling   a member has not reached its target
 *    Stable        all members have reached their targets
 *
 * Invariants, counting assigned tasks and those pending revocation:
 *
 *  1. An active task belongs to at most one member. It is free only after that member confirmed the revocation or was removed.
 *  2. A member gets a task only while no other member of its process has that task in any role, because they share one state directory.
 *  3. Group epoch ≥ assignment epoch ≥ member epoch. None decreases while the group exists, except as in 5.
 *  4. The topology is that of the first member, until the group is deleted.
 *  5. An instance id belongs to one member. After a temporary leave, it keeps its tasks at epoch -2 until it is replaced or its session ends.
 */
export class StreamsGroup implements AnyGroup {
  readonly groupId: string
  readonly type = 'streams'
  readonly protocolType = 'streams'
  readonly transient: TransientState = {
    configuration: null,
    shutdownRequestedBy: null,
    endpointInformationEpoch: 0,
    offsetsByMember: new Map(),
  }
  private readonly memberById = new Map<string, StreamsMember>()
  private readonly memberIdByInstance = new Map<string, string>()
  private readonly targetById = new Map<string, Tasks>()
  /** Member ids by task key. While a compacted log is replayed, an active task can have two. */
  private readonly holders = new Map<string, Set<string>>()
  private readonly subtopologyBySource = new Map<string, string>()
  private storedTopology: StoredTopology | null = null
  private storedMetadata = initialMetadata
  private assignment = initialAssignment

  constructor(groupId: string) {
    this.groupId = groupId
  }

  get metadata(): GroupMetadata {
    return this.storedMetadata
  }

  get groupEpoch(): number {
    return this.storedMetadata.epoch
  }

  get assignmentEpoch(): number {
    return this.assignment.assignmentEpoch
  }

  /** When the target was computed or, for an empty group, when its last member left. 0 if unknown. */
  get assignmentTimestamp(): number {
    return this.assignment.assignmentTimestamp
  }

  get topology(): StoredTopology | null {
    return this.storedTopology
  }

  get inputTopics(): Iterable<string> {
    return this.subtopologyBySource.keys()
  }

  get members(): ReadonlyMap<string, StreamsMember> {
    return this.memberById
  }

  staticMemberId(instanceId: string): string | undefined {
    return this.memberIdByInstance.get(instanceId)
  }

  get hasRunningMembers(): boolean {
    for (const member of this.memberById.values()) if (!isAway(member)) return true
    return false
  }

  reportedOffsets(memberId: string): ReportedOffsets {
    return this.transient.offsetsByMember.get(memberId) ?? noOffsets
  }

  get targets(): ReadonlyMap<string, Tasks> {
    return this.targetById
  }

  target(memberId: string): Tasks {
    return this.targetById.get(memberId) ?? noTasks
  }

  /** The subtopology that has the topic as a source or repartition source. */
  subtopologyReading(topic: string): string | undefined {
    return this.subtopologyBySource.get(topic)
  }

  /** Whether giving the task to the member would break invariant 1 or 2. */
  isHeld(task: Task, memberId: string, processId: string): boolean {
    if (task.role === 'active' && this.holders.has(taskKey('active', task.subtopologyId, task.partition))) return true
    return this.isHeldInProcess(task, memberId, processId)
  }

  /** Whether giving the task to the member would break invariant 2. */
  isHeldInProcess({ subtopologyId, partition }: Task, memberId: string, processId: string): boolean {
    return taskRoles.some((heldAs) => {
      const memberIds = this.holders.get(taskKey(heldAs, subtopologyId, partition)) ?? []
      return [...memberIds].some((id) => id !== memberId && this.memberById.get(id)?.metadata.processId === processId)
    })
  }

  get stateName(): StreamsGroupStateName {
    if (this.isEmpty) return 'Empty'
    if (this.storedTopology?.epoch !== this.storedMetadata.validatedTopologyEpoch) return 'NotReady'
    if (this.groupEpoch > this.assignmentEpoch) return 'Assigning'
    for (const { current } of this.memberById.values()) if (!isReconciledTo(current, this.assignmentEpoch)) return 'Reconciling'
    return 'Stable'
  }

  get isEmpty(): boolean {
    return this.memberById.size === 0
  }

  /**
   * Validates an offset commit (StreamsGroup.validateOffsetCommit). A member may commit any partition with its current epoch. With an older
   * epoch, it may commit only the inputs of active tasks that it has had since that epoch, so a rebalance does not abort the transactions of
   * the tasks that stay. A transactional commit is also accepted from a producer that names no member.
   */
  commitError(caller: OffsetsCaller, target: OffsetsTarget | null): ErrorCode {
    const { generationIdOrMemberEpoch: epoch, isTransactional = false } = caller
    if (epoch < 0 && this.isEmpty) return ErrorCode.NONE
    if (isTransactional && epoch === -1 && caller.memberId === '' && caller.groupInstanceId === null) return ErrorCode.NONE
    const current = this.members.get(caller.memberId)?.current
    if (current === undefined) return ErrorCode.UNKNOWN_MEMBER_ID
    if (!isTransactional && caller.version < commitVersionMin) return ErrorCode.UNSUPPORTED_VERSION
    if (epoch > current.memberEpoch) return ErrorCode.STALE_MEMBER_EPOCH
    if (epoch === current.memberEpoch || target === null) return ErrorCode.NONE
    const subtopologyId = this.subtopologyReading(target.topic)
    if (subtopologyId === undefined) return ErrorCode.STALE_MEMBER_EPOCH
    const key = taskKey('active', subtopologyId, target.partition)
    const task = current.assigned.get(key) ?? current.pendingRevocation.get(key)
    return task !== undefined && epoch >= task.epoch ? ErrorCode.NONE : ErrorCode.STALE_MEMBER_EPOCH
  }

  /** StreamsGroup.validateOffsetFetch. `memberId` is null in request versions that lack the field. */
  fetchError(memberId: string | null, memberEpoch: number): ErrorCode {
    if (memberId === null && memberEpoch < 0) return ErrorCode.NONE
    const member = memberId === null ? undefined : this.members.get(memberId)
    if (member === undefined) return ErrorCode.UNKNOWN_MEMBER_ID
    return memberEpoch === member.current.memberEpoch ? ErrorCode.NONE : ErrorCode.STALE_MEMBER_EPOCH
  }

  offsetDeleteError(): ErrorCode {
    return ErrorCode.NONE
  }

  isSubscribedTo(topic: string): boolean {
    return !this.isEmpty && this.subtopologyBySource.has(topic)
  }

  deleteError(): ErrorCode {
    return this.isEmpty ? ErrorCode.NONE : ErrorCode.NON_EMPTY_GROUP
  }

  tombstones(): readonly GroupRecord[] {
    return groupTombstones(this.groupId, new Set([...this.memberById.keys(), ...this.targetById.keys()]))
  }

  get expiryBasis(): ExpiryBasis {
    return this.isEmpty ? { kind: 'emptySince', at: this.assignmentTimestamp } : { kind: 'commit' }
  }

  /** This method and those below mutate the group. Only replay may call them. */
  putMember(member: StreamsMember): void {
    const { memberId } = member
    this.unindex(memberId)
    this.memberById.set(memberId, member)
    for (const key of heldKeys(member)) this.holders.set(key, (this.holders.get(key) ?? new Set<string>()).add(memberId))
    if (member.metadata.instanceId !== null) this.memberIdByInstance.set(member.metadata.instanceId, memberId)
    this.maybeEndShutdown()
  }

  removeMember(memberId: string): void {
    this.unindex(memberId)
    this.memberById.delete(memberId)
    this.transient.offsetsByMember.delete(memberId)
    this.maybeEndShutdown()
  }

  putTarget(memberId: string, target: Tasks | null): void {
    if (target === null) this.targetById.delete(memberId)
    else this.targetById.set(memberId, target)
  }

  setMetadata(metadata: GroupMetadata): void {
    this.storedMetadata = metadata
  }

  setAssignment(assignment: AssignmentMetadata): void {
    this.assignment = assignment
  }

  setTopology(topology: StoredTopology | null): void {
    this.storedTopology = topology
    this.subtopologyBySource.clear()
    for (const { subtopologyId, sourceTopics, repartitionSourceTopics } of topology?.subtopologies ?? []) {
      for (const name of sourceTopics) this.subtopologyBySource.set(name, subtopologyId)
      for (const { name } of repartitionSourceTopics) this.subtopologyBySource.set(name, subtopologyId)
    }
  }

  /** Kafka waits for an empty group, so static members that restart within their sessions are shut down again each time. */
  private maybeEndShutdown(): void {
    if (this.transient.shutdownRequestedBy !== null && !this.hasRunningMembers) this.transient.shutdownRequestedBy = null
  }

  private unindex(memberId: string): void {
    const member = this.memberById.get(memberId)
    if (member === undefined) return
    const { instanceId } = member.metadata
    if (instanceId !== null && this.memberIdByInstance.get(instanceId) === memberId) this.memberIdByInstance.delete(instanceId)
    for (const key of heldKeys(member)) {
      const memberIds = this.holders.get(key)
      memberIds?.delete(memberId)
      if (memberIds?.size === 0) this.holders.delete(key)
    }
  }
}

function heldKeys({ current }: StreamsMember): string[] {
  return [...current.assigned.keys(), ...current.pendingRevocation.keys()]
}
