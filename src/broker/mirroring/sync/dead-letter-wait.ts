import { type Millis, NO_OFFSET, partitionName } from '../../../base/units.ts'
import { acceptsDeadLetters } from '../../../config/dead-letter-configs.ts'
import { retryGroupsOf } from '../../../network/client/queue-retry.ts'
import { withinLog, withoutDeadJobs } from '../../../network/client/share-progress.ts'
import { type GroupOffset, offsetKeyOf, type ReadOffsets } from './group-offsets.ts'
import { type AwaitedTopic, type EndOffsets, hasReached, mirroredPartitions, type QueueEnds } from './queue-ends.ts'
import type { SourceRound } from './round.ts'

/** The destination, as one copy has read it. */
export interface Destination extends ReadOffsets {
  readonly highWatermarks: EndOffsets
  /** The versions of the topics' mirror states. */
  readonly versions: ReadonlyMap<string, number>
}

interface Waiting {
  readonly progress: GroupOffset
  readonly sourceEnds: EndOffsets
  readonly since: Millis
}

/** Sets `resentTo` if the offset is a position of `queue retry`. */
export function withRetryTopics({ context, source }: SourceRound, offset: GroupOffset): GroupOffset {
  const [queue = ''] = offset.group.split(':')
  if (!retryGroupsOf(queue).includes(offset.group) || !acceptsDeadLetters(context.view.image.configs.ofTopic(offset.topic))) return offset
  // The round may lack the source's state of the queue's topic.
  const countOf = (name: string) =>
    source.topics.get(name)?.partitionCount ?? context.view.image.topics.byName(name)?.partitions.length ?? 0
  return { ...offset, resentTo: [queue, offset.topic].map((name) => ({ name, partitionCount: countOf(name) })) }
}

export function awaitedTopics({ deadLetterTopic, resentTo = [] }: GroupOffset): readonly AwaitedTopic[] {
  return deadLetterTopic === undefined ? resentTo : [deadLetterTopic]
}

/**
 * Delays the progress of share groups until the mirror has the dead letters of that progress. After a failover, a job would otherwise be
 * neither waiting nor dead. The oldest waiting progress is kept, so a group also advances behind a topic that always lags.
 * The position of `queue retry` waits for the resent jobs in the same way.
 */
export class DeadLetterWait {
  private waiting = new Map<string, Waiting>()

  /** A group's progress that has waited since `time` or longer. */
  waitingSince(time: Millis): GroupOffset | undefined {
    return [...this.waiting.values()].find((it) => it.since <= time)?.progress
  }

  /** Returns the progress that is safe to store. Offset -1 stands for the first record. */
  admit(source: readonly GroupOffset[], ends: QueueEnds, destination: Destination, now: Millis): GroupOffset[] {
    const stored = new Map(destination.offsets.map((it) => [offsetKeyOf(it), it]))
    const before = this.waiting
    this.waiting = new Map()
    return source.flatMap((it) => {
      if (it.deadLetterTopic !== undefined && !ends.mirrored.has(it.deadLetterTopic.name)) return [withoutDeadJobs(it)]
      const names = mirroredPartitions(ends, awaitedTopics(it))
      if (hasReached(ends.local, ends.source, names)) return [it]
      if (it.resentTo !== undefined && it.offset === stored.get(offsetKeyOf(it))?.offset) return [it]
      const highWatermark = destination.highWatermarks.get(partitionName(it.topic, it.partition))
      if (highWatermark === undefined) return []
      // Limited now, because an unclean election at the source can still give the later offsets to other records.
      const latest = { progress: withinLog(it, highWatermark), sourceEnds: ends.source, since: now }
      const key = `${destination.versions.get(it.topic)} ${offsetKeyOf(it)}`
      const oldest = before.get(key) ?? latest
      const hasArrived = hasReached(ends.local, oldest.sourceEnds, names)
      const canArrive = names.every((name) => oldest.sourceEnds.has(name))
      this.waiting.set(key, hasArrived ? latest : canArrive ? oldest : { ...latest, since: oldest.since })
      const safe = hasArrived ? oldest.progress : stored.get(offsetKeyOf(it))
      // After a failed read, the destination may have progress that the first record must not replace.
      if (safe === undefined) return destination.error === null ? [{ ...it, offset: NO_OFFSET, finished: [] }] : []
      // A rewind does not wait.
      return [it.offset < safe.offset ? withoutDeadJobs(it) : safe]
    })
  }
}
