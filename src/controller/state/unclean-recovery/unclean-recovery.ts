import { addTo } from '../../../base/grouped.ts'
import type { Log } from '../../../base/ports.ts'
import { type Millis, NEVER, type NodeId, partitionName } from '../../../base/units.ts'
import { uncleanRecoveryKey } from '../../../config/tables/unclean-recovery.ts'
import type { PartitionImage } from '../../../metadata/partition-image.ts'
import { isOdradekBroker } from '../../../metadata/session-times.ts'
import { logEndsField, logEndsRequestField } from '../../../protocol/log-end-fields.ts'
import type { ApiCommand, ApiReply } from '../commands.ts'
import type { PartitionKey } from '../partitions/partition-index.ts'
import { electionsPerRoundMax } from '../settings.ts'
import { clusterSetting, type ControllerState, hasOnlineDirectory, type RecordBatch } from '../state.ts'
import { electByLogs } from './elect-by-logs.ts'
import type { ReportedLog } from './reported-logs.ts'

/** A report of this many logs has 100 KB. */
export const logsPerHeartbeatMax = 2_000
/** The time between rounds while reports arrive or elections remain, and otherwise. */
const busyRoundMs: Millis = 100
const idleRoundMs: Millis = 1_000
/** A round visits every waiting partition, so many of them make idle rounds rarer. */
const idleMsPerPartition = 0.2
const firstWarningMs: Millis = 10_000
const warningIntervalMs: Millis = 60_000

/**
 * Gives a leader to the partitions whose ISR and ELR are both empty (decision 0083). Heartbeats carry the requests and reports of log ends.
 * Invariants:
 *
 *  1. A partition with an ISR or ELR member is never touched, because that member has all acknowledged records.
 *  2. An election needs a current report from every replica, however long that takes.
 *  3. An election needs one established replica that still has its directory. Otherwise the data may be on disks that are not mounted.
 *  4. Only the election is written to the metadata log. A new active controller asks for the reports again.
 */
export class UncleanRecovery {
  nextRoundAt: Millis = NEVER
  private readonly state: ControllerState
  private readonly log: Log | undefined
  /** The logs to ask each broker about. A queue is refilled only when it is empty, so offline replicas cannot starve the others. */
  private readonly requests = new Map<NodeId, PartitionKey[]>()
  private nextWarningAt: Millis = NEVER

  constructor(state: ControllerState, log?: Log) {
    this.state = state
    this.log = log
  }

  /** Takes the report from a heartbeat, and adds the next request to its response. */
  onDecided(now: Millis, command: ApiCommand, reply: ApiReply): ApiReply {
    if (command.api !== 'brokerHeartbeat' || reply.api !== 'brokerHeartbeat' || this.state.index.withoutCandidates.size === 0) return reply
    const { brokerId: broker, brokerEpoch, currentMetadataOffset } = command.request
    // The backup heartbeat thread sends no offset, and cannot read the logs.
    if (reply.response.isFenced !== false || currentMetadataOffset < 0) return reply
    const usable =
      logEndsField.read(command.request)?.logs.filter((it) => this.state.reportedLogs.add({ ...it, broker, brokerEpoch })) ?? []
    if (usable.length > 0 || this.nextRoundAt === NEVER) this.nextRoundAt = Math.min(this.nextRoundAt, now + busyRoundMs)
    const partitions = this.requests.get(broker)?.splice(0, logsPerHeartbeatMax) ?? []
    if (partitions.length === 0) return reply
    return { ...reply, response: { ...reply.response, ...logEndsRequestField.write({ partitions }, reply.response) } }
  }

  runRound(now: Millis, out: RecordBatch): void {
    const { index, reportedLogs } = this.state
    const isNeeded = index.withoutCandidates.size > 0
    this.nextRoundAt = isNeeded ? now + Math.max(idleRoundMs, index.withoutCandidates.size * idleMsPerPartition) : NEVER
    if (isNeeded && clusterSetting(this.state, uncleanRecoveryKey) === true) return this.recover(now, out)
    this.nextWarningAt = NEVER
    this.requests.clear()
    reportedLogs.clear()
  }

  private recover(now: Millis, out: RecordBatch): void {
    const { state } = this
    const unreported = new Map<NodeId, PartitionKey[]>()
    const withoutDisks: PartitionKey[] = []
    for (const key of state.index.withoutCandidates.all()) {
      const topic = state.image.topics.byId(key.topicId)
      const partition = topic?.partitions[key.partition]
      if (topic === undefined || partition === undefined) continue
      const awaited = partition.replicas.filter((broker) => state.reportedLogs.of(partition, broker) === undefined)
      for (const broker of awaited) addTo(unreported, broker, key)
      if (awaited.length > 0) continue
      if (hasOriginalDisk(state, partition)) this.logElection(key, electByLogs(state, topic, partition, out) ?? [])
      else withoutDisks.push(key)
      if (out.size >= electionsPerRoundMax) break
    }
    if (out.size > 0) this.nextRoundAt = now + busyRoundMs
    else this.maybeWarn(now, unreported, withoutDisks)
    for (const [broker, keys] of unreported) {
      const canReport = isOdradekBroker(state.image.brokers.byId(broker)?.features ?? [])
      if (canReport && (this.requests.get(broker)?.length ?? 0) === 0) this.requests.set(broker, keys)
    }
  }

  private logElection(key: PartitionKey, logs: readonly ReportedLog[]): void {
    const [best] = logs
    if (best === undefined) return
    const partition = this.nameOf(key)
    const ends = logs.map((it) => `${it.endOffset} (epoch ${it.lastEpoch}) on broker ${it.broker}`).join(', ')
    const message =
      `Unclean leader election for ${partition}: no replica is known to be complete, so electing broker ${best.broker}. ` +
      `Any records that were acknowledged from offset ${best.endOffset} on are lost. Log end offsets: ${ends}.`
    this.log?.write('warn', 'unclean-recovery', message, { partition, leader: best.broker, endOffset: best.endOffset })
  }

  private maybeWarn(now: Millis, unreported: ReadonlyMap<NodeId, readonly PartitionKey[]>, withoutDisks: readonly PartitionKey[]): void {
    if (this.nextWarningAt === NEVER) this.nextWarningAt = now + firstWarningMs
    if (now < this.nextWarningAt) return
    this.nextWarningAt = now + warningIntervalMs
    for (const [broker, keys] of unreported) {
      const cause = this.state.image.brokers.isActive(broker)
        ? 'does not report its log. The replica is offline or corrupt, or the broker runs Kafka or an earlier release. Repair or upgrade it'
        : 'is down. Start it'
      this.warn(keys, `broker ${broker} ${cause}`)
    }
    this.warn(withoutDisks, 'all replicas have lost their log directories. Restore one')
  }

  private warn(keys: readonly PartitionKey[], advice: string): void {
    const [first] = keys
    if (first === undefined) return
    const names = `${this.nameOf(first)}${keys.length > 1 ? ` and ${keys.length - 1} more` : ''}`
    const message = `Cannot elect a leader for ${names}: ${advice}, or accept data loss with an unclean leader election.`
    this.log?.write('warn', 'unclean-recovery-waits', message, { partitions: keys.length })
  }

  private nameOf({ topicId, partition }: PartitionKey): string {
    return partitionName(this.state.image.topics.byId(topicId)?.name ?? topicId, partition)
  }
}

function hasOriginalDisk(state: ControllerState, partition: PartitionImage): boolean {
  return partition.replicas.some((broker) => !partition.addingReplicas.includes(broker) && hasOnlineDirectory(state, partition, broker))
}
