import type { Log } from '../../../base/ports.ts'
import { type Millis, NEVER, type NodeId } from '../../../base/units.ts'
import { repairKeys, repairStateKey } from '../../../config/tables/repair.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import type { MetadataRecord, RecordType } from '../../../metadata/record-types.ts'
import { formatRepairState, movePurposes, repairStateOf, repairStateText } from '../../../metadata/repair-state.ts'
import { isGrowthKey } from '../../../metadata/replica-growth.ts'
import { repairStatusField, storageReportField, storageRequestField } from '../../../protocol/repair-fields.ts'
import type { ApiCommand, ApiReply, ControllerRequest } from '../commands.ts'
import type { ControllerState, RecordBatch } from '../state.ts'
import { Balancing } from './balancing.ts'
import { Cancellations } from './cancellations.ts'
import { MissingBrokers } from './missing-brokers.ts'
import { keyOf, Moves } from './moves.ts'
import { partitionsToGrow, planGrowth, removeSpentMarks } from './plan-growth.ts'
import { planRepairs, type RepairNeeds } from './plan-repairs.ts'
import { repairSettings } from './repair-settings.ts'
import { Round, type RoundInput } from './round.ts'
import { StorageReports } from './storage-reports.ts'

const roundMsMin: Millis = 500
/** Planning visits every partition, so a large cluster has fewer rounds. */
const roundMsPerPartition: Millis = 0.1
const reportIntervalMs: Millis = 5_000
/** While balancing only watches the disks. */
const idleReportIntervalMs: Millis = 20_000
/** The time in which an operator who has cancelled a partition's growth can choose its replicas. */
const growthPostponedMs: Millis = 900_000

const switches: readonly string[] = [repairKeys.repairDelayMs.name, repairKeys.balanceDelayMs.name, repairKeys.isGrowthEnabled.name]
/** These can make a host available, or leave a mark without its topic. */
const growthRecords: ReadonlySet<RecordType> = new Set(['unfenceBroker', 'brokerRegistrationChange', 'unregisterBroker', 'removeTopic'])

export interface RepairStatus extends RepairNeeds {
  readonly moving: number
  /** Since this controller became active. */
  readonly completed: number
}

const noNeeds: RepairNeeds = { waiting: 0, blocked: [] }
export const idleRepairStatus: RepairStatus = { ...noNeeds, moving: 0, completed: 0 }

/**
 * Automatic replica repair, growth and balancing during one term of the active controller (decision 0080). Each round cancels the moves
 * that cannot finish, and starts new ones. Invariants:
 *
 *  1. A move is an ordinary reassignment that replaces or adds one replica. An old replica goes only when the new one is in the ISR, and
 *     a cancellation drops only a replica outside ISR and ELR. No move therefore reduces the number of complete copies.
 *  2. The batch that starts a move also records it as automatic. Other reassignments, and all throttle configs, are never changed.
 *  3. A partition without a leader is never changed.
 *  4. Nothing starts while too many brokers are missing, and balancing starts nothing while any is.
 *  5. With repair and balancing off, there are rounds and reports only while a partition can grow. A record that may allow growth
 *     causes a single round.
 */
export class ReplicaRepair {
  nextRoundAt: Millis = NEVER
  status = idleRepairStatus
  private readonly state: ControllerState
  private readonly log: Log | undefined
  private readonly missing: MissingBrokers
  private readonly balancing: Balancing
  private readonly reports = new StorageReports()
  private readonly cancellations = new Cancellations()
  private reportIntervalMs: Millis | null = null
  private roundMs = roundMsMin

  constructor(state: ControllerState, now: Millis, log?: Log) {
    const stored = repairStateOf(state.image)
    this.state = state
    this.log = log
    this.missing = new MissingBrokers(stored.missingMs)
    this.balancing = new Balancing(now, stored.filled)
    this.schedule(now, partitionsToGrow(state, repairSettings(state)).length > 0)
  }

  /** Observes a request and its records, and adds the tagged fields of repair to the response. */
  onDecided(now: Millis, command: ApiCommand, reply: ApiReply, out: RecordBatch): ApiReply {
    if (this.nextRoundAt === NEVER) {
      if (out.records.some(needsRound)) this.nextRoundAt = now + this.roundMs
    } else if (command.api === 'alterPartitionReassignments') {
      this.onOperatorReassignments(now, out)
    } else if (command.api === 'brokerHeartbeat' && reply.api === 'brokerHeartbeat' && reply.response.isFenced === false) {
      if (this.onHeartbeat(now, command.request))
        return { ...reply, response: { ...reply.response, ...storageRequestField.write({}, reply.response) } }
    } else if (reply.api === 'listPartitionReassignments') {
      const status = { isEnabled: repairSettings(this.state).repairDelayMs !== Infinity, blocked: this.status.blocked }
      return { ...reply, response: { ...reply.response, ...repairStatusField.write(status, reply.response) } }
    }
    return reply
  }

  runRound(now: Millis, out: RecordBatch): void {
    const { state, missing, reports, cancellations } = this
    const { brokers } = state.image
    const settings = repairSettings(state)
    const moves = new Moves(state, repairStateOf(state.image).moves, out)
    const input = { state, settings, missing, reports, cancellations, moves }
    // A stall of the controller does not count, because no broker could return meanwhile.
    missing.advance(state, settings, this.roundMs)
    reports.expire(now, (id) => brokers.isActive(id))
    const cancelled = cancellations.review(now, input)
    const hasReports = ![...brokers.all()].some(({ id }) => brokers.isActive(id) && reports.isAwaited(id))
    const isDue = missing.lost.size > 0 || missing.isOverdue
    let needs = isDue ? this.status : noNeeds
    const growing = partitionsToGrow(state, settings)
    if (hasReports && (isDue || growing.length > 0)) {
      const round = new Round(input)
      if (isDue) needs = planRepairs(round)
      if (!missing.isPaused) planGrowth(round, growing)
    }
    this.balancing.run(now, input, hasReports)
    this.store(input, out)
    removeSpentMarks(state, out)
    this.logRound(moves, cancelled, needs)
    this.status = { ...needs, moving: moves.ongoing.size, completed: this.status.completed + moves.completed.length }
    const idleIntervalMs = settings.balanceDelayMs === Infinity ? null : idleReportIntervalMs
    this.reportIntervalMs = isDue || growing.length + moves.ongoing.size > 0 ? reportIntervalMs : idleIntervalMs
    this.schedule(now, growing.length > 0)
  }

  private schedule(now: Millis, isGrowing: boolean): void {
    const { image } = this.state
    const { repairDelayMs, balanceDelayMs } = repairSettings(this.state)
    const isIdle = !isGrowing && Math.min(repairDelayMs, balanceDelayMs) === Infinity && repairStateText(image) === ''
    this.roundMs = Math.max(roundMsMin, Math.ceil(image.topics.partitionCount * roundMsPerPartition))
    this.nextRoundAt = isIdle ? NEVER : now + this.roundMs
    if (isIdle) for (const id of this.missing.all) this.missing.forget(id)
  }

  /** Returns whether to ask for a storage report. */
  private onHeartbeat(now: Millis, request: ControllerRequest<'brokerHeartbeat'>): boolean {
    const { brokerId, currentMetadataOffset } = request
    this.missing.forget(brokerId)
    const report = storageReportField.read(request)
    if (report !== null) this.reports.onReport(now, brokerId, report)
    // The backup heartbeat thread sends no offset, and cannot report.
    return currentMetadataOffset >= 0 && this.reportIntervalMs !== null && this.reports.maybeRequest(now, brokerId, this.reportIntervalMs)
  }

  /** An operator who cancels a repair gets the repair delay to make another plan. */
  private onOperatorReassignments(now: Millis, out: RecordBatch): void {
    const { repairDelayMs } = repairSettings(this.state)
    const kinds = new Map(repairStateOf(this.state.image).moves.map((it) => [keyOf(it), it.kind]))
    for (const { type, message } of out.records) {
      if (type !== 'partitionChange') continue
      this.balancing.onOperatorReassignment(now, message.removingReplicas ?? [])
      const partition = { topicId: message.topicId, partition: message.partitionId }
      const kind = kinds.get(keyOf(partition))
      if (kind === 'repair' && repairDelayMs !== Infinity) this.cancellations.postpone(partition, now + repairDelayMs)
      if (kind === 'grow') this.cancellations.postpone(partition, now + growthPostponedMs)
    }
  }

  private store({ settings, moves }: RoundInput, out: RecordBatch): void {
    const text = formatRepairState({
      bytesPerSecond: settings.bytesPerSecond,
      moves: [...moves.ongoing.values()],
      missingMs: this.missing.toStore(settings.repairDelayMs),
      filled: this.balancing.filled,
    })
    if (text === repairStateText(this.state.image)) return
    out.add('config', { resourceType: ResourceType.BROKER, resourceName: '', name: repairStateKey.name, value: text === '' ? null : text })
  }

  private logRound({ started, completed, ongoing }: Moves, cancelled: readonly string[], { waiting, blocked }: RepairNeeds): void {
    const { log } = this
    const listed = (ids: readonly NodeId[]): string => [...new Set(ids)].sort((a, b) => a - b).join(', ')
    for (const [reason, { length }] of Map.groupBy(cancelled, (it) => it))
      log?.write('info', 'replica-moves-ended', `Cancelled ${length} automatic replica move(s), because ${reason}`, { cancelled: length })
    for (const [kind, own] of Map.groupBy(started, (it) => it.kind)) {
      const targets = listed(own.map((it) => it.to))
      const route = kind === 'grow' ? `to broker(s) ${targets}` : `from broker(s) ${listed(own.map((it) => it.from))} to ${targets}`
      const fields = { kind, partitions: own.length, waiting }
      log?.write('info', 'replica-moves-started', `Reassigning ${own.length} partition(s) ${route} ${movePurposes[kind]}`, fields)
    }
    if (completed.length > 0 && ongoing.size === 0)
      log?.write('info', 'replica-moves-ended', 'Completed the automatic replica moves', { waiting })
    for (const { reason, message, partitions } of blocked) {
      if (!this.status.blocked.some((it) => it.reason === reason))
        log?.write('warn', 'replica-repair-blocked', message, { reason, partitions })
    }
  }
}

function needsRound({ type, message }: MetadataRecord): boolean {
  return type === 'config' ? switches.includes(message.name) || isGrowthKey(message.name) : growthRecords.has(type)
}
