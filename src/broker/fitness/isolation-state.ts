import type { Millis, NodeId, Offset } from '../../base/units.ts'

/** A broker counts as unreachable after this long without a response or a connection. */
const unreachableAfterMs: Millis = 900
/** The same for a broker that accepts connections. It is probably busy, but a proxy also accepts connections that lead nowhere. */
export const unresponsiveAfterMs: Millis = 5_000
/** A broker that resumes from a pause gets this long to receive the metadata that fences it. */
const catchUpMs: Millis = 400
/** Without a session, isolation outlasts its cause by this long. That limits how often clients are disconnected. */
export const recoveryMs: Millis = 2_000

export interface PeerObservation {
  readonly id: NodeId
  /** In this broker's metadata. */
  readonly isFenced: boolean
  /**
   * `responded`: a probe response or replication traffic arrived since the previous observation. `connected`: it accepts connections.
   * `exited`: its process is known to have ended.
   */
  readonly contact: 'responded' | 'connected' | 'exited' | 'none'
  /** The offset of the peer's metadata, if that metadata shows this broker as fenced. */
  readonly fencedAtOffset: Offset | null
}

export interface Observation {
  /** The time since the previous observation, without any time that this process was stalled. */
  readonly elapsedMs: Millis
  readonly hasSession: boolean
  readonly metadataOffset: Offset
  /** All other registered brokers. */
  readonly peers: readonly PeerObservation[]
  /** The other voters, and the size of a majority of all voters. Null if they are unknown, as over ZooKeeper. */
  readonly quorum: { readonly otherVoters: readonly NodeId[]; readonly majority: number } | null
  /** Whether any ISR has members both among and outside these brokers. This broker's metadata may then name a replaced leader. */
  splitsIsr(brokers: readonly NodeId[]): boolean
}

export type IsolationCause =
  { readonly kind: 'fenced'; readonly reportedBy: NodeId } | { readonly kind: 'minority'; readonly unreachable: readonly NodeId[] }

/**
 * Decides whether a broker without a controller session is cut off from a working cluster, or the quorum is down. One instance covers one
 * outage of the heartbeats.
 *
 *   serving  --a peer's newer metadata shows this broker as fenced, and does not arrive here-->  isolated
 *   serving  --the unreachable brokers could be running the cluster without this one-->          isolated
 *   isolated --a session, or neither cause has held for `recoveryMs`-->                          serving
 *
 * Invariants:
 *  1. A broker with a session is not isolated.
 *  2. A broker that reaches most unfenced brokers is isolated only if one of them reports it as fenced.
 */
export class IsolationState {
  /** Null while the broker serves clients. */
  cause: IsolationCause | null = null
  private now: Millis = 0
  private causeSeenAt: Millis = 0
  private readonly contacts = new Map<NodeId, { respondedAt: Millis; connectedAt: Millis }>()
  private fencing: { readonly reportedBy: NodeId; readonly offset: Offset; readonly at: Millis } | null = null

  observe(observation: Observation): void {
    this.now += observation.elapsedMs
    if (this.fencing !== null && observation.metadataOffset >= this.fencing.offset) this.fencing = null
    for (const peer of observation.peers) this.record(peer, observation.metadataOffset)
    const cause = observation.hasSession ? null : (this.fencedCause() ?? this.minorityCause(observation))
    if (cause !== null) this.causeSeenAt = this.now
    if (cause !== null || observation.hasSession || this.now - this.causeSeenAt >= recoveryMs) this.cause = cause
  }

  private record({ id, contact, fencedAtOffset }: PeerObservation, metadataOffset: Offset): void {
    const { now } = this
    const known = this.contacts.get(id)
    if (known === undefined || contact === 'responded' || contact === 'exited')
      this.contacts.set(id, { respondedAt: now, connectedAt: now })
    else if (contact === 'connected') known.connectedAt = now
    if (fencedAtOffset !== null && fencedAtOffset > metadataOffset) this.fencing ??= { reportedBy: id, offset: fencedAtOffset, at: now }
  }

  private fencedCause(): IsolationCause | null {
    const { fencing } = this
    return fencing !== null && this.now - fencing.at >= catchUpMs ? { kind: 'fenced', reportedBy: fencing.reportedBy } : null
  }

  private minorityCause(observation: Observation): IsolationCause | null {
    const { peers, quorum } = observation
    const candidates = peers.filter((it) => !it.isFenced && it.contact !== 'exited').map((it) => it.id)
    const unreachable = candidates.filter((id) => this.isUnreachable(id))
    const ownSide = 1 + candidates.length - unreachable.length
    if (unreachable.length < ownSide) return null
    // A dedicated controller is not probed, so it may be on the other side.
    const mayBeOnOtherSide = (id: NodeId): boolean => !this.contacts.has(id) || this.isUnreachable(id)
    if (quorum !== null && quorum.otherVoters.filter(mayBeOnOtherSide).length < quorum.majority) return null
    return observation.splitsIsr(unreachable) ? { kind: 'minority', unreachable } : null
  }

  private isUnreachable(id: NodeId): boolean {
    const { respondedAt = this.now, connectedAt = this.now } = this.contacts.get(id) ?? {}
    return this.now - connectedAt >= unreachableAfterMs || this.now - respondedAt >= unresponsiveAfterMs
  }
}
