import { limiterPerKind } from '../../../base/log-rate-limiter.ts'
import { quoted } from '../../../base/log-text.ts'
import { shareFamilies } from '../../../base/metrics/families/share-groups.ts'
import { labels, type MetricWriter } from '../../../base/metrics/writer.ts'
import type { Timer } from '../../../base/ports.ts'
import { TimeSlices } from '../../../base/time-slices.ts'
import type { Millis, Offset } from '../../../base/units.ts'
import { offsetForTimestamp } from '../../../log/both-tiers.ts'
import { isWritable } from '../../../metadata/mirrors.ts'
import { recoveryOffsetOf } from '../../../metadata/quorum-recovery.ts'
import type { ClientFinding } from '../../../protocol/client-findings.ts'
import { SHARE_STATE_TOPIC } from '../../../protocol/internal-topics.ts'
import { BrokerChannel } from '../../channels/broker-channel.ts'
import { findingPartitionsMax } from '../../client-state/recent-findings.ts'
import type { BrokerContext } from '../../context/broker-context.ts'
import type { HostedPartition } from '../../replicas/hosted-partition.ts'
import type { HostedPartitions } from '../../replicas/hosted-partitions.ts'
import { waitAtMost } from '../../../base/concurrency/bounded-waits.ts'
import { countRecords, isReadFailure, remoteReadMsMax } from './count-records.ts'
import { findShareGroups, type GroupDirectoryDeps } from './group-directory.ts'
import type { LostOffsets } from './lost-offsets.ts'
import type { Progress, ShareProgress } from './share-progress.ts'
import { timerDelayMs } from '../../../protocol/queues/job-timers.ts'
import { queueOfTimerTopic } from '../../metadata/queues.ts'
import type { TimerPosition, TimerProgress } from './timer-progress.ts'
import { mirrorStateOf, tiersOf } from '../../replicas/features/replica-features.ts'

type Context = Pick<BrokerContext, 'ports' | 'config' | 'view' | 'links' | 'settings' | 'retention'>

interface ShareRetentionDeps extends Pick<GroupDirectoryDeps, 'groups'> {
  readonly hosted: HostedPartitions
  readonly progress: ShareProgress
  readonly timers: TimerProgress
  readonly lost: LostOffsets
  /** Until this time, no other broker can have taken over this broker's partitions. */
  leaseUntil(): Millis
}

interface GroupPartition {
  readonly groupId: string
  readonly hosted: HostedPartition
}

/** Records are at risk once they have used this part of the topic's retention. */
const riskFraction = 0.5
/** A slow coordinator must not make this broker look unresponsive to `health`. */
const healthWaitMsMax: Millis = 500
/** `health` reuses a result for this multiple of the time that its round took. The console asks every few seconds. */
const reuseFactor = 10
const reuseMsMax: Millis = 30_000
const intervalMinMs: Millis = 100
/** A round that has taken longer deletes no more, because its list of groups is too old. */
const groupListMsMax: Millis = 10_000
const concurrentPartitionsMax = 32
/** Enough to get past the markers before the first record. */
const oldestSearchBytes = 256 * 1024
const findingGroupsMax = 20
/** A running backup may have read a mover's position before the move, and then still needs the record. */
const movedKeepMs: Millis = 3_600_000
const logIntervalMs: Millis = 3_600_000

/**
 * Relates retention to share groups, on the partitions that this broker leads (decision 0168). Each round finds the groups of each
 * partition, reads their stored state, warns of unfinished records that retention will delete, and applies
 * `odradek.share.finished.retention.ms`.
 *
 *  1. The log start offset never passes the stored start offset of a group, so a record that waits for its dead letter stays too.
 *  2. Nothing is deleted unless all coordinators responded, the partition has a group, and each of its groups has started.
 *  3. In a timer topic, only the mover group counts. The log start offset passes neither its position, nor an earlier one (decision 0188).
 */
export class ShareRetention {
  private readonly context: Context
  private readonly deps: ShareRetentionDeps
  private readonly channel: BrokerChannel
  private readonly logLimiterOf = limiterPerKind(logIntervalMs)
  private readonly earlierPositions = new WeakMap<HostedPartition, TimerPosition & { readonly seenAt: Millis }>()
  private atRisk: readonly GroupPartition[] = []
  private round: Promise<void> | null = null
  private reusableUntil: Millis = -Infinity
  private timer: Timer | null = null
  private isStopped = false

  constructor(context: Context, deps: ShareRetentionDeps) {
    this.context = context
    this.deps = deps
    this.channel = new BrokerChannel(context, 'sharePersister')
  }

  start(): void {
    if (this.isStopped) return
    const intervalMs = Math.max(intervalMinMs, this.context.config.logRetentionCheckIntervalMs)
    this.timer = this.context.ports.clock.after(intervalMs, () => void this.run().then(() => this.start()), intervalMs / 8)
  }

  stop(): void {
    this.isStopped = true
    this.timer?.cancel()
    this.channel.close()
  }

  /** Runs a round, or joins the current one. */
  run(): Promise<void> {
    this.round ??= this.checkAll()
      .catch((error: unknown) => this.context.ports.containedErrors.report('task', 'Failed to check the retention of share groups', error))
      .finally(() => (this.round = null))
    return this.round
  }

  /** Returns the previous result if a round takes too long. */
  async findings(): Promise<readonly ClientFinding[]> {
    const { clock } = this.context.ports
    if (clock.mono() >= this.reusableUntil) await waitAtMost(clock, healthWaitMsMax, this.run())
    const byGroup = <T extends GroupPartition>(all: readonly T[]) => [...Map.groupBy(all, (it) => it.groupId)].slice(0, findingGroupsMax)
    const names = (own: readonly GroupPartition[]): string[] => own.slice(0, findingPartitionsMax).map((it) => it.hosted.name)
    return [
      ...byGroup(this.atRisk).map(([subject, own]) => ({ kind: 'share-records-expiring' as const, subject, partitions: names(own) })),
      ...byGroup(this.deps.lost.recent()).map(([subject, own]) => {
        const count = own.reduce((sum, it) => sum + it.count, 0)
        return { kind: 'share-records-lost' as const, subject: `${count} ${subject}`, partitions: names(own) }
      }),
    ]
  }

  collectMetrics(writer: MetricWriter): void {
    this.deps.lost.collectMetrics(writer)
    for (const { groupId, hosted } of this.atRisk)
      writer.add(shareFamilies.expiring, 1, labels({ group: groupId, topic: hosted.topic, partition: hosted.partition }))
  }

  private async checkAll(): Promise<void> {
    const { ports, config, view } = this.context
    const { hosted, groups, progress, lost } = this.deps
    const { clock } = ports
    const startedAt = clock.mono()
    const { groupIds, isComplete } =
      view.image.topics.byName(SHARE_STATE_TOPIC) === undefined
        ? { groupIds: undefined, isComplete: false }
        : await findShareGroups({ nodeId: config.nodeId, view, groups, brokers: this.channel })
    const groupsOf = (it: HostedPartition): string[] => [...new Set([...(groupIds?.get(it.topicId) ?? []), ...progress.queueGroupsOf(it)])]
    const mayDelete = (): boolean => isComplete && clock.mono() < Math.min(startedAt + groupListMsMax, this.deps.leaseUntil())
    const served = [...hosted.all()].filter((it) => this.isServed(it))
    const pending = served.filter((it) => !this.isTimerPartition(it))
    const atRisk: GroupPartition[] = []
    const slices = new TimeSlices(clock)
    const work = async (): Promise<void> => {
      for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
        const own = groupsOf(next)
        if (own.length > 0) atRisk.push(...(await this.check(next, own, mayDelete)))
        if (slices.isOver) await slices.next()
      }
    }
    await Promise.all(Array.from({ length: Math.min(pending.length, concurrentPartitionsMax) }, work))
    this.atRisk = atRisk
    await this.checkTimers(served.filter((it) => this.isTimerPartition(it)))
    this.reusableUntil = clock.mono() + Math.min(reuseMsMax, (clock.mono() - startedAt) * reuseFactor)
    lost.retain((groupId, it) => hosted.peek(it.topicId, it.partition) === it && (!isComplete || groupsOf(it).includes(groupId)))
    for (const { groupId, hosted: partition } of atRisk.slice(0, 1)) {
      const message = `Share group ${quoted(groupId)} has unfinished records in ${partition.name} that have used half of the topic's retention (${atRisk.length} such share-partition(s) on this broker). Add consumers, or raise retention.ms and retention.bytes.`
      if (this.logLimiterOf('expiring').admit(clock.mono())) ports.log.write('warn', 'share-records-expiring', message, { groupId })
    }
  }

  /** A mirror topic follows the log start offset of its source. */
  private isServed(hosted: HostedPartition): boolean {
    const isHosted = this.deps.hosted.peek(hosted.topicId, hosted.partition) === hosted
    return !this.isStopped && isHosted && hosted.isLeader && hosted.log.failure === null && isWritable(mirrorStateOf(hosted))
  }

  /** Returns the groups whose records are at risk. */
  private async check(hosted: HostedPartition, groupIds: readonly string[], mayDelete: () => boolean): Promise<GroupPartition[]> {
    const { leaderEpoch } = hosted.replica
    const atRisk: GroupPartition[] = []
    try {
      if (!this.isServed(hosted)) return []
      // The states are read last, which leaves an offset reset the least time to overtake the deletion.
      const expiredBelow = mayDelete() ? await this.expiredBelow(hosted) : 0
      const all = await Promise.all(groupIds.map(async (groupId) => ({ groupId, progress: await this.deps.progress.of(groupId, hosted) })))
      if (!this.isServed(hosted)) return []
      const finishedBelow = all.reduce((least, it) => Math.min(least, it.progress?.finishedBelow ?? 0), expiredBelow)
      if (mayDelete() && hosted.replica.leaderEpoch === leaderEpoch && !this.isTimerPartition(hosted))
        this.deleteBelow(hosted, finishedBelow, 'all share groups have finished the earlier records')
      for (const { groupId, progress } of all) {
        const wasAtRisk = (): boolean => this.atRisk.some((it) => it.hosted === hosted && it.groupId === groupId)
        if (progress === null ? wasAtRisk() : await this.isAtRisk(hosted, progress)) atRisk.push({ groupId, hosted })
      }
    } catch (error) {
      this.onFailure(hosted, error)
    }
    return atRisk
  }

  /** The log reports its own failures, and the next round tries again. */
  private onFailure(hosted: HostedPartition, error: unknown): void {
    if (!isReadFailure(error) && this.isServed(hosted))
      this.context.ports.containedErrors.report('task', `Failed to check the share groups of ${hosted.name}`, error)
  }

  private isTimerPartition({ topic }: HostedPartition): boolean {
    return queueOfTimerTopic(this.context.view.image, topic) !== null
  }

  private async checkTimers(partitions: readonly HostedPartition[]): Promise<void> {
    const { clock } = this.context.ports
    const validUntil = clock.mono() + groupListMsMax
    const slices = new TimeSlices(clock)
    for (const position of await this.deps.timers.positionsOf(partitions)) {
      await this.deleteMoved(position, validUntil).catch((error: unknown) => this.onFailure(position.hosted, error))
      if (slices.isOver) await slices.next()
    }
  }

  private async deleteMoved(position: TimerPosition, validUntil: Millis): Promise<void> {
    const { clock } = this.context.ports
    const { hosted, leaderEpoch } = position
    const mayDelete = (): boolean =>
      this.isServed(hosted) && hosted.replica.leaderEpoch === leaderEpoch && clock.mono() < Math.min(validUntil, this.deps.leaseUntil())
    if (!mayDelete()) return
    const earlier = this.earlierPositions.get(hosted)
    const isComparable = earlier !== undefined && earlier.leaderEpoch === leaderEpoch && earlier.offset <= position.offset
    const keepMs = Math.min(movedKeepMs, this.context.settings.of(hosted.topic).topic.timersRetentionMs)
    if (isComparable && clock.mono() < earlier.seenAt + keepMs) return
    this.earlierPositions.set(hosted, { ...position, seenAt: clock.mono() })
    if (!isComparable || earlier.offset <= hosted.log.logStartOffset) return
    const expiredBelow = await this.expiredBelow(hosted)
    if (mayDelete()) this.deleteBelow(hosted, Math.min(earlier.offset, expiredBelow), 'the earlier delayed jobs have been moved')
  }

  /** Null if the partition keeps its finished records. During a recovery, the settings may have reverted. */
  private finishedRetentionMs(hosted: HostedPartition): Millis | null {
    const { view, settings } = this.context
    const { shareFinishedRetentionMs, timersRetentionMs } = settings.of(hosted.topic).topic
    const [retentionMs, waitMs] = this.isTimerPartition(hosted)
      ? [timersRetentionMs, timerDelayMs(hosted.partition)]
      : [shareFinishedRetentionMs, 0]
    return retentionMs >= 0 && hosted.log.config.cleanupDelete && recoveryOffsetOf(view.image) === null ? retentionMs + waitMs : null
  }

  /** The committed records below this offset are older than `finishedRetentionMs`, by the clocks of most in-sync replicas. */
  private async expiredBelow(hosted: HostedPartition): Promise<Offset> {
    const { clock } = this.context.ports
    const retentionMs = this.finishedRetentionMs(hosted)
    if (retentionMs === null) return 0
    const agreed = await this.context.retention.limitsOf(hosted)
    if (agreed === null || !this.isServed(hosted)) return 0
    const { log, replica } = hosted
    const { now } = agreed
    const end = log.lastStableOffset(replica.highWatermark)
    // This goes by the file's time if a segment has a timestamp in the future, which would stop the search below for ever.
    const bySegment = log.localRetentionOffset(now, { localRetentionMs: retentionMs, localRetentionBytes: -1 })
    const hasExpiredSegment = bySegment > log.localLogStartOffset
    const young = await offsetForTimestamp(tiersOf(hosted), Math.max(0, Math.floor(now - retentionMs)), clock.mono() + remoteReadMsMax)
    return Math.min(end, Math.max(young?.offset ?? end, hasExpiredSegment ? bySegment : 0))
  }

  private deleteBelow(hosted: HostedPartition, offset: Offset, reason: string): void {
    if (offset <= hosted.log.logStartOffset || this.finishedRetentionMs(hosted) === null) return
    this.deps.lost.onFinishedDeleted(hosted, offset)
    hosted.moveLogStart(offset)
    const message = `${hosted.name}: incremented the log start offset to ${offset}, because ${reason}`
    this.context.ports.log.write('info', 'share-finished-records-deleted', message)
  }

  private async isAtRisk(hosted: HostedPartition, { unfinished, readCommitted }: Progress): Promise<boolean> {
    const { clock } = this.context.ports
    const { cleanupDelete, retentionMs, retentionBytes } = hosted.log.config
    const [first] = unfinished
    if (!cleanupDelete || first === undefined || (retentionMs < 0 && retentionBytes < 0)) return false
    if (retentionBytes >= 0 && bytesFrom(hosted, first.firstOffset) > retentionBytes * riskFraction) return true
    if (retentionMs < 0) return false
    const { oldestTimestamp } = await countRecords(hosted, unfinished, { clock, readCommitted, bytesMax: oldestSearchBytes })
    const arrivedAt = hosted.log.firstArrivalAt(first.firstOffset)
    return oldestTimestamp !== null && clock.wall() - Math.max(oldestTimestamp, arrivedAt) > retentionMs * riskFraction
  }
}

/** The size of remote records is estimated from the local ones. */
function bytesFrom({ log }: HostedPartition, offset: Offset): number {
  const { localLogStartOffset, logEndOffset, sizeBytes } = log
  if (offset >= localLogStartOffset) return log.bytesFrom(offset)
  return (sizeBytes * (logEndOffset - offset)) / Math.max(1, logEndOffset - localLogStartOffset)
}
