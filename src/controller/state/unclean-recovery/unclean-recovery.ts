import { addTo } from '../../../base/grouped.ts'
import type { Log } from '../../../base/ports.ts'
import { type Millis, NEVER, type NodeId, type Offset, partitionName } from '../../../base/units.ts'
import { replicaWaitKey, uncleanRecoveryKey } from '../../../config/tables/unclean-recovery.ts'
import type { PartitionImage } from '../../../metadata/partition-image.ts'
import { isOdradekBroker } from '../../../metadata/session-times.ts'
import type { TopicImage } from '../../../metadata/topics-image.ts'
import { findingsField, healthRequestField, type NodeFinding } from '../../../protocol/health-fields.ts'
import { logEndsField, logEndsRequestField, type RequestedLogs } from '../../../protocol/log-end-fields.ts'
import type { ApiCommand, ApiReply } from '../commands.ts'
import { partitionChange } from '../partitions/partition-change.ts'
import type { PartitionKey } from '../partitions/partition-index.ts'
import { electionsPerRoundMax } from '../settings.ts'
import { changeContext, clusterSetting, type ControllerState, partitionsAt, type RecordBatch, uncleanElectionAllowed } from '../state.ts'
import type { Comparison } from './compare-logs.ts'
import { comparisonOf, electByLogs } from './elect-by-logs.ts'
import { adviceFor, awaitedReplicas, awaitsActiveReplica, type Obstacle, obstaclesOf } from './obstacles.ts'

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
/** Multiplies `odradek.unclean.recovery.wait.ms` if the election may lose records, if most logs are missing, or if a missing broker is starting. */
const longWaitFactor = 10
/** How long `health` warns of an election. */
const electionReportedMs: Millis = 24 * 3_600_000

interface Waiting {
  readonly obstacle: Obstacle
  /** The latest election of these partitions; NEVER if they wait without limit. */
  until: Millis
  readonly keys: PartitionKey[]
}

/** When the conditions of a partition's timeouts began to hold; NEVER while they do not. */
interface Timers {
  /** A replica can be asked for its log. */
  askedAt: Millis
  /** The reports suffice for an election without the other replicas. */
  sufficientAt: Millis
  /** The election waits only for its winner to delete records. */
  decidedAt: Millis
}

type LogRequest = RequestedLogs[number] & { readonly state: PartitionImage }

/**
 * Gives a leader to the partitions without a replica that is known to be complete (decision 0013). Heartbeats carry the requests and reports of log ends.
 * Invariants:
 *
 *  1. An eligible replica that returns leads without a comparison.
 *  2. An election needs a current report from every replica.
 *  3. An election needs a replica that was last in sync and still has its directory. Otherwise the records may be on disks that are not mounted.
 *  4. A topic that allows unclean elections is exempt from 2 and 3 after `reportWaitMs`.
 *  5. A durable topic is exempt after `odradek.unclean.recovery.wait.ms`, if half of the replicas are back, and one of them is intact.
 *  6. Only the election is written to the metadata log. A new active controller asks for the reports again, and restarts the timeouts.
 */
export class UncleanRecovery {
  nextRoundAt: Millis = NEVER
  private readonly state: ControllerState
  private readonly log: Log | undefined
  /** The logs to ask each broker about. A queue is refilled only when it is empty, so offline replicas cannot starve the others. */
  private readonly requests = new Map<NodeId, LogRequest[]>()
  private nextWarningAt: Millis = NEVER
  /** The active brokers that have shown that they can report, with the time of their first report. Earlier releases cannot. */
  private readonly reporters = new Map<NodeId, { readonly brokerEpoch: Offset; readonly since: Millis }>()
  private timers = new WeakMap<PartitionImage, Timers>()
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
      const findings = [...(findingsField.read(reply.response)?.findings ?? []), ...this.waitFindings(now), ...this.electionFindings(now)]
      return findings.length === 0
        ? reply
        : { ...reply, response: { ...reply.response, ...findingsField.write({ findings }, reply.response) } }
    }
    if (command.api !== 'brokerHeartbeat' || reply.api !== 'brokerHeartbeat' || this.state.index.withoutCandidates.size === 0) return reply
    const { brokerId: broker, brokerEpoch, currentMetadataOffset } = command.request
    // The backup heartbeat thread sends no offset, and cannot read the logs.
    if (reply.response.isFenced !== false || currentMetadataOffset < 0) return reply
    const report = logEndsField.read(command.request)
    if (report !== null && this.reporters.get(broker)?.brokerEpoch !== brokerEpoch) this.reporters.set(broker, { brokerEpoch, since: now })
    const usable = report?.logs.filter((it) => this.state.reportedLogs.add({ ...it, broker, brokerEpoch })) ?? []
    if (usable.length > 0 || this.nextRoundAt === NEVER) this.nextRoundAt = Math.min(this.nextRoundAt, now + busyRoundMs)
    const queued = this.requests.get(broker)?.splice(0, logsPerHeartbeatMax) ?? []
    // After an unclean election, the offsets to delete could belong to other records.
    const partitions = queued.filter((it) => it.deleteBelow === 0 || this.state.image.partition(it.topicId, it.partition) === it.state)
    if (partitions.length === 0) return reply
    return { ...reply, response: { ...reply.response, ...logEndsRequestField.write({ partitions }, reply.response) } }
  }

  runRound(now: Millis, out: RecordBatch): void {
    const { index } = this.state
    const isNeeded = index.withoutCandidates.size > 0
    this.nextRoundAt = isNeeded ? now + Math.max(idleRoundMs, index.withoutCandidates.size * idleMsPerPartition) : NEVER
    if (isNeeded) this.recover(now, out)
    else this.reset()
  }

  reset(): void {
    this.nextWarningAt = NEVER
    this.waiting = []
    this.timers = new WeakMap()
    this.requests.clear()
    this.reporters.clear()
    this.state.reportedLogs.clear()
  }

  private recover(now: Millis, out: RecordBatch): void {
    const { state } = this
    const isEnabled = clusterSetting(state, uncleanRecoveryKey) === true
    const waitMs = Number(clusterSetting(state, replicaWaitKey))
    const finished = this.finishedReporters(now)
    const unreported = new Map<NodeId, LogRequest[]>()
    const waiting = new Map<string, Waiting>()
    for (const { key, topic, partition } of partitionsAt(state, state.index.withoutCandidates.all())) {
      if (!isEnabled && partition.lastIsr.complete.length === 0) continue
      const awaited = awaitedReplicas(state, partition)
      for (const broker of awaited) addTo(unreported, broker, { ...key, state: partition, deleteBelow: 0 })
      const obstacles = obstaclesOf(state, partition, awaited)
      const comparison = comparisonOf(state, topic, partition, finished)
      const mustDelete = comparison !== null && comparison.best.startOffset < comparison.startOffset
      if (mustDelete) addTo(unreported, comparison.best.broker, { ...key, state: partition, deleteBelow: comparison.startOffset })
      const timers = this.updateTimers(now, partition, comparison)
      const isAllowed = comparison !== null && (isEnabled || comparison.verdict !== 'lossy')
      const until = isAllowed && waitMs >= 0 ? timers.sufficientAt + this.waitFor(now, comparison, finished, waitMs) : NEVER
      const isOverdue = isEnabled && now >= timers.askedAt + reportWaitMs
      const mayBeUnclean = isOverdue && uncleanElectionAllowed(state, topic)
      if (isAllowed && (obstacles.length === 0 || now >= until || (mayBeUnclean && !awaitsActiveReplica(state, partition)))) {
        timers.decidedAt = Math.min(timers.decidedAt, now)
        // An earlier release deletes nothing, and a full disk cannot store the new log start offset.
        if (mustDelete && now < timers.decidedAt + reportWaitMs) continue
        electByLogs(state, topic, partition, comparison, out)
        this.logElection(now, key, comparison)
      } else if (!(isOverdue && until === NEVER && this.maybeElectWithoutLogs(now, topic, partition, obstacles, out))) {
        for (const obstacle of obstacles) addWaiting(waiting, obstacle, key, until)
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

  private updateTimers(now: Millis, partition: PartitionImage, comparison: Comparison | null): Timers {
    let timers = this.timers.get(partition)
    if (timers === undefined) this.timers.set(partition, (timers = { askedAt: NEVER, sufficientAt: NEVER, decidedAt: NEVER }))
    const canAsk = partition.replicas.some((it) => this.state.image.brokers.isActive(it))
    const away = (comparison?.missing ?? []).filter((id) => !this.reporters.has(id))
    const isSufficient = comparison !== null && comparison.intact.length > 0 && 2 * away.length <= partition.replicas.length
    timers.askedAt = canAsk ? Math.min(timers.askedAt, now) : NEVER
    timers.sufficientAt = isSufficient ? Math.min(timers.sufficientAt, now) : NEVER
    return timers
  }

  private waitFor(now: Millis, { verdict, missing, logs }: Comparison, finished: readonly NodeId[], waitMs: Millis): Millis {
    const isStarting = (id: NodeId): boolean => {
      const broker = this.state.image.brokers.byId(id)
      return broker?.fenced === true && this.state.sessions.isAlive(now, id, broker.epoch)
    }
    const isMinority = logs.filter((it) => !missing.includes(it.broker)).length < missing.length
    if (verdict === 'lossy' || isMinority || missing.some(isStarting)) return longWaitFactor * waitMs
    return missing.every((id) => finished.includes(id)) ? Math.min(waitMs, reportWaitMs) : waitMs
  }

  /** The brokers that have had the time to report, so that their other logs are corrupt or offline. */
  private finishedReporters(now: Millis): readonly NodeId[] {
    const { brokers } = this.state.image
    for (const [id, it] of this.reporters)
      if (!brokers.isActive(id) || brokers.byId(id)?.epoch !== it.brokerEpoch) this.reporters.delete(id)
    return [...this.reporters].flatMap(([id, { since }]) => (now >= since + reportWaitMs ? id : []))
  }

  /**
   * Stops waiting if the topic allows unclean elections, or if a broker of an earlier release keeps a sole replica, or the last ISR member
   * of a cluster without ELR, from leading. Returns whether it has elected a leader.
   */
  private maybeElectWithoutLogs(
    now: Millis,
    topic: TopicImage,
    partition: PartitionImage,
    obstacles: readonly Obstacle[],
    out: RecordBatch,
  ): boolean {
    const { state } = this
    const isAllowed = uncleanElectionAllowed(state, topic)
    if (!isAllowed && !obstacles.some(({ kind, brokers }) => kind === 'no report' && !brokers.some((id) => this.reporters.has(id))))
      return false
    const context = { ...changeContext(state, topic, partition), comparesLogs: () => false, tracksLastIsr: false }
    const change = partitionChange(partition, { election: isAllowed ? 'unclean' : 'online' }, context)
    if (change?.leader === undefined || change.leader < 0) return false
    out.add('partitionChange', change)
    const name = this.nameOf(partition)
    const message = `Unclean leader election for ${name}: electing broker ${change.leader} without comparing the logs. Acknowledged records may be lost.`
    this.log?.write('warn', 'unclean-recovery', message, { partition: name })
    this.electedAt.set(name, now)
    return true
  }

  private logElection(now: Millis, key: PartitionKey, { best, logs, missing, situation, verdict }: Comparison): void {
    const partition = this.nameOf(key)
    const ends = logs.map((it) => `${it.endOffset} (epoch ${it.lastEpoch}) on broker ${it.broker}`).join(', ')
    const fields = { partition, leader: best.broker, endOffset: best.endOffset, situation }
    if (verdict !== 'lossy') {
      const without = missing.length === 0 ? '' : `, without the log of broker ${missing.join(' and ')}`
      const text = `Electing broker ${best.broker} as leader of ${partition}${without}. The in-sync replicas fsynced their records, and show no loss. Log end offsets: ${ends}.`
      if (verdict === 'complete') this.log?.write('info', 'logs-compared', text, fields)
      else this.log?.write('warn', 'logs-compared-partially', text, fields)
      return
    }
    const message =
      `Unclean leader election for ${partition}: no replica is known to be complete, so electing broker ${best.broker}. ` +
      `Any records that were acknowledged from offset ${best.endOffset} on are lost. Log end offsets: ${ends}.`
    this.log?.write('warn', 'unclean-recovery', message, fields)
    this.electedAt.set(partition, now)
  }

  private maybeWarn(now: Millis): void {
    if (this.nextWarningAt === NEVER) this.nextWarningAt = now + firstWarningMs
    if (now < this.nextWarningAt) return
    this.nextWarningAt = now + warningIntervalMs
    for (const { message, partitions } of this.waitFindings(now))
      this.log?.write('warn', 'unclean-recovery-waits', message, { partitions: partitions.length })
  }

  private waitFindings(now: Millis): readonly NodeFinding[] {
    const isWaiting = (key: PartitionKey): boolean => (this.state.image.partition(key.topicId, key.partition)?.leader ?? 0) < 0
    return this.waiting.flatMap(({ obstacle, keys, until }) => {
      const partitions = keys.filter(isWaiting).map((it) => this.nameOf(it))
      if (partitions.length === 0) return []
      const seconds = Math.max(1, Math.ceil((until - now) / 1_000))
      const otherwise =
        until === NEVER ? 'accept data loss with an unclean leader election' : `wait ${seconds} s for an election among the other replicas`
      const message = `Cannot elect a leader for ${firstOf(partitions)}: ${adviceFor(obstacle)}, or ${otherwise}.`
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

function addWaiting(byCause: Map<string, Waiting>, obstacle: Obstacle, key: PartitionKey, until: Millis): void {
  const cause = `${obstacle.kind} ${obstacle.brokers.join()} ${until === NEVER}`
  let waiting = byCause.get(cause)
  if (waiting === undefined) byCause.set(cause, (waiting = { obstacle, until, keys: [] }))
  waiting.until = Math.max(waiting.until, until)
  waiting.keys.push(key)
}

function firstOf(names: readonly string[]): string {
  return `${names[0]}${names.length > 1 ? ` and ${names.length - 1} more` : ''}`
}
