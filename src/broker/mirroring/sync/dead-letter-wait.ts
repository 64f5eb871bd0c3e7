import { type Millis, NO_OFFSET, partitionName } from '../../../base/units.ts'
import { acceptsDeadLetters } from '../../../config/dead-letter-configs.ts'
import { mayMirrorTopic } from '../../../metadata/mirror-patterns.ts'
import { withinLog, withoutDeadJobs } from '../../../network/client/share-progress.ts'
import { hasHandled, metadataWithin } from '../../../protocol/queues/handled-letters.ts'
import { timerTopicOf } from '../../../protocol/queues/job-timers.ts'
import { parseCompanionGroup } from '../../../protocol/queues/layout.ts'
import { queueMoves, topicsWrittenBy } from '../../../protocol/queues/moves.ts'
import { queueLayoutIn } from '../../metadata/queues.ts'
import { type AwaitedTopic, type EndOffsets, type QueueEnds, SuccessorWait } from '../queues/successor-wait.ts'
import { type GroupOffset, offsetKeyOf, type ReadOffsets } from './group-offsets.ts'
import type { SourceRound } from './round.ts'

/** The destination, as one copy has read it. */
export interface Destination extends ReadOffsets {
  readonly highWatermarks: EndOffsets
  /** The versions of the topics' mirror states. */
  readonly versions: ReadonlyMap<string, number>
}

interface OffsetWait {
  /** A wait ends with the mirror state of the offset's topic, because a truncation gives its offsets to other records. */
  readonly version: number | undefined
  readonly wait: SuccessorWait<GroupOffset>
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

function withoutRanges(offset: GroupOffset): GroupOffset {
  return { ...offset, finished: [], metadata: metadataWithin(offset, 0) }
}

/** A retry of later dead letters changes only the metadata. */
function isSamePosition(offset: GroupOffset, stored: GroupOffset | undefined): boolean {
  return offset.offset === stored?.offset && (offset.metadata === stored.metadata || !hasHandled(offset))
}

/**
 * Delays the progress of share groups until the mirror has the dead letters of that progress. After a failover, a job would otherwise be
 * neither waiting nor dead.
 * Progress waits for delayed retries in the same way, and the positions of `queue retry` and of the movers wait for the resent jobs.
 */
export class DeadLetterWait {
  /** By `offsetKeyOf`. Has only the offsets of the latest copy. */
  private waits = new Map<string, OffsetWait>()

  /** A group's progress that has waited since `time` or longer. */
  waitingSince(time: Millis): GroupOffset | undefined {
    return [...this.waits.values()].flatMap((it) => it.wait.held ?? []).find((it) => it.since <= time)?.change
  }

  /** Returns the progress that is safe to store. Offset -1 stands for the first record. */
  admit(source: readonly GroupOffset[], ends: QueueEnds, destination: Destination, now: Millis): GroupOffset[] {
    const stored = new Map(destination.offsets.map((it) => [offsetKeyOf(it), it]))
    const before = this.waits
    this.waits = new Map()
    return source.flatMap((read) => {
      const it = read.deadLetterTopic === undefined || ends.mirrored.has(read.deadLetterTopic.name) ? read : withoutDeadJobs(read)
      const limitedTo = (safe: GroupOffset | undefined): GroupOffset[] => {
        // After a failed read, the destination may have progress that the first record must not replace.
        if (safe === undefined) return destination.error === null ? [{ ...withoutRanges(it), offset: NO_OFFSET }] : []
        if (it.offset >= safe.offset) return [safe]
        // A rewind does not wait.
        return [it.timerTopic === undefined && !hasHandled(it) ? withoutDeadJobs(it) : withoutRanges(it)]
      }
      const key = offsetKeyOf(it)
      if (it.requiredTopic !== undefined && !ends.mirrored.has(it.requiredTopic)) return limitedTo(stored.get(key))
      const topics = awaitedTopics(it)
      if (topics.length === 0) return [it]
      const [earlier, version] = [before.get(key), destination.versions.get(it.topic)]
      const wait = earlier !== undefined && earlier.version === version ? earlier.wait : new SuccessorWait<GroupOffset>()
      this.waits.set(key, { version, wait })
      const isUnchanged = it.resentTo !== undefined && isSamePosition(it, stored.get(key))
      const highWatermark = destination.highWatermarks.get(partitionName(it.topic, it.partition))
      // Limited now, because an unclean election at the source can still give the later offsets to other records.
      const change = isUnchanged || highWatermark === undefined ? null : withinLog(it, highWatermark)
      const verdict = wait.onChange(change, { topics, queue: it.queueTopic }, ends, now)
      if (verdict.allows === 'latest' || isUnchanged) return [it]
      if (change === null) return []
      return limitedTo(verdict.allows === 'earlier' ? verdict.change : stored.get(key))
    })
  }
}
