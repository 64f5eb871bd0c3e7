import { assert } from '../../../base/assert.ts'
import type { Millis } from '../../../base/units.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { ClassicMember, MemberProtocol, PendingResponse } from './classic-member.ts'
import { ProtocolVotes } from './protocol-votes.ts'

/** The member settings that each JoinGroup request carries. */
export interface JoinSettings {
  readonly protocols: readonly MemberProtocol[]
  readonly rebalanceTimeoutMs: Millis
  readonly sessionTimeoutMs: Millis
}

/**
 * The members of one group, in join order.
 *
 *  1. An instance id maps to at most one member, and that member has the instance id (KIP-345).
 *  2. `awaitingJoinCount` is the number of members with `awaitingJoin`. `votes` counts the protocols of all members.
 *  3. An id is either a member's or pending, never both. `pendingSync` contains only member ids.
 */
export class ClassicMembers {
  private readonly byId = new Map<string, ClassicMember>()
  private readonly idByInstance = new Map<string, string>()
  private readonly votes = new ProtocolVotes()
  private awaiting = 0
  /** Ids that were returned with MEMBER_ID_REQUIRED and have not joined yet. */
  readonly pendingJoin = new Set<string>()
  /** Members of the current generation that have not sent their SyncGroup. */
  readonly pendingSync = new Set<string>()

  get size(): number {
    return this.byId.size
  }

  get awaitingJoinCount(): number {
    return this.awaiting
  }

  /** Whether all members and pending ids have joined. True for an empty group. */
  get allJoined(): boolean {
    return this.awaiting === this.byId.size && this.pendingJoin.size === 0
  }

  all(): IterableIterator<ClassicMember> {
    return this.byId.values()
  }

  get(memberId: string): ClassicMember | undefined {
    return this.byId.get(memberId)
  }

  has(memberId: string): boolean {
    return this.byId.has(memberId)
  }

  /** The current owner of this instance id. */
  byInstance(groupInstanceId: string): ClassicMember | undefined {
    const id = this.idByInstance.get(groupInstanceId)
    return id === undefined ? undefined : this.byId.get(id)
  }

  /** Returns NONE, UNKNOWN_MEMBER_ID, or FENCED_INSTANCE_ID if another member owns the instance id (ClassicGroup.validateMember). */
  validate(memberId: string, groupInstanceId: string | null): ErrorCode {
    if (groupInstanceId !== null) {
      const owner = this.idByInstance.get(groupInstanceId)
      if (owner === undefined) return ErrorCode.UNKNOWN_MEMBER_ID
      if (owner !== memberId) return ErrorCode.FENCED_INSTANCE_ID
    }
    return this.byId.has(memberId) ? ErrorCode.NONE : ErrorCode.UNKNOWN_MEMBER_ID
  }

  add(member: ClassicMember): void {
    assert(!this.byId.has(member.memberId), `member ${member.memberId} is already in the group`)
    const { groupInstanceId } = member
    if (groupInstanceId !== null) {
      assert(!this.idByInstance.has(groupInstanceId), `instance id ${groupInstanceId} already belongs to a member`)
      this.idByInstance.set(groupInstanceId, member.memberId)
    }
    this.byId.set(member.memberId, member)
    this.votes.add(member)
    if (member.awaitingJoin !== null) this.awaiting += 1
    this.pendingJoin.delete(member.memberId)
  }

  /** Removes a member or a pending id. The caller must complete the member's pending responses first. */
  remove(memberId: string): void {
    const member = this.byId.get(memberId)
    if (member !== undefined) {
      assert(member.awaitingJoin === null && member.awaitingSync === null, `member ${memberId} is removed with a pending response`)
      this.votes.remove(member)
      if (member.groupInstanceId !== null) this.idByInstance.delete(member.groupInstanceId)
      this.byId.delete(memberId)
    }
    this.pendingJoin.delete(memberId)
    this.pendingSync.delete(memberId)
  }

  /** Applies the settings of the member's latest JoinGroup. */
  update(member: ClassicMember, settings: JoinSettings): void {
    this.votes.remove(member)
    member.protocols = settings.protocols
    member.rebalanceTimeoutMs = settings.rebalanceTimeoutMs
    member.sessionTimeoutMs = settings.sessionTimeoutMs
    this.votes.add(member)
  }

  /** Returns the member's previous pending join, if any. The caller must respond to it. */
  awaitJoin(member: ClassicMember, waiting: PendingResponse): PendingResponse | null {
    const before = this.releaseJoin(member)
    member.awaitingJoin = waiting
    member.hasJoinedHere = true
    this.awaiting += 1
    return before
  }

  /** Removes and returns the member's pending join. The caller must respond to it. */
  releaseJoin(member: ClassicMember): PendingResponse | null {
    const waiting = member.awaitingJoin
    if (waiting === null) return null
    member.awaitingJoin = null
    this.awaiting -= 1
    assert(this.awaiting >= 0, 'the count of pending joins is negative')
    return waiting
  }

  /**
   * Gives a static member a new member id and keeps the rest of its state (ClassicGroup.replaceStaticMember). The caller must complete the
   * old id's pending responses first.
   */
  replaceStatic(old: ClassicMember, newMemberId: string): ClassicMember {
    const hadToSync = this.pendingSync.has(old.memberId)
    this.remove(old.memberId)
    const member = old.withId(newMemberId)
    this.add(member)
    if (hadToSync) this.pendingSync.add(newMemberId)
    return member
  }

  /** Replaces all members. A member that is dropped must not have a pending join. */
  replaceAll(members: readonly ClassicMember[]): void {
    const awaiting = members.reduce((count, { awaitingJoin }) => count + (awaitingJoin === null ? 0 : 1), 0)
    assert(awaiting === this.awaiting, 'a member is dropped with a pending join')
    this.byId.clear()
    this.idByInstance.clear()
    this.votes.clear()
    this.awaiting = 0
    for (const member of members) this.add(member)
  }

  /** Drops pending responses and pending ids, whose tickets are no longer valid. */
  clearPending(): void {
    for (const member of this.byId.values()) {
      member.awaitingJoin = null
      member.awaitingSync = null
      member.isNew = false
    }
    this.awaiting = 0
    this.pendingJoin.clear()
    this.pendingSync.clear()
  }

  /** Whether all members support at least one of these protocols. */
  supportsAny(protocols: readonly MemberProtocol[]): boolean {
    return this.votes.anyCommon(protocols, this.byId.size)
  }

  /** Selects the protocol for a generation of the current members. */
  selectProtocol(): string {
    return this.votes.select(this.byId.values(), this.byId.size)
  }

  /** The maximum over all members. */
  rebalanceTimeoutMs(): Millis {
    let longest = 0
    for (const { rebalanceTimeoutMs } of this.byId.values()) longest = Math.max(longest, rebalanceTimeoutMs)
    return longest
  }
}
