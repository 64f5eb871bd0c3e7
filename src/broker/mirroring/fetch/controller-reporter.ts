import { LogRateLimiter } from '../../../base/log-rate-limiter.ts'
import { type Millis, NEVER } from '../../../base/units.ts'
import { ErrorCode, errorName } from '../../../protocol/errors.ts'
import { NoControllerError } from '../../channels/controller-channel.ts'
import type { MirrorContext } from '../context.ts'
import { type TopicUpdate, updateOf } from '../sync/link-topics.ts'
import type { Gap, MirrorPartition } from './mirror-partition.ts'
import { RepeatingTask } from '../../scheduling/repeating-task.ts'
import { mirrorStateOf } from '../../replicas/features/replica-features.ts'

const repeatMs: Millis = 250
const logIntervalMs: Millis = 60_000
const logLinesMax = 20

/** Sends the failures, gaps and epochs of one link's partitions to the controller, in batches, until they are recorded. */
export class ControllerReporter {
  missedOffsets = 0
  private readonly context: MirrorContext
  private readonly link: string
  private readonly task: RepeatingTask
  private readonly pending = new Set<MirrorPartition>()
  private readonly limiter = new LogRateLimiter(logIntervalMs, logLinesMax)

  constructor(context: MirrorContext, link: string) {
    this.context = context
    this.link = link
    this.task = new RepeatingTask(context.ports, `A report of mirror link ${link}`, () => this.send())
  }

  maybeReport(partition: MirrorPartition): void {
    if (!partition.needsController || this.pending.has(partition)) return
    this.pending.add(partition)
    this.task.wake()
  }

  stop(): void {
    this.task.stop()
  }

  private async send(): Promise<Millis> {
    for (const it of this.pending) if (!it.isActive || !it.needsController) this.pending.delete(it)
    if (this.pending.size === 0) return NEVER
    const byTopic = Map.groupBy(this.pending, (it) => it.hosted.topic)
    const topics = [...byTopic].flatMap(([name, partitions]) => nextUpdate(name, partitions) ?? [])
    try {
      const response = await this.context.updateTopics({ link: this.link, topics })
      const outcomes = new Map(response.topics.map((it) => [it.name, it]))
      for (const update of topics) this.onOutcome(update, byTopic.get(update.name) ?? [], outcomes.get(update.name) ?? response)
    } catch (error) {
      if (!(error instanceof NoControllerError)) throw error
    }
    return repeatMs
  }

  private onOutcome(
    update: TopicUpdate,
    partitions: readonly MirrorPartition[],
    outcome: { readonly errorCode: number; readonly errorMessage: string | null },
  ): void {
    const gaps = new Map(update.gaps.map((it) => [it.partition, it]))
    for (const partition of partitions) {
      const gap = gaps.get(partition.hosted.partition)
      if (outcome.errorCode !== ErrorCode.NONE) {
        const detail = `The controller refused the update "${update.update}": ${outcome.errorMessage ?? errorName(outcome.errorCode)}`
        partition.problem = { problem: 'local-error', detail }
      } else if (gap !== undefined) {
        this.onGapRecorded(partition, gap)
      }
    }
  }

  private onGapRecorded(partition: MirrorPartition, gap: Gap): void {
    const { link } = this
    const { clock, log } = this.context.ports
    const { name } = partition.hosted
    this.missedOffsets += Math.max(0, gap.to - partition.fetchOffset)
    partition.onGapRecorded(gap)
    if (!this.limiter.admit(clock.mono(), name)) return
    const message = `Link ${link} skips offsets ${gap.from} to ${gap.to - 1} of ${name}, which the source deleted before they were copied`
    log.write('warn', 'mirror-offsets-skipped', message, { link })
  }
}

/** A request has one update per topic, so the most urgent kind goes first. */
function nextUpdate(name: string, partitions: readonly MirrorPartition[]): TopicUpdate | null {
  const [first] = partitions
  const mirror = first === undefined ? null : mirrorStateOf(first.hosted)
  if (mirror === null) return null
  const epochs = partitions.map(({ hosted }) => ({ partition: hosted.partition, leaderEpoch: hosted.replica.leaderEpoch }))
  const [failure] = partitions.flatMap((it) => it.failure ?? [])
  if (failure !== undefined) return { ...updateOf(name, mirror, 'fail'), epochs, problem: failure.problem, detail: failure.detail }
  const gaps = partitions.flatMap((it) => (it.unrecordedGap === null ? [] : [{ partition: it.hosted.partition, ...it.unrecordedGap }]))
  if (gaps.length > 0) return { ...updateOf(name, mirror, 'gaps'), epochs, gaps }
  return {
    ...updateOf(name, mirror, 'raise-epochs'),
    epochs: partitions.map((it) => ({ partition: it.hosted.partition, leaderEpoch: it.sourceEpoch })),
  }
}
