import { type Millis, NEVER, type Offset } from '../../../base/units.ts'
import { mayMirrorTopic } from '../../../metadata/mirror-patterns.ts'
import type { MirrorLink } from '../../../metadata/mirrors.ts'
import { followsQueue } from '../../../metadata/queue-parts.ts'
import { hasPendingTimers } from '../../../metadata/timer-topics.ts'
import type { AdminClient } from '../../../network/client/admin-client.ts'
import { timerTopicOf } from '../../../protocol/queues/job-timers.ts'
import { successorTopics } from '../../../protocol/queues/moves.ts'
import { RepeatingTask } from '../../scheduling/repeating-task.ts'
import { deadLetterTopicOfQueue, queuesOf } from '../../metadata/queues.ts'
import type { MirrorContext } from '../context.ts'
import { SuccessorWait } from '../queues/successor-wait.ts'
import { isExpected } from '../source-error.ts'
import { checkClusterId, oneAttempt } from '../sync/cluster-state.ts'
import { readQueueEnds } from '../sync/queue-ends.ts'
import { describeTimerTopics } from '../sync/queue-settings.ts'

interface Partition {
  readonly hosted: { readonly topic: string }
}

const checkDelayMs: Millis = 500

/** Delays the deletion of a queue's records until the mirror has their successors: dead letters, resent jobs and moved delayed jobs. */
export class QueueDeletions {
  private readonly context: MirrorContext
  private readonly link: MirrorLink
  private readonly task: RepeatingTask
  private readonly requested = new Map<Partition, Offset>()
  /** Keyed by object, because a truncated or recreated partition gets a new one and must start again. */
  private readonly waits = new WeakMap<Partition, SuccessorWait<Offset>>()
  private readonly allowed = new WeakMap<Partition, Offset>()

  constructor(context: MirrorContext, link: MirrorLink, sourceClient: () => AdminClient | null) {
    this.context = context
    this.link = link
    this.task = new RepeatingTask(context.ports, `The check of deleted jobs of mirror link ${link.name}`, async () => {
      await this.check(sourceClient()).catch((error: unknown) => {
        // The next fetch repeats the request, and the link reports an unavailable source.
        if (!isExpected(error)) throw error
      })
      return NEVER
    })
  }

  /** Returns the offset below which the partition may delete now, and schedules a check for the rest. */
  allowedStart(partition: Partition, sourceStart: Offset): Offset {
    const { image } = this.context.view
    const { topic } = partition.hosted
    const isOfQueue = deadLetterTopicOfQueue(image, topic) !== null || followsQueue(image.configs.ofTopic(topic))
    const allowed = this.allowed.get(partition) ?? 0
    if (!isOfQueue || sourceStart <= allowed) return sourceStart
    if (this.requested.size === 0) this.task.wake(checkDelayMs)
    this.requested.set(partition, sourceStart)
    return allowed
  }

  stop(): void {
    this.task.stop()
  }

  private async check(client: AdminClient | null): Promise<void> {
    const { context, link } = this
    const queues = [...queuesOf(context.view.image)]
    const requests = [...this.requested].map(([partition, start]) => {
      const { topic } = partition.hosted
      return { partition, start, awaited: successorTopics(queues, topic), queue: queues.find((it) => it.queueTopic === topic)?.queueTopic }
    })
    const pending = requests
      .flatMap(({ queue }) => (queue !== undefined && hasPendingTimers(context.view.image, queue) ? timerTopicOf(queue) : []))
      .filter((it) => mayMirrorTopic(link, it, { isPartOfQueue: true }))
    this.requested.clear()
    if (client === null) return
    // Successors can be in a timer topic that the source has created since the link's last copy of the topics.
    const unmirrored = new Map(await describeTimerTopics(client, [...new Set(pending)]))
    const topics = [...new Set(requests.flatMap((it) => it.awaited.concat(it.queue ?? [])))]
    const metadata = await client.metadata(topics, oneAttempt)
    checkClusterId(link, metadata)
    // A topic that the source omits has an unknown end.
    const counts = new Map(metadata.topics.map((it) => [it.name, it.partitions.length]))
    const topicOf = (name: string) => ({ name, partitionCount: Math.max(1, counts.get(name) ?? 0) })
    const ends = await readQueueEnds({ context, client, link }, topics.map(topicOf))
    for (const { partition, start, awaited, queue } of requests) {
      if (queue !== undefined && unmirrored.get(timerTopicOf(queue)) === true) continue
      const wait = this.waits.get(partition) ?? new SuccessorWait<Offset>()
      this.waits.set(partition, wait)
      const successors = { topics: awaited.map(topicOf), queue: queue === undefined ? undefined : topicOf(queue) }
      const verdict = wait.onChange(start, successors, ends, context.ports.clock.mono())
      if (verdict.allows !== 'nothing') this.allowed.set(partition, verdict.allows === 'latest' ? start : verdict.change)
    }
  }
}
