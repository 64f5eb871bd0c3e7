import { type Millis, NO_OFFSET, partitionName } from '../../../base/units.ts'
import { acceptsDeadLetters } from '../../../config/dead-letter-configs.ts'
import { mayMirrorTopic } from '../../../metadata/mirror-patterns.ts'
import { withinLog, withoutDeadJobs } from '../../../network/client/share-progress.ts'
import { timerTopicOf } from '../../../protocol/queues/job-timers.ts'
import { parseCompanionGroup } from '../../../protocol/queues/layout.ts'
import { queueMoves, topicsWrittenBy } from '../../../protocol/queues/moves.ts'
import { queueLayoutIn } from '../../metadata/queues.ts'
import { type GroupOffset, offsetKeyOf, type ReadOffsets } from './group-offsets.ts'
import { awaitedEnds, type AwaitedTopic, type EndOffsets, gapsIn, hasReached, type QueueEnds } from './queue-ends.ts'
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

/** Sets `queueTopic`, `resentTo` and `requiredTopic`. A promotion requires no topic, because it reports a missing one as a loss. */
export function withQueueTopics({ context, source, link }: SourceRound, offset: GroupOffset, isFinal: boolean): GroupOffset {
  const { image } = context.view
  const requiring = (name: string) => (!isFinal && mayMirrorTopic(link, name, { isPartOfQueue: true }) ? { requiredTopic: name } : {})
  // The round may lack the source's state of the queue's topic.
  const countOf = (name: string) => source.topics.get(name)?.partitionCount ?? image.topics.byName(name)?.partitions.length ?? 0
  const own = offset.group === offset.topic ? { queueTopic: { name: offset.topic, partitionCount: countOf(offset.topic) } } : {}
  if (offset.timerTopic !== undefined) return { ...offset, ...own, ...requiring(offset.timerTopic.name) }
  const companion = parseCompanionGroup(offset.group)
  if (companion === null) return offset.deadLetterTopic === undefined ? offset : { ...offset, ...own }
  const { queue, role } = companion
  const readsPart = role === 'movers' ? offset.topic === timerTopicOf(queue) : acceptsDeadLetters(image.configs.ofTopic(offset.topic))
  if (!readsPart) return offset
  // The local settings may not name that part yet.
  const layout = { ...queueLayoutIn(image, queue), [queueMoves[role].reads]: offset.topic }
  const resentTo = topicsWrittenBy(layout, role).map((name) => ({ name, partitionCount: countOf(name) }))
  return { ...offset, resentTo, ...(role === 'movers' && requiring(queue)) }
}

/** The source reports the topics of a share group with its progress. */
export function awaitedTopics(offset: GroupOffset): readonly AwaitedTopic[] {
  return [...queueMoves.workers.writes.flatMap((part) => offset[part] ?? []), ...(offset.resentTo ?? [])]
}

/** Names the awaited topics for an operator. */
export function awaitedText({ deadLetterTopic, timerTopic, resentTo, queueTopic }: GroupOffset): string {
  const topics = { 'dead-letter topic': deadLetterTopic, 'timer topic': timerTopic, queue: resentTo?.[0] ?? queueTopic }
  return Object.entries(topics)
    .flatMap(([kind, topic]) => (topic === undefined ? [] : `its ${kind} ${topic.name}`))
    .join(' or ')
}

/**
 * Delays the progress of share groups until the mirror has the dead letters of that progress. After a failover, a job would otherwise be
 * neither waiting nor dead. The oldest waiting progress is kept, so a group also advances behind a topic that always lags.
 * Progress waits for delayed retries in the same way, and the positions of `queue retry` and of the movers wait for the resent jobs.
 */
export class DeadLetterWait {
  private waiting = new Map<string, Waiting>()
  private coveredSkips = new Map<string, string | undefined>()

  /** A group's progress that has waited since `time` or longer. */
  waitingSince(time: Millis): GroupOffset | undefined {
    return [...this.waiting.values()].find((it) => it.since <= time)?.progress
  }

  /** Returns the progress that is safe to store. Offset -1 stands for the first record. */
  admit(source: readonly GroupOffset[], ends: QueueEnds, destination: Destination, now: Millis): GroupOffset[] {
    const stored = new Map(destination.offsets.map((it) => [offsetKeyOf(it), it]))
    const before = this.waiting
    const covered = this.coveredSkips
    this.waiting = new Map()
    this.coveredSkips = new Map()
    return source.flatMap((read) => {
      const it = read.deadLetterTopic === undefined || ends.mirrored.has(read.deadLetterTopic.name) ? read : withoutDeadJobs(read)
      const limitedTo = (safe: GroupOffset | undefined): GroupOffset[] => {
        // After a failed read, the destination may have progress that the first record must not replace.
        if (safe === undefined) return destination.error === null ? [{ ...it, offset: NO_OFFSET, finished: [] }] : []
        if (it.offset >= safe.offset) return [safe]
        // A rewind does not wait.
        return [it.timerTopic === undefined ? withoutDeadJobs(it) : { ...it, finished: [] }]
      }
      if (it.requiredTopic !== undefined && !ends.mirrored.has(it.requiredTopic)) return limitedTo(stored.get(offsetKeyOf(it)))
      const id = `${destination.versions.get(it.topic)} ${offsetKeyOf(it)}`
      const { names, sourceEnds, skips } = awaitedEnds(ends, awaitedTopics(it), it.queueTopic, covered.get(id))
      const isCaughtUp = hasReached(ends.local, sourceEnds, names)
      this.coveredSkips.set(id, isCaughtUp ? skips : covered.get(id))
      if (isCaughtUp) return [it]
      if (it.resentTo !== undefined && it.offset === stored.get(offsetKeyOf(it))?.offset) return [it]
      const highWatermark = destination.highWatermarks.get(partitionName(it.topic, it.partition))
      if (highWatermark === undefined) return []
      // Limited now, because an unclean election at the source can still give the later offsets to other records.
      const latest = { progress: withinLog(it, highWatermark), sourceEnds, since: now }
      const key = `${gapsIn(ends, names)} ${skips} ${id}`
      const oldest = before.get(key) ?? latest
      const hasArrived = hasReached(ends.local, oldest.sourceEnds, names)
      if (hasArrived) this.coveredSkips.set(id, skips)
      const canArrive = names.every((name) => oldest.sourceEnds.has(name))
      this.waiting.set(key, hasArrived ? latest : canArrive ? oldest : { ...latest, since: oldest.since })
      return limitedTo(hasArrived ? oldest.progress : stored.get(offsetKeyOf(it)))
    })
  }
}
