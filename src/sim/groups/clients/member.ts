import type { Millis } from '../../../base/units.ts'
import type { LogChecker } from '../log-checker.ts'
import type { OffsetHistory, PendingOp } from '../offset-history.ts'
import type { GroupsOptions } from '../options.ts'
import type { Ownership } from '../ownership.ts'
import type { PartitionKey } from '../shadow.ts'
import type { SimulatedTopics } from '../topics.ts'
import type { Link, LinkDeps } from './link.ts'

/** The dependencies of simulated members. */
export interface MemberDeps extends LinkDeps {
  readonly options: GroupsOptions
  readonly topics: SimulatedTopics
  readonly ownership: Ownership
  readonly history: OffsetHistory
  readonly checker: LogChecker
  /** Set at the end of a run to stop all commits. */
  readonly isQuiet: boolean
  /** Returns a unique offset, so that every commit can be identified. */
  nextOffset(): number
  /** The topic metadata on which each classic group's leader based its last assignment, by group id. */
  readonly assignedFrom: Map<string, string>
  /** Called when a response gives a member a generation or an epoch. */
  onEpochReceived(groupId: string, epoch: number): void
  /** Called when a consumer-protocol member starts to consume the `added` partitions. */
  onTaken(member: Member, added: readonly PartitionKey[]): void
}

/** A simulated group member of either protocol. */
export interface Member {
  readonly name: string
  readonly groupId: string
  readonly instanceId: string | null
  readonly link: Link
  /** Whether the member is running and not leaving. */
  readonly isActive: boolean
  readonly memberId: string
  readonly protocol: 'classic' | 'consumer'
  readonly topics: readonly string[]
  /** The generation, or the member's epoch. */
  readonly epoch: number
  /** Keyed by topic name. */
  ownedByName(): ReadonlySet<PartitionKey>
  /** Starts the process, which joins the group. */
  start(): void
  /** A static member may leave temporarily. If `isTemporary` is omitted, the choice is random. */
  leave(isTemporary?: boolean): void
  /** Kills the process, which loses its state. */
  crash(): void
  /** A human-readable summary. */
  describe(): string
}

/** The member identity sent with a commit or fetch. */
export interface MemberIdentity {
  readonly memberId: string
  readonly epoch: number
  readonly instanceId: string | null
}

export const nonMember: MemberIdentity = { memberId: '', epoch: -1, instanceId: null }

export type PendingOps = Map<number, Map<PartitionKey, PendingOp>>

export const restartMinMs: Millis = 50
