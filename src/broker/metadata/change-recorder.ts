import type { Clock } from '../../base/ports.ts'
import { type Epoch, type Millis, NO_NODE, type NodeId, type Offset, type Timestamp } from '../../base/units.ts'
import type { ClusterChanges } from '../../metadata/changes.ts'
import {
  type BrokerTransition,
  brokerTransitionType,
  changesBetween,
  type Contact,
  type RecentChanges,
  type ControllerTransition,
  type ChangeEntry,
  moveStarts,
  partitionTransitions,
} from '../../metadata/recent-changes.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import type { CommittedBatch, MetadataSnapshot, QuorumLeader } from '../../metadata/quorum/metadata-quorum.ts'
import { SwitchTracker } from '../../metadata/switch-steps.ts'
import type { Degradation } from '../../protocol/degradations.ts'
import { PeerContacts } from './peer-contacts.ts'
import { newMoversOf } from './mover-placement.ts'
import { type ChangeReport, type Gap, noChanges, reportOf, weightOf, withReport } from './change-report.ts'

/** The recorder keeps this many changes, of about 100 bytes each. */
const recentChangesMax = 100_000
/** Peers are asked about this many of the latest gaps. */
const gapsMax = 4
/** A batch that arrives later than this is being replayed, and the current state of the connections says nothing about it. */
const liveBatchAgeMsMax: Millis = 2_000
/** A partition change that comes later than this after a link broke has another cause. */
const linkReportMsMax: Millis = 5_000
/** A fencing or an election that arrives later than this after an isolation has another cause. */
const isolationReportMsMax: Millis = 30_000

type Position = Pick<CommittedBatch, 'lastOffset' | 'epoch' | 'appendTime' | 'leaderId'>

/**
 * Keeps the latest changes to availability as the broker applies the metadata log. A restarted broker replays the log from the controller's
 * latest snapshot, which rebuilds the list from there. It has no timer, and a batch without such changes leaves nothing behind.
 */
export class ChangeRecorder implements RecentChanges {
  readonly contacts: PeerContacts
  /** The gaps that a peer may still fill. */
  readonly gaps = new Set<Gap>()
  since: Timestamp | null = null
  /** From the latest heartbeat response. */
  sessionExtensionMs: Millis = 0
  /** The brokers that have become unreachable, and that no entry names yet. */
  private readonly unreachable = new Map<NodeId, Millis>()
  private readonly switches = new SwitchTracker()
  private readonly clock: Clock
  private readonly nodeId: NodeId
  private readonly changesMax: number
  /** A Set iterates in insertion order, and drops its oldest member in constant time. */
  private readonly kept = new Set<ChangeEntry>()
  /** Null unless this broker has had an isolation that no entry names yet. `endedAt` is Infinity while it lasts. */
  private isolation: { endedAt: Millis } | null = null
  /** The epoch of the latest controller whose extended timeout has an entry. */
  private extendedInEpoch: Epoch | null = null
  private weight = 0
  /** The recorder has seen the log after `startOffset`, up to and including `endOffset`. */
  private startOffset: Offset = -1
  private endOffset: Offset = -1
  private controller: { readonly epoch: Epoch; readonly id: NodeId | null } | null = null
  private observedLeader: QuorumLeader | null = null
  /** The epochs in which this process was the active controller, from that of the last batch on. */
  private ownEpochs: readonly Epoch[] = []
  private lastBatch: { readonly offset: Offset; readonly at: Timestamp; readonly appliedAt: Millis } | null = null
  private degradations: readonly Degradation[] = []

  constructor(clock: Clock, nodeId: NodeId, changesMax = recentChangesMax) {
    this.clock = clock
    this.nodeId = nodeId
    this.changesMax = changesMax
    this.contacts = new PeerContacts(clock)
  }

  entries(): readonly ChangeEntry[] {
    return [...this.kept]
  }

  /** Null until this broker has applied the end of the gap. */
  report(gap: Gap): ChangeReport | null {
    return this.endOffset < gap.untilOffset ? null : reportOf(this.entries(), this.startOffset, gap, this.nodeId)
  }

  onReport(gap: Gap, report: ChangeReport): void {
    // Earlier changes no longer connect to the list once the entries that followed them were dropped.
    const entries = withReport(this.entries(), gap, this.startOffset > gap.untilOffset ? { ...report, entries: [] } : report)
    this.kept.clear()
    this.weight = 0
    for (const entry of entries) this.keep(entry)
  }

  /** The log names its leaders only with KRaft, and a snapshot never does. */
  onLeaderChange(leader: QuorumLeader): void {
    if (leader.id !== NO_NODE) this.observedLeader = leader
    if (leader.id === this.nodeId) this.ownEpochs = [...this.ownEpochs.filter((it) => it >= (this.controller?.epoch ?? it)), leader.epoch]
  }

  onUnreachable(broker: NodeId): void {
    this.unreachable.set(broker, this.clock.mono())
  }

  /** An isolated broker receives no batches, so the isolation joins the fencing or the election that arrives afterwards. */
  onIsolated(): void {
    this.isolation = { endedAt: Infinity }
  }

  onIsolationEnded(): void {
    if (this.isolation !== null) this.isolation.endedAt = this.clock.mono()
  }

  /** Call it before the replicas react to the changes, which closes the connections to a fenced leader. */
  onBatch(batch: Position, changes: ClusterChanges, image: ClusterImage): void {
    this.record(batch, changes, image, false)
  }

  onSnapshot({ endOffset, epoch, lastContainedTimestamp }: MetadataSnapshot, before: ClusterImage, after: ClusterImage): void {
    if (lastContainedTimestamp <= 0) return
    const position = { lastOffset: endOffset - 1, epoch, appendTime: lastContainedTimestamp }
    this.addGap({ afterOffset: this.endOffset, untilOffset: position.lastOffset })
    if (this.since !== null) return this.record(position, changesBetween(before, after), after, true)
    // The first snapshot holds the results of earlier switches, not their steps.
    this.switches.stepsOf(after, null)
    this.startOffset = this.endOffset = position.lastOffset
    this.since = lastContainedTimestamp
    this.controllerChange(position)
  }

  /** An exclusion is not in the log. It takes the position of the latest entry, because this node's clock may differ from the controller's. */
  onExcluded(id: NodeId): void {
    const latest = this.entries().at(-1)
    if (latest === undefined) return
    const brokers = [{ id, type: 'excluded', contact: null }] as const
    this.keep({ ...noChanges, offset: latest.offset, at: latest.at, brokers })
  }

  /**
   * Records the changes to the controller's list, except stalls, which `onExcluded` records. Call it only while the metadata is current: the
   * time counts from the last batch, to stay on the controller's clock.
   */
  onDegradations(all: readonly Degradation[]): void {
    const before = this.degradations
    if (this.lastBatch === null || all.length + before.length === 0) return
    this.degradations = all.filter((it) => it.cause !== 'stalls')
    const { offset, at, appliedAt } = this.lastBatch
    for (const broker of new Set([...before, ...this.degradations].map((it) => it.broker))) {
      const old = before.find((it) => it.broker === broker)
      const degradation = this.degradations.find((it) => it.broker === broker) ?? null
      if (old?.cause === degradation?.cause && old?.subject === degradation?.subject && old?.outcome === degradation?.outcome) continue
      this.keep({ ...noChanges, offset, at: at + Math.floor(this.clock.mono() - appliedAt), fitness: { broker, degradation } })
    }
  }

  /** Timeouts grow around elections, so the entry joins the latest one. `timeoutMs` is 0 while the configured timeout applies. */
  onExtendedTimeout(timeoutMs: Millis): void {
    const epoch = this.controller?.epoch
    if (timeoutMs === 0 || epoch === undefined || epoch === this.extendedInEpoch || epoch !== this.observedLeader?.epoch) return
    this.extendedInEpoch = epoch
    const latest = this.entries().at(-1)
    if (latest !== undefined) this.keep({ ...noChanges, offset: latest.offset, at: latest.at, extendedTimeoutMs: timeoutMs })
  }

  private record(position: Position, changes: ClusterChanges, image: ClusterImage, isFromSnapshot: boolean): void {
    const { lastOffset: offset, appendTime: at } = position
    this.since ??= at
    this.endOffset = offset
    this.lastBatch = { offset, at, appliedAt: this.clock.mono() }
    const controller = this.controllerChange(position)
    const partitions = partitionTransitions(changes)
    const isLive = !isFromSnapshot && this.clock.wall() - at <= liveBatchAgeMsMax
    const brokers: BrokerTransition[] = []
    for (const { id, before, after } of changes.brokers.values()) {
      const type = brokerTransitionType(before, after)
      if (type === null) continue
      const hasFailed = !isFromSnapshot && (type === 'fenced' || type === 'replaced')
      brokers.push({ id, type, contact: hasFailed ? this.contactWith({ id, type }, position, partitions) : null })
    }
    if (brokers.some((it) => it.contact === null && (it.type === 'fenced' || it.type === 'replaced')))
      this.addGap({ afterOffset: offset, untilOffset: offset })
    const deletedTopics = Array.from(changes.topicsDeleted.values(), (it) => it.name)
    const switchSteps = this.switches.stepsOf(image, isFromSnapshot ? null : changes)
    if (controller === null && brokers.length + partitions.length + deletedTopics.length + switchSteps.length === 0) return
    const moves = moveStarts(changes, image)
    const newMovers = newMoversOf(image, partitions)
    const { sessionExtensionMs } = this
    const isolation = controller !== null || brokers.some((it) => it.id === this.nodeId) ? this.takeIsolation() : {}
    this.keep({
      offset,
      at,
      isFromSnapshot,
      controller,
      brokers,
      partitions,
      deletedTopics,
      ...(moves.length > 0 && { moves }),
      ...(newMovers.length > 0 && { newMovers }),
      ...(switchSteps.length > 0 && { switchSteps }),
      ...(isLive && sessionExtensionMs > 0 && brokers.some((it) => it.type === 'fenced') && { sessionExtensionMs }),
      ...isolation,
      ...this.takeBrokenLinks(partitions),
    })
  }

  private contactWith(
    { id, type }: Omit<BrokerTransition, 'contact'>,
    batch: Position,
    partitions: ChangeEntry['partitions'],
  ): Contact | null {
    const isFollower = partitions.some((it) => it.leaderBefore === this.nodeId && it.isrBefore.includes(id))
    const ageMs = this.clock.wall() - batch.appendTime
    // The new process can apply its registration and resume replication before this broker has the batch.
    if (ageMs <= liveBatchAgeMsMax) return this.contacts.contactWith(id, isFollower, type === 'replaced' ? liveBatchAgeMsMax : 0)
    if (!this.wasUncommitted(batch)) return null
    const contact = this.contacts.contactWith(id, isFollower, ageMs)
    return contact && { ...contact, agoMs: Math.max(0, contact.agoMs - ageMs), wasUncommitted: true }
  }

  /** This process wrote the batch, and receives it only under a later controller. */
  private wasUncommitted({ epoch }: Position): boolean {
    return this.ownEpochs.includes(epoch) && epoch < (this.observedLeader?.epoch ?? epoch)
  }

  /** Every report has all observed failures, so a new gap replaces those of earlier failures. */
  private addGap(gap: Gap): void {
    for (const it of this.gaps) if (it.afterOffset === it.untilOffset) this.gaps.delete(it)
    for (const it of this.gaps) if (this.gaps.size >= gapsMax) this.gaps.delete(it)
    this.gaps.add(gap)
  }

  private takeIsolation(): Pick<ChangeEntry, 'isolatedBroker'> {
    const isRecent = this.isolation !== null && this.clock.mono() - this.isolation.endedAt <= isolationReportMsMax
    this.isolation = null
    return isRecent ? { isolatedBroker: this.nodeId } : {}
  }

  private takeBrokenLinks(partitions: ChangeEntry['partitions']): Pick<ChangeEntry, 'brokenLinks'> {
    const to: NodeId[] = []
    for (const [broker, since] of this.unreachable) {
      if (!partitions.some((it) => it.leaderBefore === broker)) continue
      this.unreachable.delete(broker)
      if (this.clock.mono() - since <= linkReportMsMax) to.push(broker)
    }
    return to.length === 0 ? {} : { brokenLinks: { from: this.nodeId, to } }
  }

  /** Null for the first epoch in the list, which replaces no known controller. */
  private controllerChange({ epoch, leaderId }: Position): ControllerTransition | null {
    const previous = this.controller
    const observedId = this.observedLeader?.epoch === epoch ? this.observedLeader.id : null
    if (previous?.epoch === epoch && previous.id !== null) return null
    const id = leaderId ?? observedId
    this.controller = { epoch, id }
    return previous === null || previous.epoch === epoch ? null : { epoch, id, previousId: previous.id }
  }

  private keep(entry: ChangeEntry): void {
    this.kept.add(entry)
    this.weight += weightOf(entry)
    for (const oldest of this.kept) {
      if (this.weight <= this.changesMax || oldest === entry) return
      this.kept.delete(oldest)
      this.weight -= weightOf(oldest)
      this.since = Math.max(this.since ?? 0, oldest.at)
      this.startOffset = Math.max(this.startOffset, oldest.offset)
    }
  }
}
