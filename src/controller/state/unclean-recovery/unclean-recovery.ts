import { unreachable } from '../../../base/assert.ts'
import type { Log } from '../../../base/ports.ts'
import { type Millis, NEVER, type NodeId, type Offset, partitionName } from '../../../base/units.ts'
import { replicaWaitKey, uncleanRecoveryKey } from '../../../config/tables/unclean-recovery.ts'
import type { PartitionImage } from '../../../metadata/partition-image.ts'
import { isOdradekBroker } from '../../../metadata/session-times.ts'
import type { TopicImage } from '../../../metadata/topics-image.ts'
import { findingsField, healthRequestField, type NodeFinding } from '../../../protocol/health-fields.ts'
import { logEndsField, logEndsRequestField, type RequestedLogs } from '../../../protocol/log-end-fields.ts'
import { uncleanElectionCommand } from '../../../protocol/unclean-election-command.ts'
import type { ApiCommand, ApiReply, ControllerRequest } from '../commands.ts'
import { partitionChange } from '../partitions/partition-change.ts'
import type { PartitionKey } from '../partitions/partition-index.ts'
import { electionsPerRoundMax } from '../settings.ts'
import { changeContext, clusterSetting, type ControllerState, partitionsAt, type RecordBatch, uncleanElectionAllowed } from '../state.ts'
import type { Comparison } from './compare-logs.ts'
import { comparisonOf, electByLogs } from './elect-by-logs.ts'
import {
  mustDelete,
  noTimers,
  type ReasonToElect,
  type Replica,
  reportWaitMs,
  timeElection,
  type Timers,
  type Timing,
  type TimingFacts,
} from './election-timing.ts'
import { adviceFor, awaitedReplicas, hasInSyncDirectory, type Obstacle, obstaclesOf, replicasWithoutDirectory } from './obstacles.ts'

/** A report of this many logs has 100 KB. */
export const logsPerHeartbeatMax = 2_000
/** The time between rounds while reports arrive or elections remain, and otherwise. */
const busyRoundMs: Millis = 100
const idleRoundMs: Millis = 1_000
/** A round visits every waiting partition, so many of them make idle rounds rarer. */
const idleMsPerPartition = 0.2
const firstWarningMs: Millis = 10_000
const warningIntervalMs: Millis = 60_000
/** How long `health` warns of an election. */
const electionReportedMs: Millis = 24 * 3_600_000

interface Waiting {
  readonly obstacle: Obstacle
  /** The latest election of these partitions; NEVER if they wait without limit. */
  until: Millis
  readonly keys: PartitionKey[]
}

interface Leaderless {
  readonly key: PartitionKey
  readonly topic: TopicImage
  readonly partition: PartitionImage
}

/** The facts that all partitions of a round share. */
type Round = Pick<TimingFacts, 'now' | 'isEnabled' | 'waitMs'>

interface Reporter {
  readonly brokerEpoch: Offset
  readonly firstReportAt: Millis
  lastHeartbeatAt: Millis
}

type LogRequest = RequestedLogs[number] & { readonly state: PartitionImage }

const noRequests: readonly LogRequest[] = []

/**
 * Gives a leader to the partitions without a replica that is known to be complete (decision 0013). Heartbeats carry the requests and reports of log ends.
 * Each round asks `compareLogs` for the winner, and `timeElection` whether to elect it now.
 *
 * An eligible replica that returns leads without a comparison. Only the election is written to the metadata log, so a new active controller
 * asks for the reports again, and restarts the timeouts.
 */
export class UncleanRecovery {
  nextRoundAt: Millis = NEVER
  private readonly state: ControllerState
  private readonly log: Log | undefined
  /** The logs to ask each broker about. A queue is refilled only when it is empty, so offline replicas cannot starve the others. */
  private readonly requests = new Map<NodeId, LogRequest[]>()
  private nextWarningAt: Millis = NEVER
  /** The active brokers that have shown that they can report. Kafka cannot. */
  private readonly reporters = new Map<NodeId, Reporter>()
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
    if (command.api === 'listPartitionReassignments' && reply.api === command.api) {
      if (healthRequestField.read(command.request) === null) return reply
      const findings = [...(findingsField.read(reply.response)?.findings ?? []), ...this.waitFindings(now), ...this.electionFindings(now)]
      if (findings.length === 0) return reply
      return { ...reply, response: { ...reply.response, ...findingsField.write({ findings }, reply.response) } }
    }
    if (command.api === 'brokerHeartbeat' && reply.api === command.api) {
      const partitions = reply.response.isFenced === false ? this.onHeartbeat(now, command.request) : noRequests
      if (partitions.length === 0) return reply
      return { ...reply, response: { ...reply.response, ...logEndsRequestField.write({ partitions }, reply.response) } }
    }
    return reply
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

  /** Stores the report of an unfenced broker, and returns the logs to ask it about next. */
  private onHeartbeat(now: Millis, request: ControllerRequest<'brokerHeartbeat'>): readonly LogRequest[] {
    const { index, image, reportedLogs } = this.state
    const { brokerId: broker, brokerEpoch } = request
    if (index.withoutCandidates.size === 0) return noRequests
    // The backup heartbeat thread sends no offset, and cannot read the logs.
    if (request.currentMetadataOffset < 0) return noRequests
    const report = logEndsField.read(request)
    const reporter = this.reporters.get(broker)
    if (reporter?.brokerEpoch === brokerEpoch) reporter.lastHeartbeatAt = now
    else if (report !== null) this.reporters.set(broker, { brokerEpoch, firstReportAt: now, lastHeartbeatAt: now })
    const usable = report?.logs.filter((it) => reportedLogs.add({ ...it, broker, brokerEpoch })) ?? []
    if (usable.length > 0 || this.nextRoundAt === NEVER) this.nextRoundAt = Math.min(this.nextRoundAt, now + busyRoundMs)
    const queued = this.requests.get(broker)?.splice(0, logsPerHeartbeatMax) ?? []
    // After an unclean election, the offsets to delete could belong to other records.
    return queued.filter((it) => it.deleteBelow === 0 || image.partition(it.topicId, it.partition) === it.state)
  }

  private recover(now: Millis, out: RecordBatch): void {
    const { state } = this
    const isEnabled = clusterSetting(state, uncleanRecoveryKey) === true
    const round = { now, isEnabled, waitMs: Number(clusterSetting(state, replicaWaitKey)) }
    this.forgetGoneReporters()
    const requests = new Map<NodeId, LogRequest[]>()
    const waiting = new Map<string, Waiting>()
    for (const leaderless of partitionsAt(state, state.index.withoutCandidates.all())) {
      const { key, partition } = leaderless
      // Every verdict would be lossy, so the choice is the operator's.
      if (!isEnabled && partition.lastIsr.complete.length === 0) continue
      const facts = this.factsOf(leaderless, round)
      addRequests(requests, leaderless, facts.comparison)
      const { timing, timers } = timeElection(facts, this.timers.get(partition) ?? noTimers)
      this.timers.set(partition, timers)
      const until = this.act(now, leaderless, timing, out)
      if (until !== null) for (const obstacle of obstaclesOf(state, partition)) addWaiting(waiting, obstacle, key, until)
      if (out.size >= electionsPerRoundMax) break
    }
    this.waiting = [...waiting.values()]
    if (out.size > 0) this.nextRoundAt = now + busyRoundMs
    else this.maybeWarn(now)
    this.refillRequests(requests)
  }

  private factsOf({ topic, partition }: Leaderless, round: Round): TimingFacts {
    const { state } = this
    const awaited = awaitedReplicas(state, partition)
    const { askedAt } = this.timers.get(partition) ?? noTimers
    const replicas = partition.replicas.map((broker) => ({
      broker,
      status: this.statusOf(broker, round),
      reporting: this.reportingOf(broker, askedAt),
      isAwaited: awaited.includes(broker),
    }))
    const finished = replicas.filter((it) => it.reporting === 'finished').map((it) => it.broker)
    state.reportedLogs.setFinished(partition, finished)
    return {
      now: round.now,
      replicas,
      comparison: comparisonOf(state, topic, partition, finished),
      hasInSyncDirectory: hasInSyncDirectory(state, partition),
      hasAllDirectories: replicasWithoutDirectory(state, partition).length === 0,
      isEnabled: round.isEnabled,
      waitMs: round.waitMs,
      allowsUnclean: uncleanElectionAllowed(state, topic),
    }
  }

  private statusOf(id: NodeId, { now }: Round): Replica['status'] {
    const { image, sessions } = this.state
    if (image.brokers.isActive(id)) return 'active'
    const broker = image.brokers.byId(id)
    return broker?.fenced === true && sessions.isAlive(now, id, broker.epoch) ? 'starting' : 'down'
  }

  /** A dead broker reports nothing either, so only a heartbeat shows that a broker has had the time. */
  private reportingOf(id: NodeId, askedAt: Millis): Replica['reporting'] {
    const reporter = this.reporters.get(id)
    if (reporter === undefined) return 'none'
    return reporter.lastHeartbeatAt >= Math.max(reporter.firstReportAt, askedAt) + reportWaitMs ? 'finished' : 'begun'
  }

  /** Returns how long the partition waits for its replicas at most, or null if it waits for none. */
  private act(now: Millis, leaderless: Leaderless, timing: Timing, out: RecordBatch): Millis | null {
    switch (timing.situation) {
      case 'all-reported':
      case 'wait-expired':
      case 'unclean-allowed':
        electByLogs(this.state, leaderless.topic, leaderless.partition, timing.comparison, out)
        this.logElection(now, leaderless.key, timing.comparison, timing.situation)
        return null
      case 'winner-deletes':
        return null
      case 'unclean-without-logs':
      case 'cannot-report':
        return this.maybeElectWithoutLogs(now, leaderless, timing.situation, out) ? null : NEVER
      case 'waiting':
        return timing.until
      default:
        return unreachable(timing)
    }
  }

  private refillRequests(requests: ReadonlyMap<NodeId, LogRequest[]>): void {
    for (const [broker, logs] of requests) {
      const canReport = isOdradekBroker(this.state.image.brokers.byId(broker)?.features ?? [])
      if (canReport && (this.requests.get(broker)?.length ?? 0) === 0) this.requests.set(broker, logs)
    }
  }

  private forgetGoneReporters(): void {
    const { brokers } = this.state.image
    for (const [id, it] of this.reporters)
      if (!brokers.isActive(id) || brokers.byId(id)?.epoch !== it.brokerEpoch) this.reporters.delete(id)
  }

  /** Elects as Kafka does, from the metadata alone. Returns whether that has found a leader. */
  private maybeElectWithoutLogs(
    now: Millis,
    { topic, partition }: Leaderless,
    timing: 'unclean-without-logs' | 'cannot-report',
    out: RecordBatch,
  ): boolean {
    const { state } = this
    const context = { ...changeContext(state, topic, partition), comparesLogs: () => false, tracksLastIsr: false }
    const change = partitionChange(partition, { election: timing === 'unclean-without-logs' ? 'unclean' : 'online' }, context)
    if (change?.leader === undefined || change.leader < 0) return false
    out.add('partitionChange', change)
    const name = this.nameOf(partition)
    const message = `Unclean leader election for ${name}: electing broker ${change.leader} without comparing the logs. Acknowledged records may be lost.`
    this.log?.write('warn', 'unclean-recovery', message, { partition: name, timing })
    this.electedAt.set(name, now)
    return true
  }

  private logElection(
    now: Millis,
    key: PartitionKey,
    { best, logs, missing, situation, verdict }: Comparison,
    timing: ReasonToElect,
  ): void {
    const partition = this.nameOf(key)
    const ends = logs.map((it) => `${it.endOffset} (epoch ${it.lastEpoch}) on broker ${it.broker}`).join(', ')
    const fields = { partition, leader: best.broker, endOffset: best.endOffset, situation, timing }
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
        until === NEVER
          ? `accept the loss of records with "${uncleanElectionCommand(partitions)}"`
          : `wait ${seconds} s for an election among the other replicas`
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

function addRequests(byBroker: Map<NodeId, LogRequest[]>, { key, partition }: Leaderless, comparison: Comparison | null): void {
  // A broker without the log is asked too, because only its response shows that it is back.
  const unreported = partition.replicas.filter((broker) => comparison?.logs.some((it) => it.broker === broker) !== true)
  for (const broker of unreported) byBroker.getOrInsert(broker, []).push({ ...key, state: partition, deleteBelow: 0 })
  // A log may delete records before it is certain to win, because another replica has deleted them already.
  if (comparison !== null && mustDelete(comparison))
    byBroker.getOrInsert(comparison.best.broker, []).push({ ...key, state: partition, deleteBelow: comparison.startOffset })
}

function addWaiting(byCause: Map<string, Waiting>, obstacle: Obstacle, key: PartitionKey, until: Millis): void {
  const cause = `${obstacle.kind} ${obstacle.brokers.join()} ${until === NEVER}`
  const waiting = byCause.getOrInsertComputed(cause, () => ({ obstacle, until, keys: [] }))
  waiting.until = Math.max(waiting.until, until)
  waiting.keys.push(key)
}

function firstOf(names: readonly string[]): string {
  return `${names[0]}${names.length > 1 ? ` and ${names.length - 1} more` : ''}`
}
