import { type Millis, NO_OFFSET, type Offset, partitionName } from '../../../base/units.ts'
import { isFetching, mirrorOf } from '../../../metadata/mirrors.ts'
import { AdminError } from '../../../network/client/admin-error.ts'
import { withinLog, withoutDeadJobs } from '../../../network/client/share-progress.ts'
import { readEndOffsets } from './cluster-state.ts'
import { type GroupOffset, offsetKeyOf, type ReadOffsets } from './group-offsets.ts'
import { partitionsOf } from './link-topics.ts'
import { locally } from './problems.ts'
import type { SourceRound } from './round.ts'

type EndOffsets = ReadonlyMap<string, Offset>

/** The end offsets of dead-letter partitions at both sites, read after the source's progress. */
export interface DeadLetterEnds {
  /** The dead-letter topics that follow the source, or will after a repair. */
  readonly mirrored: ReadonlySet<string>
  readonly source: EndOffsets
  readonly local: EndOffsets
}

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

export async function readDeadLetterEnds({ context, client, link }: SourceRound, offsets: readonly GroupOffset[]): Promise<DeadLetterEnds> {
  const named = new Map(offsets.flatMap(({ deadLetterTopic: it }) => (it === undefined ? [] : [[it.name, it] as const])))
  const topics = [...named.values()].flatMap((it) => {
    const mirror = mirrorOf(context.view.image, it.name)
    const follows = mirror?.sourceClusterId === link.sourceClusterId && mirror.state !== 'stopped' && mirror.state !== 'fenced'
    return follows ? [{ ...it, mirror }] : []
  })
  // The log of a failed or truncating topic may hold other records than the source's.
  const partitions = topics.filter((it) => isFetching(it.mirror) || it.mirror.state === 'paused').flatMap(partitionsOf)
  const mirrored = new Set(topics.map((it) => it.name))
  if (partitions.length === 0) return { mirrored, source: new Map(), local: new Map() }
  // Unknown ends delay only the groups with dead letters.
  const source = await readEndOffsets(client, partitions).catch((error: unknown): EndOffsets => {
    if (!(error instanceof AdminError)) throw error
    return new Map()
  })
  return { mirrored, source, local: await locally(readEndOffsets(context.local, partitions)) }
}

/**
 * Delays the progress of share groups until the mirror has the dead letters of that progress. After a failover, a job would otherwise be
 * neither waiting nor dead. The oldest waiting progress is kept, so a group also advances behind a topic that always lags.
 */
export class DeadLetterWait {
  private waiting = new Map<string, Waiting>()

  /** A group's progress that has waited since `time` or longer. */
  waitingSince(time: Millis): GroupOffset | undefined {
    return [...this.waiting.values()].find((it) => it.since <= time)?.progress
  }

  /** Returns the progress that is safe to store. Offset -1 stands for the first record. */
  admit(source: readonly GroupOffset[], ends: DeadLetterEnds, destination: Destination, now: Millis): GroupOffset[] {
    const stored = new Map(destination.offsets.map((it) => [offsetKeyOf(it), it]))
    const before = this.waiting
    this.waiting = new Map()
    return source.flatMap((it) => {
      if (it.deadLetterTopic === undefined) return [it]
      if (!ends.mirrored.has(it.deadLetterTopic.name)) return [withoutDeadJobs(it)]
      const names = partitionsOf(it.deadLetterTopic).map(({ topic, partition }) => partitionName(topic, partition))
      const hasReached = (wanted: EndOffsets): boolean =>
        names.every((name) => (ends.local.get(name) ?? 0) >= (wanted.get(name) ?? Infinity))
      if (hasReached(ends.source)) return [it]
      const highWatermark = destination.highWatermarks.get(partitionName(it.topic, it.partition))
      if (highWatermark === undefined) return []
      // Limited now, because an unclean election at the source can still give the later offsets to other records.
      const latest = { progress: withinLog(it, highWatermark), sourceEnds: ends.source, since: now }
      const key = `${destination.versions.get(it.topic)} ${offsetKeyOf(it)}`
      const oldest = before.get(key) ?? latest
      const hasArrived = hasReached(oldest.sourceEnds)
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
