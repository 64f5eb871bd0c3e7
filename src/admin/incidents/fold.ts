import { type Millis, NO_NODE, type NodeId, partitionName, type Timestamp } from '../../base/units.ts'
import type { BrokerTransition, ChangeEntry, PartitionTransition } from '../../metadata/recent-changes.ts'
import { describeDegradation } from '../../protocol/degradations.ts'
import { detectionOf, fullSyncOf, lossOf, startOf, withoutLeaderOf, withoutQuorumOf } from './figures.ts'
import type { EventType, Incident } from './incident.ts'
import { failedAt, IncidentState, type LeaderLoss, type Outage, type TimedEvent } from './incident-state.ts'
import { brokersText, capitalized, controllerText, partitionsText, summaryOf, titleOf } from './wording.ts'
import { movePurposes } from '../../metadata/repair-state.ts'
import { counted } from '../counted.ts'

export const incidentsMax = 100
const partitionsPerEventMax = 10
/** A broker that never returns keeps its incident open. After this long without an event, new failures get their own incidents. */
export const overlapMs: Millis = 300_000
/** An election belongs to a failure or another election that follows within this time. */
const sequelMs: Millis = 10_000
/** A majority of voters elects a controller sooner than this. */
const quorumLossMsMin: Millis = 5_000

type PartitionEvent = Extract<EventType, 'leaderElected' | 'uncleanElection' | 'partialElection' | 'offline' | 'isrShrunk' | 'isrExpanded'>
const partitionEvents: readonly PartitionEvent[] = [
  'offline',
  'leaderElected',
  'uncleanElection',
  'partialElection',
  'isrShrunk',
  'isrExpanded',
]

/**
 * Groups recent changes into incidents. It is pure: the same entries give the same incidents.
 *
 * 1. A fencing, a controlled shutdown, a degradation, a controller election, a leader change or an ISR shrink opens an incident, or joins
 *    the latest open one.
 * 2. An incident tracks its brokers that are down or degraded, its partitions without a leader and its replicas outside the ISR. A recovery
 *    goes to the incident that tracks it. A replica that is reassigned away, a deleted topic and an unregistered broker count as recovered.
 * 3. An incident ends when it tracks nothing. A controller election thus ends at once, but the fencing of the old controller's broker reopens it,
 *    and so does that of a broker whose failure had to wait for a quorum.
 * 4. The changes that a controller could not commit count from the next election.
 * 5. Time never goes back, although the clocks of successive controllers may differ.
 */
export class IncidentFold {
  private readonly isVisible: (topic: string) => boolean
  private readonly states: IncidentState[] = []
  private now: Timestamp = 0
  /** The latest controller elections, oldest first. An election may precede the incident that it belongs to. */
  private readonly electionTimes: Timestamp[] = []
  private readonly uncommitted: ChangeEntry[] = []
  /** The incidents that the current entry has changed, with its partition events. */
  private touched = new Map<IncidentState, Map<PartitionEvent, PartitionTransition[]>>()

  /** Topics that are not visible contribute to no event, count or figure. */
  constructor(isVisible: (topic: string) => boolean = () => true) {
    this.isVisible = isVisible
  }

  apply(entry: ChangeEntry): void {
    const isUncommitted = this.uncommitted.length > 0 || entry.brokers.some((it) => it.contact?.wasUncommitted)
    if (isUncommitted && entry.controller === null && !entry.isFromSnapshot) return void this.uncommitted.push(entry)
    this.applyCommitted(entry)
    for (const it of this.uncommitted.splice(0)) this.applyCommitted(delayedTo(this.now, it))
  }

  /** Newest first. */
  incidents(now: Timestamp): readonly Incident[] {
    return this.states.map((state) => incidentOf(state, Math.max(now, this.now))).reverse()
  }

  private applyCommitted(entry: ChangeEntry): void {
    this.now = Math.max(this.now, entry.at)
    this.touched = new Map()
    const open = this.states.filter((it) => it.endedAt === null)
    if (entry.controller !== null) {
      const state = this.current(entry)
      state.controller = entry.controller
      if (this.electionTimes.push(this.now) > incidentsMax) this.electionTimes.shift()
      this.addEvent(state, entry, 'controllerElected', `${controllerText(entry.controller)} (epoch ${entry.controller.epoch})`)
    }
    for (const broker of entry.brokers) this.onBroker(entry, broker)
    for (const change of entry.partitions) if (this.isVisible(change.topic)) this.onPartition(entry, change, open)
    this.onMoves(entry)
    this.onFitness(entry)
    if (entry.extendedTimeoutMs !== undefined) this.onExtendedTimeout(entry.extendedTimeoutMs)
    if (entry.deletedTopics.length > 0) for (const state of open) this.onTopicsDeleted(state, new Set(entry.deletedTopics))
    for (const [state, changes] of this.touched) this.finish(state, entry, changes)
  }

  private onBroker(entry: ChangeEntry, { id, type, contact }: BrokerTransition): void {
    let state = this.states.find((it) => it.down.has(id))
    if (type === 'excluded') {
      state ??= this.states.findLast((it) => it.shrunkBrokers.has(id))
      if (state !== undefined) this.addEvent(state, entry, type, `Broker ${id} ${brokerTexts[type]}`)
      return
    }
    const isOutage = type === 'fenced' || type === 'replaced' || type === 'controlledShutdown'
    if (isOutage && state === undefined) {
      const started = { id, isControlled: type === 'controlledShutdown', at: this.now, contact, isBack: false }
      state = this.current(entry, started)
      this.onOutage(state, started)
    }
    const outage = state?.down.get(id)
    if (state === undefined || outage === undefined) return
    if (type === 'registered' || type === 'replaced' || type === 'unfenced') outage.isBack = true
    if (type === 'unfenced' || type === 'unregistered') state.down.delete(id)
    if (type === 'unregistered') for (const key of state.outOfSync.keys()) keepOutOfSync(state, key, (replica) => replica !== id)
    this.addEvent(state, entry, type === 'replaced' ? 'registered' : type, `Broker ${id} ${brokerTexts[type]}`)
  }

  private onFitness(entry: ChangeEntry): void {
    if (entry.fitness === undefined) return
    const { broker, degradation } = entry.fitness
    let state = this.states.find((it) => it.degraded.has(broker))
    if (degradation !== null) {
      state ??= this.current(entry)
      state.degraded.add(broker)
      state.degradations.set(broker, degradation)
      this.addEvent(state, entry, 'degraded', describeDegradation(degradation))
    } else if (state !== undefined) {
      state.degraded.delete(broker)
      this.addEvent(state, entry, 'recovered', `Broker ${broker} no longer counts as degraded`)
    }
  }

  private onExtendedTimeout(timeoutMs: Millis): void {
    const state = this.states.findLast((it) => it.controller !== null)
    const text = `The controller extended its fetch timeout to ${timeoutMs} ms, because the cluster is slow or overloaded`
    state?.add({ type: 'timeoutsExtended', at: state.endedAt ?? this.now, metadataOffset: null, text, partitionCount: 0, partitions: [] })
  }

  /** A repair belongs to the incident of the lost broker. */
  private onMoves(entry: ChangeEntry): void {
    const visible = (entry.moves ?? []).filter((it) => this.isVisible(it.topic))
    for (const [kind, moves] of Map.groupBy(visible, (it) => it.kind)) {
      const state = this.states.find(({ down }) => moves.some((it) => it.removing.some((id) => down.has(id)))) ?? this.current(entry)
      const copies = `${partitionsText(moves.length)} to ${brokersText(moves.flatMap((it) => it.adding))}`
      state.automaticMoves += moves.length
      this.addEvent(state, entry, 'replicasMoving', `The controller began to copy ${copies} ${movePurposes[kind]}`)
    }
  }

  private onOutage(state: IncidentState, outage: Outage): void {
    const { id, contact } = outage
    state.down.set(id, outage)
    if (state.outages.get(id)?.isControlled !== false) state.outages.set(id, outage)
    if (contact === null) return
    this.maybeNoteQuorumLoss(state, lossOf(outage))
    const text = contact.kind === 'connectionLost' ? `The connection to broker ${id} broke` : `Last replication message from broker ${id}`
    const source = { metadataOffset: null, ...(contact.observer !== undefined && { observer: contact.observer }) }
    state.add({ type: contact.kind, at: failedAt(outage), ...source, text, partitionCount: 0, partitions: [] })
  }

  /** An active controller fences a failed broker at once. If it took an election first, and a late one, there was no quorum. */
  private maybeNoteQuorumLoss(state: IncidentState, from: LeaderLoss): void {
    const until = this.electionTimes.find((it) => it > from.at)
    if (until === undefined || until - from.at < quorumLossMsMin) return
    const longest = state.quorumLoss
    if (longest === null || until - from.at > longest.until - longest.from.at) state.quorumLoss = { from, until }
  }

  private onPartition(entry: ChangeEntry, change: PartitionTransition, open: readonly IncidentState[]): void {
    const { topic, leader, leaderBefore, isr, isrBefore, replicas } = change
    const key = partitionName(topic, change.partition)
    if (change.isUnclean === true) {
      const state = open.find((it) => it.offline.has(key)) ?? this.current(entry)
      state.electedUncleanly.add(key)
      this.note(state, 'uncleanElection', change)
    }
    if (change.isPartial === true) this.note(open.find((it) => it.offline.has(key)) ?? this.current(entry), 'partialElection', change)
    for (const state of open) this.onRecovery(state, key, change)
    const left = isrBefore.filter((id) => !isr.includes(id) && replicas.includes(id))
    const hasLostLeader = leaderBefore !== NO_NODE && leader !== leaderBefore
    if (left.length === 0 && !hasLostLeader) return
    const state = this.current(entry)
    if (left.length > 0) {
      state.outOfSync.set(key, { topic, replicas: [...(state.outOfSync.get(key)?.replicas ?? []), ...left] })
      for (const id of left) state.shrunkBrokers.add(id)
      this.note(state, 'isrShrunk', change)
    }
    if (hasLostLeader) this.onLeaderLost(state, key, change)
  }

  private onLeaderLost(state: IncidentState, key: string, change: PartitionTransition): void {
    const outage = state.down.get(change.leaderBefore)
    const loss: LeaderLoss = outage === undefined ? { at: this.now, source: 'log' } : lossOf(outage)
    const hadNoController = state.quorumLoss !== null && loss.at < state.quorumLoss.until
    if (change.leader === NO_NODE || hadNoController) state.onOfflineSince(loss.at)
    if (change.leader === NO_NODE) {
      state.offline.set(key, { ...loss, topic: change.topic })
      state.wentOffline.add(key)
      return this.note(state, 'offline', change)
    }
    if (loss.source !== 'log') state.onLeaderRestored(loss, this.now)
    state.moved.add(key)
    this.note(state, 'leaderElected', change)
  }

  private onRecovery(state: IncidentState, key: string, change: PartitionTransition): void {
    const loss = state.offline.get(key)
    if (loss !== undefined && change.leader !== NO_NODE) {
      state.offline.delete(key)
      state.onLeaderRestored(loss, this.now)
      this.note(state, 'leaderElected', change)
    }
    const missing = state.outOfSync.get(key)?.replicas
    if (missing === undefined) return
    if (missing.some((id) => change.isr.includes(id))) this.note(state, 'isrExpanded', change)
    if (keepOutOfSync(state, key, (id) => change.replicas.includes(id) && !change.isr.includes(id))) this.touch(state)
  }

  private onTopicsDeleted(state: IncidentState, topics: ReadonlySet<string>): void {
    for (const loss of state.offline.values()) if (topics.has(loss.topic)) state.onLeaderRestored(loss, this.now)
    for (const tracked of [state.offline, state.outOfSync]) {
      for (const [key, { topic }] of tracked) if (topics.has(topic) && tracked.delete(key)) this.touch(state)
    }
  }

  /** The incident that a new failure or election belongs to (rules 1 and 3). */
  private current(entry: ChangeEntry, outage?: Outage): IncidentState {
    const latest = this.states.at(-1)
    if (latest !== undefined && this.continues(latest, entry, outage)) return latest
    const state = new IncidentState(entry.offset, this.now)
    this.states.push(state)
    if (this.states.length > incidentsMax)
      this.states.splice(
        Math.max(
          0,
          this.states.findIndex((it) => it.endedAt !== null),
        ),
        1,
      )
    return state
  }

  private continues(latest: IncidentState, entry: ChangeEntry, outage: Outage | undefined): boolean {
    const idleMs = this.now - latest.lastAt
    if (latest.endedAt === null) return idleMs <= overlapMs
    if (this.touched.has(latest)) return true
    if (idleMs > sequelMs || latest.phases.length > 0) return false
    if (latest.controller === null) return entry.controller === null && entry.brokers.length === 0
    if (outage === undefined) return entry.controller !== null
    return (latest.controller.previousId ?? outage.id) === outage.id || latest.firstAt - failedAt(outage) >= quorumLossMsMin
  }

  private touch(state: IncidentState): Map<PartitionEvent, PartitionTransition[]> {
    const changes = this.touched.getOrInsertComputed(state, () => new Map())
    return changes
  }

  private note(state: IncidentState, type: PartitionEvent, change: PartitionTransition): void {
    const changes = this.touch(state)
    changes.getOrInsert(type, []).push(change)
  }

  private addEvent(
    state: IncidentState,
    entry: ChangeEntry,
    type: EventType,
    text: string,
    all: readonly PartitionTransition[] = [],
  ): void {
    this.touch(state)
    const partitions = all.slice(0, partitionsPerEventMax)
    const metadataOffset = entry.fitness === undefined ? entry.offset : null
    state.add({ type, at: this.now, metadataOffset, text, partitionCount: all.length, partitions })
  }

  private finish(state: IncidentState, entry: ChangeEntry, changes: ReadonlyMap<PartitionEvent, readonly PartitionTransition[]>): void {
    const { brokenLinks: links, isolatedBroker, sessionExtensionMs } = entry
    if (sessionExtensionMs !== undefined)
      this.addEvent(state, entry, 'timeoutsExtended', `The cluster was overloaded, so broker sessions were ${sessionExtensionMs} ms longer`)
    if (isolatedBroker !== undefined)
      this.addEvent(state, entry, 'isolated', `Broker ${isolatedBroker} was isolated, and sent its clients to other brokers`)
    if (links !== undefined) this.addEvent(state, entry, 'linkBroken', `Broker ${links.from} could not reach ${brokersText(links.to)}`)
    for (const type of partitionEvents) {
      const list = changes.get(type)
      if (list !== undefined) this.addEvent(state, entry, type, partitionEventText(type, list), list)
    }
    const movers = (entry.newMovers ?? []).filter((it) => this.isVisible(it.queue))
    if (movers.length > 0 && state === this.touched.keys().next().value) {
      const text = `The timers of ${counted(movers.length, 'queue')} now run on ${brokersText(movers.map((it) => it.broker))}`
      this.addEvent(state, entry, 'moverChanged', text)
    }
    if (entry.isFromSnapshot) {
      state.hasGap = true
      this.addEvent(state, entry, 'snapshot', 'These changes came from a snapshot, and may have happened earlier')
    }
    state.advance(this.now)
  }
}

const brokerTexts: Readonly<Record<BrokerTransition['type'], string>> = {
  registered: 'registered after a restart',
  replaced: 'registered after a restart, which fenced its previous process',
  unfenced: 'was unfenced',
  controlledShutdown: 'began a controlled shutdown',
  fenced: 'was fenced',
  excluded: 'has stalled repeatedly, and stays out of ISRs and leadership for a time',
  unregistered: 'was unregistered',
}

function delayedTo(at: Timestamp, entry: ChangeEntry): ChangeEntry {
  const brokers = entry.brokers.map((it) => ({ ...it, contact: it.contact && { ...it.contact, agoMs: it.contact.agoMs + at - entry.at } }))
  return { ...entry, at, brokers }
}

/** Returns whether the incident stopped tracking a replica. */
function keepOutOfSync(state: IncidentState, key: string, keep: (id: NodeId) => boolean): boolean {
  const tracked = state.outOfSync.get(key)
  if (tracked === undefined || tracked.replicas.every(keep)) return false
  tracked.replicas = tracked.replicas.filter(keep)
  if (tracked.replicas.length === 0) state.outOfSync.delete(key)
  return true
}

function partitionEventText(type: PartitionEvent, changes: readonly PartitionTransition[]): string {
  const partitions = partitionsText(changes.length)
  const brokers = (of: (change: PartitionTransition) => readonly NodeId[]): string => capitalized(brokersText(changes.flatMap(of)))
  switch (type) {
    case 'offline':
      return `${partitions} went offline`
    case 'leaderElected':
      return `${brokers((it) => [it.leader])} became leader of ${partitions}`
    case 'partialElection':
      return `The election for ${partitions} did not include the log of every replica. The other logs showed no loss`
    case 'uncleanElection':
      return `The election was unclean for ${partitions}: acknowledged records may be lost. "odradek cluster set-aside list" shows those that brokers have kept`
    case 'isrShrunk':
      return `${brokers((it) => it.isrBefore.filter((id) => !it.isr.includes(id)))} left the ISR of ${partitions}`
    case 'isrExpanded':
      return `${brokers((it) => it.isr.filter((id) => !it.isrBefore.includes(id)))} rejoined the ISR of ${partitions}`
  }
}

function incidentOf(state: IncidentState, now: Timestamp): Incident {
  const { id, kind, endedAt, omittedEvents } = state
  const startedAt = startOf(state).at
  const detectedAt = state.phases[0]?.at ?? startedAt
  const starts = [...(detectedAt > startedAt ? [{ type: 'undetected' as const, at: startedAt }] : []), ...state.phases]
  const relative = ({ at, ...event }: TimedEvent) => ({ ...event, offsetMs: at - startedAt })
  return {
    id,
    kind,
    title: titleOf(state),
    summary: summaryOf(state),
    brokers: [...new Set([...state.outages.keys(), ...state.degradations.keys(), ...state.shrunkBrokers])].sort((a, b) => a - b),
    startedAt,
    endedAt,
    detection: detectionOf(state),
    withoutLeader: withoutLeaderOf(state, now),
    ...(state.quorumLoss !== null && { withoutQuorum: withoutQuorumOf(state.quorumLoss) }),
    fullSync: fullSyncOf(state, now),
    phases: starts.map(({ type, at }, index) => {
      const to = starts[index + 1]?.at ?? endedAt
      return { type, fromMs: at - startedAt, toMs: to === null ? null : to - startedAt }
    }),
    events: state.events.map(relative).sort((a, b) => a.offsetMs - b.offsetMs),
    omittedEvents,
  }
}
