// A job moves between the topics of its queue, and a mirror copies those independently. The mirror may drop the job from one topic
// only when the others have reached end offsets that the source reported after the move.
import { type Offset, partitionName } from '../../../base/units.ts'
import { isFetching, mirrorOf } from '../../../metadata/mirrors.ts'
import { AdminError } from '../../../network/client/admin-error.ts'
import { copiedOffset, readLocalLeaders } from '../promotion/drain.ts'
import { readEndOffsets, type ReplicaView } from './cluster-state.ts'
import { type LinkTopic, partitionsOf } from './link-topics.ts'
import type { SourceRound } from './round.ts'

export type EndOffsets = ReadonlyMap<string, Offset>
/** Has the source's partition count. */
export type AwaitedTopic = Pick<LinkTopic, 'name' | 'partitionCount'>

export interface QueueEnds {
  /** The topics that follow the source, or will after a repair. */
  readonly mirrored: ReadonlySet<string>
  readonly source: EndOffsets
  readonly local: EndOffsets
  /** The end of each partition's latest gap, or 0 while the partition waits for its first records. */
  readonly gaps?: EndOffsets
  /** Has the partitions that may have skipped deleted records. A value changes with each further skip. */
  readonly skips?: ReadonlyMap<string, string>
  /** The source's ends, read after `skips`. */
  readonly sourceAfterSkips?: EndOffsets
}

/** A failover aborts open transactions, so a resent job has arrived only with its marker. `isDrained` means that no marker is under way. */
export async function readQueueEnds(
  { context, client, link }: Pick<SourceRound, 'context' | 'client' | 'link'>,
  awaited: readonly AwaitedTopic[],
  { isDrained = false } = {},
): Promise<QueueEnds> {
  const topics = [...new Map(awaited.map((it) => [it.name, it])).values()].flatMap((it) => {
    const mirror = mirrorOf(context.view.image, it.name)
    const follows = mirror?.sourceClusterId === link.sourceClusterId && mirror.state !== 'stopped' && mirror.state !== 'fenced'
    return follows ? [{ ...it, mirror }] : []
  })
  // The log of a failed or truncating topic may hold other records than the source's.
  const partitions = topics.filter((it) => isFetching(it.mirror) || it.mirror.state === 'paused').flatMap(partitionsOf)
  const mirrored = new Set(topics.map((it) => it.name))
  if (partitions.length === 0) return { mirrored, source: new Map(), local: new Map() }
  // Unknown ends delay only the queues.
  const readSourceEnds = () =>
    readEndOffsets(client, partitions).catch((error: unknown): EndOffsets => {
      if (!(error instanceof AdminError)) throw error
      return new Map()
    })
  const source = await readSourceEnds()
  // A partition's end and gaps come from one response of its leader. This broker's metadata may lack a gap that the end has passed.
  const leaders = await readLocalLeaders({ context, topics })
  const local = new Map<string, Offset>()
  const gaps = new Map<string, Offset>()
  const skips = new Map<string, string>()
  for (const { topic, partition } of partitions) {
    const name = partitionName(topic, partition)
    const leader = leaders.get(name)
    const { end, gapEnd } = leader === undefined ? { end: 0, gapEnd: 0 } : copiedRange(leader, isDrained)
    local.set(name, end)
    // A new mirror skips deleted records without recording a gap.
    if (gapEnd > 0 || (end === 0 && (source.get(name) ?? 0) > 0)) gaps.set(name, gapEnd)
    // The skip of a new mirror shows only in its log start. It can recur after a truncation, which changes the version.
    if (leader !== undefined && (gapEnd > 0 || leader.logStartOffset > 0)) skips.set(name, `${name}:${leader.topic.version}:${gapEnd}`)
  }
  return { mirrored, source, local, gaps, skips, sourceAfterSkips: skips.size === 0 ? source : await readSourceEnds() }
}

function copiedRange(leader: ReplicaView, isDrained: boolean): { readonly end: Offset; readonly gapEnd: Offset } {
  const stored = isDrained ? leader.highWatermark : leader.lastStableOffset
  // Records that the source deleted before their copy never arrive.
  const end = stored === leader.logEndOffset ? copiedOffset(leader) : stored
  const recorded = leader.topic.gaps.filter((it) => it.partition === leader.partition).map((it) => it.to)
  return { end, gapEnd: Math.max(leader.skippedTo, ...recorded, end > stored ? end : 0) }
}

/**
 * The partitions to wait for, and their ends. A skipped dead letter or timer may have returned to `queue` as a job, so that topic is
 * awaited too, once for each value of `skips`. `coveredSkips` is the value of the caller's last completed wait.
 */
export function awaitedEnds(ends: QueueEnds, topics: readonly AwaitedTopic[], queue: AwaitedTopic | undefined, coveredSkips = '') {
  const names = mirroredPartitions(ends, topics)
  const skips = names.flatMap((it) => ends.skips?.get(it) ?? []).join()
  // A skipped job may have moved on after `source` was read.
  const sourceEnds = skips === '' ? ends.source : (ends.sourceAfterSkips ?? ends.source)
  if (queue === undefined) return { names, sourceEnds, skips: '' }
  if (skips === '' || skips === coveredSkips) return { names, sourceEnds: ends.source, skips }
  return { names: mirroredPartitions(ends, [...topics, queue]), sourceEnds, skips }
}

/** Changes with each new gap. The jobs in a gap have moved on, so ends that were read before the gap no longer cover them. */
export function gapsIn({ gaps }: QueueEnds, partitions: readonly string[]): string {
  return partitions.map((name) => gaps?.get(name)).join()
}

function mirroredPartitions({ mirrored }: QueueEnds, topics: readonly AwaitedTopic[]): string[] {
  return topics
    .filter((it) => mirrored.has(it.name))
    .flatMap(partitionsOf)
    .map((it) => partitionName(it.topic, it.partition))
}

export function hasReached(local: EndOffsets, wanted: EndOffsets, partitions: readonly string[]): boolean {
  return partitions.every((name) => (local.get(name) ?? 0) >= (wanted.get(name) ?? Infinity))
}
