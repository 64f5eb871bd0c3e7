import { conflictRemedy } from '../metadata/quorum-recovery.ts'
import { blockedBrokerIn } from '../metadata/timeline.ts'
import type { LogEvent } from '../base/log-events.ts'
import type { Clock, Log } from '../base/ports.ts'
import { type Millis, type NodeId, type Offset, partitionName } from '../base/units.ts'
import type { ClusterImage } from '../metadata/image.ts'
import { NO_LEADER_CHANGE } from '../metadata/partition-image.ts'
import type { MetadataRecord } from '../metadata/record-types.ts'
import { adminChangeLines } from './admin-change-lines.ts'

interface Line {
  readonly event: LogEvent
  readonly message: () => string
  readonly fields: Readonly<Record<string, string | number | boolean | null>>
}

interface Pending {
  readonly lastOffset: Offset
  readonly lines: readonly Line[]
}

interface LeaderMove {
  readonly from: NodeId
  readonly to: NodeId
  count: number
  readonly first: string
  readonly epoch: number
}

/**
 * Logs the active controller's decisions for operators, once they are committed: brokers that are fenced, unfenced or shutting down,
 * leader changes with the time that the partitions had no leader, and changes to topics, configs and assignments.
 */
export class ControllerEventLog {
  private readonly clock: Clock
  private readonly log: Log
  private readonly lastHeartbeatAt = new Map<NodeId, Millis>()
  private pending: Pending[] = []
  private electedAt: Millis = 0

  constructor(ports: { readonly clock: Clock; readonly log: Log }) {
    this.clock = ports.clock
    this.log = ports.log
  }

  onHeartbeat(broker: NodeId): void {
    this.lastHeartbeatAt.set(broker, this.clock.mono())
  }

  onElected(): void {
    this.electedAt = this.clock.mono()
  }

  onGone(broker: NodeId, silentForMs: Millis): void {
    this.lastHeartbeatAt.set(broker, this.clock.mono() - silentForMs)
  }

  /** An exclusion has no record to wait for. */
  onBrokerExcluded(brokerId: NodeId, forMs: Millis): void {
    const message = `Broker ${brokerId} has stalled repeatedly. Unless a partition needs it, it stays out of ISRs and leadership until it has run for ${forMs} ms without a stall. Check its CPU, memory, disk and network.`
    this.log.write('warn', 'broker-excluded', message, { brokerId, forMs })
  }

  onResigned(): void {
    this.pending = []
    this.lastHeartbeatAt.clear()
  }

  /** The uncommitted records were dropped. */
  onRolledBack(): void {
    this.pending = []
  }

  /** Called before the records are replayed, so `image` is the previous state. */
  onAppended(records: readonly MetadataRecord[], image: ClusterImage, lastOffset: Offset): void {
    const lines = [...this.brokerLines(records, image), ...conflictLines(records), ...this.leaderLines(records, image)]
    for (const line of adminChangeLines(records, image)) lines.push({ ...line, message: () => line.message })
    if (lines.length > 0) this.pending.push({ lastOffset, lines })
  }

  onCommitted(lastOffset: Offset): void {
    while (this.pending.length > 0 && (this.pending[0]?.lastOffset ?? Infinity) <= lastOffset) {
      for (const line of this.pending.shift()?.lines ?? [])
        this.log.write(line.event === 'metadata-conflict' ? 'error' : 'info', line.event, line.message(), line.fields)
    }
  }

  private *brokerLines(records: readonly MetadataRecord[], image: ClusterImage): Iterable<Line> {
    for (const record of records) {
      if (record.type !== 'brokerRegistrationChange') continue
      const { brokerId, fenced, inControlledShutdown } = record.message
      const fields = { brokerId }
      if (fenced > 0)
        yield { event: 'broker-fenced', message: () => `Broker ${brokerId} is fenced and leads no partitions until it is unfenced`, fields }
      if (fenced < 0 && image.brokers.byId(brokerId)?.fenced !== false)
        yield { event: 'broker-unfenced', message: () => `Broker ${brokerId} is unfenced`, fields }
      if (inControlledShutdown > 0) yield { event: 'broker-leaving', message: () => `Broker ${brokerId} is in controlled shutdown`, fields }
    }
  }

  private *leaderLines(records: readonly MetadataRecord[], image: ClusterImage): Iterable<Line> {
    const moves = new Map<string, LeaderMove>()
    for (const record of records) {
      if (record.type !== 'partitionChange' || record.message.leader === NO_LEADER_CHANGE) continue
      const { topicId, partitionId, leader } = record.message
      const before = image.partition(topicId, partitionId)
      if (before === undefined || before.leader === leader) continue
      const key = `${before.leader}>${leader}`
      const move = moves.get(key)
      if (move !== undefined) move.count += 1
      else {
        const first = partitionName(image.topics.byId(topicId)?.name ?? topicId, partitionId)
        moves.set(key, { from: before.leader, to: leader, count: 1, first, epoch: before.leaderEpoch + 1 })
      }
    }
    const lost = lostBrokers(records)
    const leaving = leavingBrokers(records)
    for (const move of moves.values()) {
      const from = image.brokers.byId(move.from)
      const isControlledShutdown = leaving.has(move.from) || from?.inControlledShutdown === true
      yield this.moveLine(move, isControlledShutdown, lost.has(move.from) || from?.fenced === true)
    }
  }

  private moveLine(move: LeaderMove, isControlledShutdown: boolean, isLost: boolean): Line {
    const what = move.count === 1 ? move.first : `${move.first} and ${move.count - 1} more`
    const since =
      isControlledShutdown || !isLost ? null : Math.min(this.lastHeartbeatAt.get(move.from) ?? this.electedAt, this.clock.mono())
    const now = this.clock
    return {
      event: 'leaders-changed',
      message: () =>
        `${what}: leader ${name(move.from)} → ${name(move.to)} (epoch ${move.epoch})${gapText(since, now.mono(), isControlledShutdown)}`,
      fields: { from: move.from, to: move.to, partitions: move.count },
    }
  }
}

/** Brokers that these records fence, or register as a new incarnation. */
function lostBrokers(records: readonly MetadataRecord[]): ReadonlySet<NodeId> {
  const lost = new Set<NodeId>()
  for (const record of records) {
    if (record.type === 'registerBroker') lost.add(record.message.brokerId)
    else if (record.type === 'brokerRegistrationChange' && record.message.fenced > 0) lost.add(record.message.brokerId)
  }
  return lost
}

/** Brokers that enter controlled shutdown with these records. */
function leavingBrokers(records: readonly MetadataRecord[]): ReadonlySet<NodeId> {
  const leaving = new Set<NodeId>()
  for (const record of records) {
    if (record.type === 'brokerRegistrationChange' && record.message.inControlledShutdown > 0) leaving.add(record.message.brokerId)
  }
  return leaving
}

function name(leader: NodeId): string {
  return leader < 0 ? 'none' : String(leader)
}

function gapText(since: Millis | null, now: Millis, isControlledShutdown: boolean): string {
  if (isControlledShutdown) return ', controlled shutdown'
  return since === null ? '' : `, ${(now - since).toFixed(0)} ms without a leader`
}

function* conflictLines(records: readonly MetadataRecord[]): Iterable<Line> {
  for (const record of records) {
    const blocked = record.type === 'config' ? blockedBrokerIn(record.message.name, record.message.value) : null
    if (blocked === null || blocked.reason === 'waiting') continue
    const effect =
      blocked.reason === 'conflict'
        ? 'This controller makes no changes'
        : 'Most brokers confirm the metadata, so only that broker is blocked'
    const message = `The metadata lacks changes that broker ${blocked.id} has acted on. ${effect}. ${conflictRemedy}`
    yield { event: 'metadata-conflict', message: () => message, fields: { brokerId: blocked.id } }
  }
}
