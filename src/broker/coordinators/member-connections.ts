import type { Clock, Timer } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import type { ConnectionContext } from '../../network/server/handlers.ts'

type Connection = Pick<ConnectionContext, 'clientHost' | 'onClose' | 'wasLost'>

export interface Sender {
  readonly connection: Connection
  readonly clientId: string
}

export interface MemberConnectionsDeps {
  readonly clock: Pick<Clock, 'mono' | 'after'>
  readonly timeoutMs: Millis
  /** The leader epoch of the group's partition of `__consumer_offsets`. */
  coordinatorEpoch(groupId: string): number | undefined
  remove(groupId: string, memberId: string): void
}

interface Member {
  readonly groupId: string
  readonly memberId: string
  readonly clientKey: string
  readonly connections: Set<Connection>
  coordinatorEpoch: number | undefined
}

interface Disconnection {
  readonly since: Millis
  timer: Timer
  hasSuccessor: boolean
}

/** A client that reconnects names its member only in its next heartbeat. This is twice the longest default heartbeat interval. */
export const reconnectGraceMs: Millis = 10_000
/** A connection gets a new member id whenever its client leaves and joins again, so the oldest ids are forgotten. */
export const membersPerConnectionMax = 64
/** The default of `group.share.max.session.timeout.ms`, after which the group has removed the member. */
const rememberedMs: Millis = 60_000
const checkIntervalMs: Millis = 100
/** A timer that is later than this shows that the broker stalled, and may have unread heartbeats. */
const stallMsMin: Millis = 500

/**
 * Removes group members that have lost all their connections to this coordinator (decision 0096). A member that is not tracked here has
 * only its session timeout.
 *
 *  1. A close by the broker, or a change of coordinator, says nothing about the client, and ends the tracking.
 *  2. Another connection with the member's address and client id may belong to the member, which then gets `reconnectGraceMs` more. If
 *     such a client joins the group as a new member, it is the successor, and the grace period ends.
 */
export class MemberConnections {
  private readonly deps: MemberConnectionsDeps
  private readonly members = new Map<string, Member>()
  private readonly disconnections = new Map<Member, Disconnection>()
  private readonly byConnection = new Map<Connection, Set<Member>>()
  private readonly connectionCounts = new Map<string, number>()

  constructor(deps: MemberConnectionsDeps) {
    this.deps = deps
  }

  /** Only notes the disconnections, for `disconnectedOf`. */
  static withoutRemoval(clock: MemberConnectionsDeps['clock']): MemberConnections {
    return new MemberConnections({ clock, timeoutMs: rememberedMs, coordinatorEpoch: () => undefined, remove: () => {} })
  }

  /** Takes any request. A connection counts for the client id of its first one. */
  onRequest(sender: Sender): void {
    const { connection } = sender
    if (this.byConnection.has(connection)) return
    const clientKey = clientKeyOf(sender)
    this.byConnection.set(connection, new Set())
    this.countConnection(clientKey, 1)
    connection.onClose(() => {
      for (const member of this.byConnection.get(connection) ?? []) this.onClosed(member, connection)
      this.byConnection.delete(connection)
      this.countConnection(clientKey, -1)
    })
  }

  /** Takes a request before it is handled, because a JoinGroup can wait longer than the timeout. */
  onMemberRequest(sender: Sender, groupId: string, memberId: string): void {
    const member = this.members.get(memberKeyOf(groupId, memberId))
    if (member !== undefined) this.attach(member, sender)
  }

  onNewMember(sender: Sender, groupId: string): void {
    const clientKey = clientKeyOf(sender)
    for (const [member, disconnection] of this.disconnections)
      if (member.groupId === groupId && member.clientKey === clientKey) disconnection.hasSuccessor = true
  }

  /** Starts tracking a member. Ids that the coordinator has not accepted take no memory. */
  onAccepted(sender: Sender, groupId: string, memberId: string): void {
    const key = memberKeyOf(groupId, memberId)
    if (this.members.has(key)) return
    const member: Member = { groupId, memberId, clientKey: clientKeyOf(sender), connections: new Set(), coordinatorEpoch: undefined }
    this.members.set(key, member)
    this.attach(member, sender)
  }

  /** The members that have lost all their connections, and are not removed yet. */
  disconnectedOf(groupId: string): string[] {
    return [...this.disconnections.keys()].filter((it) => it.groupId === groupId).map((it) => it.memberId)
  }

  stop(): void {
    for (const member of this.members.values()) this.forget(member)
  }

  private countConnection(clientKey: string, change: number): void {
    const count = (this.connectionCounts.get(clientKey) ?? 0) + change
    if (count === 0) this.connectionCounts.delete(clientKey)
    else this.connectionCounts.set(clientKey, count)
  }

  private attach(member: Member, sender: Sender): void {
    this.onRequest(sender)
    this.cancelRemoval(member)
    member.coordinatorEpoch = this.deps.coordinatorEpoch(member.groupId)
    const members = this.byConnection.get(sender.connection)
    if (members === undefined) return this.onClosed(member, sender.connection)
    member.connections.add(sender.connection)
    const [oldest = member] = members.add(member)
    if (members.size > membersPerConnectionMax) this.forget(oldest)
  }

  private onClosed(member: Member, connection: Connection): void {
    member.connections.delete(connection)
    if (!connection.wasLost) return this.forget(member)
    if (member.connections.size > 0) return
    const { clock, timeoutMs } = this.deps
    this.disconnections.set(member, { since: clock.mono(), hasSuccessor: false, timer: this.checkAfter(timeoutMs, member) })
  }

  private checkAfter(delayMs: Millis, member: Member): Timer {
    const dueAt = this.deps.clock.mono() + delayMs
    return this.deps.clock.after(delayMs, () => this.check(member, dueAt))
  }

  private check(member: Member, dueAt: Millis): void {
    const { clock, timeoutMs } = this.deps
    const disconnection = this.disconnections.get(member)
    if (disconnection === undefined) return
    const now = clock.mono()
    const mayBeAlive = this.connectionCounts.has(member.clientKey) && !disconnection.hasSuccessor
    if (now - dueAt > stallMsMin) {
      disconnection.timer = this.checkAfter(timeoutMs, member)
    } else if (mayBeAlive && now < disconnection.since + timeoutMs + reconnectGraceMs) {
      disconnection.timer = this.checkAfter(checkIntervalMs, member)
    } else {
      this.forget(member)
      if (member.coordinatorEpoch === this.deps.coordinatorEpoch(member.groupId)) this.deps.remove(member.groupId, member.memberId)
    }
  }

  private cancelRemoval(member: Member): void {
    this.disconnections.get(member)?.timer.cancel()
    this.disconnections.delete(member)
  }

  private forget(member: Member): void {
    this.cancelRemoval(member)
    for (const connection of member.connections) this.byConnection.get(connection)?.delete(member)
    this.members.delete(memberKeyOf(member.groupId, member.memberId))
  }
}

function clientKeyOf({ connection, clientId }: Sender): string {
  return `${connection.clientHost} ${clientId}`
}

function memberKeyOf(groupId: string, memberId: string): string {
  return `${groupId.length}:${groupId}${memberId}`
}
