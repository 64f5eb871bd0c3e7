import type { Clock } from '../../base/ports.ts'
import type { Epoch, Millis, Offset, Timestamp } from '../../base/units.ts'
import { type WindowSummary, WindowedStat } from '../../base/windowed-stat.ts'
import type { ControllerCommand } from '../../controller/state/commands.ts'
import type { ClusterImage } from '../image.ts'
import { RECOVERING, uncleanEpochField } from '../partition-image.ts'
import type { MetadataRecord } from '../record-types.ts'
import { type Distribution, distributionOf, Histogram } from '../../base/metrics/histogram.ts'
import type { CommittedBatch, QuorumLeader } from './metadata-quorum.ts'

/** The counters cover the life of the process. */
export interface ControllerCounts {
  readonly uncleanElections: number
  /** 0 before the first. */
  readonly lastUncleanElectionAt: Timestamp
  readonly electionsFromElr: number
  readonly partialElections: number
  readonly expiredSessions: number
  readonly brokerExclusions: number
  readonly newActiveControllers: number
  /** From appending a batch that elects partition leaders to its commit. */
  readonly leaderElectionMs: Distribution
  /** From submitting a command to its decision. */
  readonly queueTimeMs: Distribution
  /** From appending a batch to its commit. */
  readonly commitLatencyMs: WindowSummary
  /** How long this node knew no quorum leader. */
  readonly electionLatencyMs: WindowSummary
  readonly appendedRecords: WindowSummary
  readonly fetchedRecords: WindowSummary
}

interface Elections {
  all: number
  unclean: number
  fromElr: number
  partial: number
}

interface Uncommitted {
  readonly lastOffset: Offset
  readonly appendedAt: Millis
  readonly elections: Elections
}

/** Measures one controller. Partition elections count once they are committed, and only on the controller that decided them. */
export class ControllerStats {
  /** The append time of the latest committed batch. */
  lastAppendTime: Timestamp = -1
  private readonly clock: Clock
  private readonly totals = {
    uncleanElections: 0,
    electionsFromElr: 0,
    partialElections: 0,
    expiredSessions: 0,
    brokerExclusions: 0,
    newActiveControllers: 0,
  }
  private readonly commitLatencyMs = new WindowedStat()
  private readonly electionLatencyMs = new WindowedStat()
  private readonly appendedRecords = new WindowedStat()
  private readonly fetchedRecords = new WindowedStat()
  private readonly queueTimeMs = new Histogram()
  private readonly leaderElectionMs = new Histogram()
  private readonly submittedAt = new WeakMap<ControllerCommand, Millis>()
  private uncommitted: Uncommitted[] = []
  /** Batches below this offset are delivered again after a resignation, and must not count twice. */
  private deliveredEnd: Offset = 0
  private lastUncleanElectionAt: Timestamp = 0
  private leaderEpoch: Epoch = -1
  private leaderlessSince: Millis | null

  constructor(clock: Clock) {
    this.clock = clock
    this.leaderlessSince = clock.mono()
  }

  /** Called before the records are replayed, so `image` is the previous state. */
  onAppended(records: readonly MetadataRecord[], image: ClusterImage, lastOffset: Offset): void {
    const now = this.clock.mono()
    this.appendedRecords.record(now, records.length)
    this.uncommitted.push({ lastOffset, appendedAt: now, elections: electionsIn(records, image) })
  }

  onCommitted({ baseOffset, lastOffset, appendTime }: Omit<CommittedBatch, 'values' | 'epoch'>, isActive: boolean): void {
    const now = this.clock.mono()
    this.lastAppendTime = appendTime
    if (!isActive && lastOffset >= this.deliveredEnd) this.fetchedRecords.record(now, lastOffset - baseOffset + 1)
    this.deliveredEnd = Math.max(this.deliveredEnd, lastOffset + 1)
    for (let first = this.uncommitted[0]; first !== undefined && first.lastOffset <= lastOffset; first = this.uncommitted[0]) {
      this.uncommitted.shift()
      this.commitLatencyMs.record(now, now - first.appendedAt)
      if (first.elections.all > 0) this.leaderElectionMs.record(now - first.appendedAt, now)
      this.totals.uncleanElections += first.elections.unclean
      if (first.elections.unclean > 0) this.lastUncleanElectionAt = this.clock.wall()
      this.totals.electionsFromElr += first.elections.fromElr
      this.totals.partialElections += first.elections.partial
    }
  }

  /** The uncommitted records were dropped, or this node resigned. */
  onRolledBack(): void {
    this.uncommitted = []
  }

  onLeaderChange({ id, epoch }: QuorumLeader): void {
    const now = this.clock.mono()
    if (id < 0) {
      this.leaderlessSince ??= now
      return
    }
    if (epoch > this.leaderEpoch) {
      this.leaderEpoch = epoch
      this.totals.newActiveControllers += 1
      if (this.leaderlessSince !== null) this.electionLatencyMs.record(now, now - this.leaderlessSince)
    }
    this.leaderlessSince = null
  }

  onSubmitted(command: ControllerCommand): void {
    this.submittedAt.set(command, this.clock.mono())
  }

  onDecide(command: ControllerCommand): void {
    const now = this.clock.mono()
    this.queueTimeMs.record(now - (this.submittedAt.get(command) ?? now), now)
  }

  onSessionExpired(): void {
    this.totals.expiredSessions += 1
  }

  onBrokerExcluded(): void {
    this.totals.brokerExclusions += 1
  }

  counts(): ControllerCounts {
    const now = this.clock.mono()
    return {
      ...this.totals,
      lastUncleanElectionAt: this.lastUncleanElectionAt,
      leaderElectionMs: distributionOf(this.leaderElectionMs, now),
      queueTimeMs: distributionOf(this.queueTimeMs, now),
      commitLatencyMs: this.commitLatencyMs.summary(now),
      electionLatencyMs: this.electionLatencyMs.summary(now),
      appendedRecords: this.appendedRecords.summary(now),
      fetchedRecords: this.fetchedRecords.summary(now),
    }
  }
}

/**
 * An unclean election picks a leader outside the ISR and the ELR, and leaves the partition RECOVERING. The first condition alone is not
 * enough: one record can complete a reassignment by adding a replica to the ISR and electing it.
 */
function electionsIn(records: readonly MetadataRecord[], image: ClusterImage): Elections {
  const elections = { all: 0, unclean: 0, fromElr: 0, partial: 0 }
  for (const record of records) {
    // `electByLogs` names the next epoch in advance.
    if (record.type === 'partition' && uncleanEpochField.read(record.message)?.epoch === record.message.leaderEpoch + 1)
      elections.partial += 1
    if (record.type !== 'partitionChange' || record.message.leader < 0) continue
    const { topicId, partitionId, leader } = record.message
    const before = image.partition(topicId, partitionId)
    if (before === undefined || before.leader === leader) continue
    elections.all += 1
    if (before.isr.includes(leader)) continue
    const isRecovering = record.message.leaderRecoveryState === RECOVERING || before.leaderRecoveryState === RECOVERING
    if (before.eligibleLeaderReplicas.includes(leader)) elections.fromElr += 1
    else if (isRecovering) elections.unclean += 1
  }
  return elections
}
