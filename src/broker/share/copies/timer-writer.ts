import { Slots } from '../../../base/concurrency/slots.ts'
import { limiterPerKind } from '../../../base/log-rate-limiter.ts'
import { type Millis, NO_NODE, type Timestamp } from '../../../base/units.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { moverGroupOf, timerTopicOf } from '../../../protocol/queues/job-timers.ts'
import type { AutoTopicCreator } from '../../channels/auto-topics.ts'
import type { BrokerContext } from '../../context/broker-context.ts'
import { timerTopicOfQueue } from '../../metadata/queues.ts'
import type { DeadLetterProducer } from '../dead-letters/dead-letter-producer.ts'
import type { Problem, WrittenPartition } from '../dead-letters/destination.ts'
import { isPaused } from '../share-settings.ts'

type Context = Pick<BrokerContext, 'ports' | 'view' | 'settings' | 'clusterClock'>

interface TimerWriterDeps {
  readonly producer: Pick<DeadLetterProducer, 'produce'>
  readonly topicCreator: Pick<AutoTopicCreator, 'mayHaveTimers' | 'createTimerTopic'>
  nextProducerId(timeoutMs: Millis): number | null | Promise<number | null>
}

/** Each round holds its records in memory. One queue gets only some rounds, so that its slow topic does not stop other queues. */
const roundsMax = 32
const roundsPerQueueMax = 8
const warningIntervalMs: Millis = 60_000

/** The access of a broker's share-partitions to the timer topics of their queues. */
export class TimerWriter {
  storedCopies = 0
  /** No round starts before this monotonic time. */
  private resumeAt: Millis = -Infinity
  readonly deps: TimerWriterDeps
  private readonly rounds = new Slots(roundsMax)
  private readonly roundsByQueue = new Map<string, { readonly slots: Slots; count: number }>()
  private readonly context: Context
  private readonly logLimiterOf = limiterPerKind(warningIntervalMs)

  constructor(context: Context, deps: TimerWriterDeps) {
    this.context = context
    this.deps = deps
  }

  clusterTime(): Timestamp {
    return this.context.clusterClock.earliest()
  }

  suspend(ms: Millis): void {
    this.resumeAt = this.context.ports.clock.mono() + ms
  }

  get isSuspended(): boolean {
    return this.context.ports.clock.mono() < this.resumeAt
  }

  async runRound<T>(queue: string, round: () => Promise<T>): Promise<T> {
    const own = this.roundsByQueue.get(queue) ?? { slots: new Slots(roundsPerQueueMax), count: 0 }
    this.roundsByQueue.set(queue, own)
    own.count += 1
    try {
      return await own.slots.run(() => this.rounds.run(round))
    } finally {
      if (--own.count === 0) this.roundsByQueue.delete(queue)
    }
  }

  hasTopic(queue: string): boolean {
    return timerTopicOfQueue(this.context.view.image, queue) !== null
  }

  /** A purge pauses the movers. A copy from that time could outlive it. */
  isPaused(queue: string): boolean {
    return isPaused(this.context.view.image.configs.of(ResourceType.GROUP, moverGroupOf(queue)))
  }

  /** Without a mover, a copy would not return. In a compacted topic, it would replace a newer job with its key. */
  takesBackoffs(queue: string): boolean {
    if (!this.deps.topicCreator.mayHaveTimers(queue)) return false
    return !this.isPaused(queue) && !this.context.settings.of(queue).log.cleanupCompact
  }

  batchBytesMax(queue: string): number {
    const { maxMessageBytes, segmentBytes } = this.context.settings.of(timerTopicOf(queue)).log
    return Math.min(maxMessageBytes, segmentBytes)
  }

  /** The highest partition up to `partitionMax` that has a leader. A shorter delay only costs further moves. */
  targetOf(queue: string, partitionMax: number): WrittenPartition | null {
    const topic = this.hasTopic(queue) ? this.context.view.image.topics.byName(timerTopicOf(queue)) : undefined
    for (let partition = partitionMax; topic !== undefined && partition >= 0; partition -= 1) {
      const leader = topic.partitions[partition]?.leader ?? NO_NODE
      if (leader !== NO_NODE) return { topic: topic.name, topicId: topic.id, partition, leader }
    }
    return null
  }

  warn(source: string, { kind, text }: Problem): void {
    const { clock, log } = this.context.ports
    if (!this.logLimiterOf(kind).admit(clock.mono())) return
    log.write('warn', 'job-copies-failed', `Jobs of ${source} wait in memory, because they cannot be copied to the timer topic. ${text}.`)
  }
}
