// Reads how far the mirror has copied the topics of queues.
import { type Offset, partitionName } from '../../../base/units.ts'
import { isFetching, mirrorOf } from '../../../metadata/mirrors.ts'
import { AdminError } from '../../../network/client/admin-error.ts'
import { copiedOffset, readLocalLeaders } from '../promotion/drain.ts'
import type { AwaitedTopic, EndOffsets, QueueEnds } from '../queues/successor-wait.ts'
import { readEndOffsets, type ReplicaView } from './cluster-state.ts'
import { partitionsOf } from './link-topics.ts'
import type { SourceRound } from './round.ts'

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
  if (partitions.length === 0)
    return { mirrored, source: new Map(), local: new Map(), gaps: new Map(), skips: new Map(), sourceAfterSkips: new Map() }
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
  const skips = new Map<string, number>()
  for (const { topic, partition } of partitions) {
    const name = partitionName(topic, partition)
    const leader = leaders.get(name)
    const { end, gapEnd } = leader === undefined ? { end: 0, gapEnd: 0 } : copiedRange(leader, isDrained)
    local.set(name, end)
    // A new mirror skips deleted records without recording a gap.
    if (gapEnd > 0 || (end === 0 && (source.get(name) ?? 0) > 0)) gaps.set(name, gapEnd)
    // The skip of a new mirror shows only in its log start. It can recur after a truncation, which changes the version.
    if (leader !== undefined && (gapEnd > 0 || leader.logStartOffset > 0)) skips.set(name, leader.topic.version)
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
