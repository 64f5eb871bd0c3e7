import { addTo } from '../../../base/grouped.ts'
import type { Log } from '../../../base/ports.ts'
import { type Millis, NEVER, type NodeId, type Offset, partitionName } from '../../../base/units.ts'
import { uncleanRecoveryKey } from '../../../config/tables/unclean-recovery.ts'
import type { PartitionImage } from '../../../metadata/partition-image.ts'
import { isOdradekBroker } from '../../../metadata/session-times.ts'
import type { TopicImage } from '../../../metadata/topics-image.ts'
import { findingsField, healthRequestField, type NodeFinding } from '../../../protocol/health-fields.ts'
import { logEndsField, logEndsRequestField } from '../../../protocol/log-end-fields.ts'
import type { ApiCommand, ApiReply } from '../commands.ts'
import { partitionChange } from '../partitions/partition-change.ts'
import type { PartitionKey } from '../partitions/partition-index.ts'
import { electionsPerRoundMax } from '../settings.ts'
import { changeContext, clusterSetting, type ControllerState, partitionsAt, type RecordBatch, uncleanElectionAllowed } from '../state.ts'
import { electByLogs } from './elect-by-logs.ts'
import { adviceFor, awaitedReplicas, type Obstacle, obstaclesOf } from './obstacles.ts'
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
/** How long a partition that may get a leader without all reports waits for them. */
const reportWaitMs: Millis = 5_000
/** How long `health` warns of an election. */
const electionReportedMs: Millis = 24 * 3_600_000

interface Waiting {
  readonly obstacle: Obstacle
  readonly keys: PartitionKey[]
}

/**
 * Gives a leader to the partitions without a replica that is known to be complete (decision 0013). Heartbeats carry the requests and reports of log ends.
 * Invariants:
 *
 *  1. A partition with a replica that has all acknowledged records is never touched.
 *  2. An election needs a current report from every replica, however long that takes.
 *  3. An election needs a replica that was last in sync and still has its directory. Otherwise the records may be on disks that are not mounted.
 *  4. A topic that allows unclean elections is exempt from 2 and 3 after `reportWaitMs`.
 *  5. Only the election is written to the metadata log. A new active controller asks for the reports again.
 */
export class UncleanRecovery {
  nextRoundAt: Millis = NEVER
  private readonly state: ControllerState
  private readonly log: Log | undefined
  /** The logs to ask each broker about. A queue is refilled only when it is empty, so offline replicas cannot starve the others. */
  private readonly requests = new Map<NodeId, PartitionKey[]>()
  private nextWarningAt: Millis = NEVER
  /** The broker epochs in which brokers have shown that they can report. Earlier releases cannot. */
  private readonly reporters = new Map<NodeId, Offset>()
  private waitingSince = new WeakMap<PartitionImage, Millis>()
  /** From the last round. */
  private waiting: readonly Waiting[] = []
  /** By partition name. */
  private readonly electedAt = new Map<string, Millis>()

  constructor(state: ControllerState, log?: Log) {
    this.state = state
    this.log = log
  }

  /** Takes the report from a heartbeat, and adds the next request to its response. Adds the findings to a request of `health`. */
  onDecided(now: Millis, command: ApiCommand, reply: ApiReply): ApiReply {
    if (command.api === 'listPartitionReassignments' && reply.api === command.api && healthRequestField.read(command.request) !== null) {
      const findings = [...(findingsField.read(reply.response)?.findings ?? []), ...this.waitFindings(), ...this.electionFindings(now)]
      return findings.length === 0
        ? reply
        : { ...reply, response: { ...reply.response, ...findingsField.write({ findings }, reply.response) } }
    }
    if (command.api !== 'brokerHeartbeat' || reply.api !== 'brokerHeartbeat' || this.state.index.withoutCandidates.size === 0) return reply
    const { brokerId: broker, brokerEpoch, currentMetadataOffset } = command.request
    // The backup heartbeat thread sends no offset, and cannot read the logs.
    if (reply.response.isFenced !== false || currentMetadataOffset < 0) return reply
    const report = logEndsField.read(command.request)
    if (report !== null) this.reporters.set(broker, brokerEpoch)
    const usable = report?.logs.filter((it) => this.state.reportedLogs.add({ ...it, broker, brokerEpoch })) ?? []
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
    this.waiting = []
    this.waitingSince = new WeakMap()
    this.requests.clear()
    reportedLogs.clear()
  }

  private recover(now: Millis, out: RecordBatch): void {
    const { state } = this
    const unreported = new Map<NodeId, PartitionKey[]>()
    const waiting = new Map<string, Waiting>()
    for (const { key, topic, partition } of partitionsAt(state, state.index.withoutCandidates.all())) {
      const awaited = awaitedReplicas(state, partition)
      for (const broker of awaited) addTo(unreported, broker, key)
      const obstacles = obstaclesOf(state, partition, awaited)
      if (obstacles.length === 0) this.logElection(now, key, electByLogs(state, topic, partition, out) ?? [])
      else if (!this.maybeElectDespite(now, topic, partition, obstacles, out)) {
        for (const obstacle of obstacles) {
          const cause = `${obstacle.kind} ${obstacle.brokers.join()}`
          if (!waiting.has(cause)) waiting.set(cause, { obstacle, keys: [] })
          waiting.get(cause)?.keys.push(key)
        }
      }
      if (out.size >= electionsPerRoundMax) break
    }
    this.waiting = [...waiting.values()]
    if (out.size > 0) this.nextRoundAt = now + busyRoundMs
    else this.maybeWarn(now)
    for (const [broker, keys] of unreported) {
      const canReport = isOdradekBroker(state.image.brokers.byId(broker)?.features ?? [])
      if (canReport && (this.requests.get(broker)?.length ?? 0) === 0) this.requests.set(broker, keys)
    }
  }

  /**
   * Stops waiting if the topic allows unclean elections, or if a broker of an earlier release keeps a sole replica, or the last ISR member
   * of a cluster without ELR, from leading. Returns whether it has elected a leader.
   */
  private maybeElectDespite(
    now: Millis,
    topic: TopicImage,
    partition: PartitionImage,
    obstacles: readonly Obstacle[],
    out: RecordBatch,
  ): boolean {
    const { state } = this
    const since = this.waitingSince.get(partition) ?? now
    // The wait begins when a replica can be asked.
    if (partition.replicas.some((it) => state.image.brokers.isActive(it))) this.waitingSince.set(partition, since)
    else this.waitingSince.delete(partition)
    if (now - since < reportWaitMs) return false
    const isAllowed = uncleanElectionAllowed(state, topic)
    const logs = isAllowed ? electByLogs(state, topic, partition, out) : null
    if (logs !== null) {
      this.logElection(now, partition, logs)
      return true
    }
    const cannotReport = (id: NodeId): boolean => this.reporters.get(id) !== state.image.brokers.byId(id)?.epoch
    if (!isAllowed && !obstacles.some(({ kind, brokers }) => kind === 'no report' && brokers.every(cannotReport))) return false
    const context = { ...changeContext(state, topic, partition), comparesLogs: () => false }
    const change = partitionChange(partition, { election: isAllowed ? 'unclean' : 'online' }, context)
    if (change === null) return false
    out.add('partitionChange', change)
    const name = this.nameOf(partition)
    const message = `Unclean leader election for ${name}: electing broker ${change.leader} without comparing the logs. Acknowledged records may be lost.`
    this.log?.write('warn', 'unclean-recovery', message, { partition: name })
    this.electedAt.set(name, now)
    return true
  }

  private logElection(now: Millis, key: PartitionKey, logs: readonly ReportedLog[]): void {
    const [best] = logs
    if (best === undefined) return
    const partition = this.nameOf(key)
    const ends = logs.map((it) => `${it.endOffset} (epoch ${it.lastEpoch}) on broker ${it.broker}`).join(', ')
    const message =
      `Unclean leader election for ${partition}: no replica is known to be complete, so electing broker ${best.broker}. ` +
      `Any records that were acknowledged from offset ${best.endOffset} on are lost. Log end offsets: ${ends}.`
    this.log?.write('warn', 'unclean-recovery', message, { partition, leader: best.broker, endOffset: best.endOffset })
    this.electedAt.set(partition, now)
  }

  private maybeWarn(now: Millis): void {
    if (this.nextWarningAt === NEVER) this.nextWarningAt = now + firstWarningMs
    if (now < this.nextWarningAt) return
    this.nextWarningAt = now + warningIntervalMs
    for (const { message, partitions } of this.waitFindings())
      this.log?.write('warn', 'unclean-recovery-waits', message, { partitions: partitions.length })
  }

  private waitFindings(): readonly NodeFinding[] {
    const isWaiting = (key: PartitionKey): boolean => (this.state.image.partition(key.topicId, key.partition)?.leader ?? 0) < 0
    return this.waiting.flatMap(({ obstacle, keys }) => {
      const partitions = keys.filter(isWaiting).map((it) => this.nameOf(it))
      if (partitions.length === 0) return []
      const message = `Cannot elect a leader for ${firstOf(partitions)}: ${adviceFor(obstacle)}, or accept data loss with an unclean leader election.`
      return { kind: 'unclean-recovery-waits', message, nodes: obstacle.brokers, partitions, isWarning: false }
    })
  }

  private electionFindings(now: Millis): readonly NodeFinding[] {
    for (const [name, at] of this.electedAt) if (now - at > electionReportedMs) this.electedAt.delete(name)
    const partitions = [...this.electedAt.keys()]
    if (partitions.length === 0) return []
    const message =
      `Acknowledged records of ${firstOf(partitions)} may be lost: in the last 24 hours, a leader was elected although no replica was known ` +
      "to be complete. The controller's log has the offsets, under unclean-recovery."
    return [{ kind: 'unclean-recovery', message, nodes: [], partitions, isWarning: true }]
  }

  private nameOf({ topicId, partition }: PartitionKey): string {
    return partitionName(this.state.image.topics.byId(topicId)?.name ?? topicId, partition)
  }
}

function firstOf(names: readonly string[]): string {
  return `${names[0]}${names.length > 1 ? ` and ${names.length - 1} more` : ''}`
}
