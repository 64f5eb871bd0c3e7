import type { Ticket } from '../../../base/machine.ts'
import type { Millis } from '../../../base/units.ts'

/** An assignment protocol that the member supports, with its metadata for the leader (for consumers, a ConsumerProtocolSubscription). */
export interface MemberProtocol {
  readonly name: string
  readonly metadata: Buffer
}

/** A JoinGroup or SyncGroup request whose response is deferred. */
export interface PendingResponse {
  readonly ticket: Ticket
  readonly version: number
}

export interface ClassicMemberFields {
  readonly memberId: string
  /** Null for a dynamic member. */
  readonly groupInstanceId: string | null
  readonly clientId: string
  readonly clientHost: string
  readonly rebalanceTimeoutMs: Millis
  readonly sessionTimeoutMs: Millis
  /** In order of preference. */
  readonly protocols: readonly MemberProtocol[]
  /** Opaque bytes; empty until a leader sends an assignment. */
  readonly assignment: Buffer
}

export const noBytes = Buffer.alloc(0)

/** A member of a classic group (org.apache.kafka.coordinator.group.classic.ClassicGroupMember). Only its group modifies it. */
export class ClassicMember {
  readonly memberId: string
  readonly groupInstanceId: string | null
  readonly clientId: string
  readonly clientHost: string
  rebalanceTimeoutMs: Millis
  sessionTimeoutMs: Millis
  protocols: readonly MemberProtocol[]
  assignment: Buffer
  /** Only `ClassicMembers` may change this, because it counts pending joins. */
  awaitingJoin: PendingResponse | null = null
  awaitingSync: PendingResponse | null = null
  /** True until the first JoinGroup response. The client may not know its member id yet, so it cannot send heartbeats. */
  isNew = false
  /** False for a member that was loaded from the log, until it takes part in a rebalance. */
  hasJoinedHere = false

  constructor(fields: ClassicMemberFields) {
    this.memberId = fields.memberId
    this.groupInstanceId = fields.groupInstanceId
    this.clientId = fields.clientId
    this.clientHost = fields.clientHost
    this.rebalanceTimeoutMs = fields.rebalanceTimeoutMs
    this.sessionTimeoutMs = fields.sessionTimeoutMs
    this.protocols = fields.protocols
    this.assignment = fields.assignment
  }

  /** Returns a copy with another member id and no pending responses. */
  withId(memberId: string): ClassicMember {
    const { groupInstanceId, clientId, clientHost, rebalanceTimeoutMs, sessionTimeoutMs, protocols, assignment } = this
    return new ClassicMember({
      memberId,
      groupInstanceId,
      clientId,
      clientHost,
      rebalanceTimeoutMs,
      sessionTimeoutMs,
      protocols,
      assignment,
    })
  }

  get isStatic(): boolean {
    return this.groupInstanceId !== null
  }

  /** A member that waits for a response cannot send heartbeats. New members are excluded: they get a longer session instead. */
  get needsNoHeartbeat(): boolean {
    return !this.isNew && (this.awaitingJoin !== null || this.awaitingSync !== null)
  }

  /** The member's metadata for this protocol; empty if the member does not support it. */
  metadata(protocolName: string | null): Buffer {
    return this.protocols.find(({ name }) => name === protocolName)?.metadata ?? noBytes
  }

  /** Whether the member has the same protocols, in the same order and with the same metadata. */
  matches(protocols: readonly MemberProtocol[]): boolean {
    const own = this.protocols
    return own.length === protocols.length && own.every((one, at) => isSame(one, protocols[at]))
  }
}

function isSame(one: MemberProtocol, other: MemberProtocol | undefined): boolean {
  return other !== undefined && one.name === other.name && one.metadata.equals(other.metadata)
}
