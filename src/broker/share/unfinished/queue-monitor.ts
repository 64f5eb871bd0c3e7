import { chunked } from '../../../base/grouped.ts'
import { shareFamilies } from '../../../base/metrics/families/share-groups.ts'
import { labels, type MetricWriter } from '../../../base/metrics/writer.ts'
import { TimeSlices } from '../../../base/time-slices.ts'
import type { Millis } from '../../../base/units.ts'
import { isWritable } from '../../../metadata/mirrors.ts'
import type { ClientFinding } from '../../../protocol/client-findings.ts'
import { BrokerChannel } from '../../channels/broker-channel.ts'
import { findingPartitionsMax } from '../../client-state/recent-findings.ts'
import type { BrokerContext } from '../../context/broker-context.ts'
import type { HostedPartition } from '../../replicas/hosted-partition.ts'
import type { HostedPartitions } from '../../replicas/hosted-partitions.ts'
import { waitAtMost } from '../../../base/concurrency/bounded-waits.ts'
import type { QueuePart } from '../../../protocol/queues/layout.ts'
import type { SharePartitionManager } from '../share-partition-manager.ts'
import { isReadFailure } from './count-records.ts'
import { deadLetterTopicOfQueue, queuesOf } from '../../metadata/queues.ts'
import { retryProgress } from './retry-progress.ts'
import { bytesForEachOf, knowsEnd, type ShareCounts } from './share-counts.ts'
import type { ShareStalls, Stall } from './share-stalls.ts'
import { bytesForEachBacklog, type TimerProgress } from './timer-progress.ts'
import { mirrorStateOf } from '../../replicas/features/replica-features.ts'

type Context = Pick<BrokerContext, 'ports' | 'view' | 'links'>

interface QueueMonitorDeps {
  readonly hosted: HostedPartitions
  readonly shares: Pick<SharePartitionManager, 'partitions' | 'settingsOf' | 'historyOf'>
  readonly timers: TimerProgress
  readonly counts: ShareCounts
  readonly stalls: ShareStalls
}

interface GroupPartition {
  readonly groupId: string
  readonly hosted: HostedPartition
}

type Sample = GroupPartition & { readonly family: keyof typeof shareFamilies; readonly value: number }

/** Half of the default transaction timeout, and longer than the transaction of a killed `queue retry`. */
const stallMsMin: Millis = 30_000
/** A slow coordinator or disk must not make a scrape or `health` time out. */
const waitMsMax: Millis = 500
const concurrentPartitionsMax = 32
const findingsMax = 20

/** Reports the queues whose partitions this broker leads, and stalled share-partitions. It works only for a scrape or for `health`. */
export class QueueMonitor {
  private readonly context: Context
  private readonly deps: QueueMonitorDeps
  private readonly channel: BrokerChannel
  private samples: readonly Sample[] = []
  private round: Promise<void> | null = null
  private overdue: readonly (GroupPartition & Stall)[] = []
  private overdueRound: Promise<void> | null = null
  private isStopped = false

  constructor(context: Context, deps: QueueMonitorDeps) {
    this.context = context
    this.deps = deps
    this.channel = new BrokerChannel(context, 'consumerLag')
  }

  stop(): void {
    this.isStopped = true
    this.channel.close()
  }

  async findings(): Promise<readonly ClientFinding[]> {
    const bySubject = Map.groupBy(await this.stalled(), (it) => `${it.reason} ${it.producerId ?? -1} ${it.groupId}`)
    return [...bySubject].slice(0, findingsMax).map(([subject, own]) => ({
      kind: 'share-partition-stalled',
      subject,
      partitions: own.slice(0, findingPartitionsMax).map((it) => it.hosted.name),
    }))
  }

  /** Writes the previous counts if the new ones take too long. */
  async collectMetrics(writer: MetricWriter): Promise<void> {
    const labelsOf = ({ groupId, hosted }: GroupPartition) => ({ group: groupId, topic: hosted.topic, partition: hosted.partition })
    for (const it of await this.stalled()) writer.add(shareFamilies.stalled, 1, labels({ ...labelsOf(it), reason: it.reason }))
    for (const it of this.sharePartitions())
      if (this.deps.shares.settingsOf(it.groupId).isPaused) writer.add(shareFamilies.paused, 1, labels(labelsOf(it)))
    for (const { key, hosted, rateGate } of this.deps.shares.partitions())
      if (rateGate?.permits.isLimited(this.context.ports.clock.mono()) === true)
        writer.add(shareFamilies.rateLimited, 1, labels(labelsOf({ groupId: key.groupId, hosted })))
    for (const it of this.partitionsOf('queueTopic'))
      for (const family of ['completed', 'failed'] as const)
        writer.add(shareFamilies[family], this.deps.shares.historyOf(it.hosted).total[family], labels(labelsOf(it)))
    this.round ??= this.countAll().finally(() => (this.round = null))
    await waitAtMost(this.context.ports.clock, waitMsMax, this.round)
    for (const it of this.samples) if (this.isServed(it.hosted)) writer.add(shareFamilies[it.family], it.value, labels(labelsOf(it)))
  }

  /** The partitions of queues, and the loaded share-partitions of other groups. */
  private sharePartitions(): GroupPartition[] {
    const { view } = this.context
    const otherGroups = this.deps.shares
      .partitions()
      .map(({ key, hosted }) => ({ groupId: key.groupId, hosted }))
      .filter((it) => it.groupId !== it.hosted.topic || deadLetterTopicOfQueue(view.image, it.groupId) === null)
    return [...this.partitionsOf('queueTopic'), ...otherGroups]
  }

  private async stalled(): Promise<(GroupPartition & Stall)[]> {
    const { stalls, counts } = this.deps
    const timers = this.partitionsOf('timerTopic')
    const all = [...this.sharePartitions(), ...timers].flatMap((it) =>
      stalls.of(it.groupId, it.hosted, stallMsMin).map((stall) => ({ ...it, ...stall })),
    )
    const stalled = new Set(all)
    const transactions = all.filter((it) => it.reason === 'open-transaction')
    const dropHarmless = async (it: (typeof all)[number]): Promise<void> => {
      if (!(await counts.hasBlocked(it.hosted))) stalled.delete(it)
    }
    if (transactions.length + timers.length === 0) return all
    this.overdueRound ??= this.findOverdue(timers).finally(() => (this.overdueRound = null))
    const checks = [this.forEach(transactions, dropHarmless), this.overdueRound]
    await Promise.all(checks.map((it) => waitAtMost(this.context.ports.clock, waitMsMax, it)))
    return [...stalled, ...this.overdue.filter((it) => this.isServed(it.hosted))]
  }

  private async findOverdue(partitions: readonly GroupPartition[]): Promise<void> {
    const { timers } = this.deps
    const overdue: (GroupPartition & Stall)[] = []
    await this.forEach(await timers.positionsOf(partitions.map((it) => it.hosted)), async (it) => {
      if (await timers.isOverdue(it)) overdue.push({ ...it, reason: 'timers-overdue' })
    })
    this.overdue = overdue
  }

  private async countAll(): Promise<void> {
    const { counts, timers } = this.deps
    const [jobs, deadLetters] = [this.partitionsOf('queueTopic'), this.partitionsOf('deadLetterTopic')]
    const samples: Sample[] = []
    await this.forEach(jobs, async (it) => {
      const own = await counts.unfinished(it.groupId, it.hosted, bytesForEachOf(jobs.length))
      if (own === null) return
      for (const family of ['waiting', 'delayed', 'retrying', 'running', 'finishedOffsets'] as const)
        samples.push({ ...it, family, value: own[family] })
    })
    await this.forEach(deadLetters, async (it) => {
      const progress = await retryProgress(this.channel, this.context.view.image, it.groupId, it.hosted)
      if (progress === null) return
      const { records } = await counts.committedFrom(it.hosted, progress.offset, bytesForEachOf(deadLetters.length), progress.handled)
      samples.push({ ...it, family: 'dead', value: records })
    })
    const positions = await timers.positionsOf(this.partitionsOf('timerTopic').map((it) => it.hosted))
    const bytesMax = bytesForEachBacklog(positions)
    await this.forEach(positions, async (it) => {
      const { delayed } = await counts.delayedFrom(it.hosted, it.offset, bytesMax)
      // Most timer partitions are empty, and each would be a series.
      if (delayed > 0) samples.push({ ...it, family: 'delayed', value: delayed })
      const retrying = delayed > 0 ? await timers.retrying(it) : null
      if (retrying?.count) samples.push({ ...it, family: 'retrying', value: Math.min(delayed, retrying.count) })
    })
    this.samples = samples
  }

  private async forEach<T extends GroupPartition>(all: readonly T[], work: (partition: T) => Promise<void>): Promise<void> {
    const { clock, containedErrors } = this.context.ports
    const contained = (it: T): Promise<void> =>
      work(it).catch((error: unknown) => {
        // The log reports its own failures.
        if (!isReadFailure(error) && this.isServed(it.hosted))
          containedErrors.report('task', `Failed to count the jobs of ${it.hosted.name}`, error)
      })
    const slices = new TimeSlices(clock)
    for (const some of chunked(all, concurrentPartitionsMax)) {
      await Promise.all(some.filter((it) => this.isServed(it.hosted)).map(contained))
      if (slices.isOver) await slices.next()
    }
  }

  private partitionsOf(part: QueuePart): GroupPartition[] {
    const { image } = this.context.view
    return [...queuesOf(image)].flatMap((queue) => {
      const name = queue[part]
      const topic = name === null ? undefined : image.topics.byName(name)
      const own = topic?.partitions.flatMap((_, index) => this.deps.hosted.get(topic.id, index) ?? []) ?? []
      return own.filter((it) => this.isServed(it)).map((hosted) => ({ groupId: queue.queueTopic, hosted }))
    })
  }

  /** The source of a mirror reports its queues. */
  private isServed(hosted: HostedPartition): boolean {
    const isHosted = this.deps.hosted.peek(hosted.topicId, hosted.partition) === hosted
    return !this.isStopped && isHosted && knowsEnd(hosted) && hosted.log.failure === null && isWritable(mirrorStateOf(hosted))
  }
}
