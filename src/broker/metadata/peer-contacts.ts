import type { Clock } from '../../base/ports.ts'
import type { Millis, NodeId } from '../../base/units.ts'
import type { Contact } from '../../metadata/recent-changes.ts'
import type { ConnectionContext } from '../../network/server/handlers.ts'

/** The last message on one connection may be read this long after the end of another. */
const reorderMsMax: Millis = 100

interface Link {
  lastMessageAt: Millis
  /** The first failure since the last message. It is a broken connection, or another failure such as a timeout. */
  failure: { readonly at: Millis; readonly isBroken: boolean } | null
  /** The failed link that this one has replaced, and when. */
  readonly previous?: { readonly link: Link; readonly replacedAt: Millis }
}

/** When this broker last exchanged replication traffic with each other broker, and when that connection broke. */
export class PeerContacts {
  private readonly clock: Clock
  private readonly leaders = new Map<NodeId, Link>()
  private readonly followers = new Map<NodeId, Link & { readonly connectionId: number; unwatch(): void }>()
  private readonly closedAt = new Map<NodeId, Millis>()

  constructor(clock: Clock) {
    this.clock = clock
  }

  onLeaderResponse(leader: NodeId): void {
    const link = this.leaders.get(leader)
    if (link?.failure === null) link.lastMessageAt = this.clock.mono()
    else this.leaders.set(leader, this.linkAfter(link))
  }

  onLeaderFailure(leader: NodeId, isBroken: boolean): void {
    const link = this.leaders.get(leader)
    if (link !== undefined) link.failure ??= { at: this.clock.mono(), isBroken }
  }

  /** This broker follows no partition of that leader any more, so its silence means nothing. */
  forgetLeader(leader: NodeId): void {
    this.leaders.delete(leader)
  }

  onFollowerFetch(follower: NodeId, connection: Pick<ConnectionContext, 'id' | 'onClose' | 'wasClosedByPeer'>): void {
    const known = this.followers.get(follower)
    if (known?.connectionId === connection.id) {
      known.lastMessageAt = this.clock.mono()
      return
    }
    const link: Link & { connectionId: number } = { connectionId: connection.id, ...this.linkAfter(known) }
    known?.unwatch()
    const unwatch = connection.onClose(() => {
      link.failure = { at: this.clock.mono(), isBroken: true }
      if (connection.wasClosedByPeer) this.onClosedByPeer(follower)
    })
    this.followers.set(follower, Object.assign(link, { unwatch }))
  }

  /** The broker ended a replication connection with FIN. */
  onClosedByPeer(id: NodeId): void {
    this.closedAt.set(id, this.clock.mono())
  }

  /** -Infinity unless a FIN ended the replication traffic with that broker. */
  closedByPeerAt(id: NodeId): Millis {
    const at = this.closedAt.get(id) ?? -Infinity
    return this.lastMessageAt(id) <= at + reorderMsMax ? at : -Infinity
  }

  lastMessageAt(id: NodeId): Millis {
    return Math.max(this.leaders.get(id)?.lastMessageAt ?? -Infinity, this.followers.get(id)?.lastMessageAt ?? -Infinity)
  }

  /**
   * A follower closes its connection when it has nothing left to fetch, so that connection counts only if `isFollower`. A link that has
   * worked again for less than `newProcessMs` belongs to the broker's next process, which says nothing about the failure.
   */
  contactWith(id: NodeId, isFollower: boolean, newProcessMs: Millis = 0): Contact | null {
    const now = this.clock.mono()
    const links = [this.leaders.get(id), isFollower ? this.followers.get(id) : undefined]
      .filter((it) => it !== undefined)
      .map((it) => (it.previous !== undefined && now - it.previous.replacedAt < newProcessMs ? it.previous.link : it))
    if (links.length === 0) return null
    const lastMessageAt = Math.max(...links.map((it) => it.lastMessageAt))
    // A connection that broke before the last message on the other one does not mark the failure.
    const breaks = links.flatMap(({ failure }) => (failure?.isBroken === true && failure.at >= lastMessageAt ? [failure.at] : []))
    return breaks.length > 0
      ? { kind: 'connectionLost', agoMs: now - Math.min(...breaks) }
      : { kind: 'lastMessage', agoMs: now - lastMessageAt }
  }

  private linkAfter(old: Link | undefined): Link {
    const now = this.clock.mono()
    const previous = old && { link: { lastMessageAt: old.lastMessageAt, failure: old.failure }, replacedAt: now }
    return { lastMessageAt: now, failure: null, ...(previous && { previous }) }
  }
}
