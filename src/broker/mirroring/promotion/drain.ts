// Determines whether the source has stopped, and whether the mirror has all its records.
import { type Millis, type Offset, partitionName } from '../../../base/units.ts'
import type { MirrorReplicaStatus } from '../../../protocol/messages/mirrors.ts'
import { leadersAmong, readEndOffsets, readReplicas, type ReplicaView } from '../sync/cluster-state.ts'
import { type LinkTopic, partitionsOf } from '../sync/link-topics.ts'
import { type LinkProblem, locally } from '../sync/problems.ts'
import type { Round, SourceRound } from '../sync/round.ts'
import { fenceIdOf, topicsToFence } from './fence.ts'

/** A source that is not fenced counts as stopped once its end offsets have not changed for this long. */
const quietMs: Millis = 3_000

export interface SourceEnd {
  /** No client can append records any more. */
  readonly isStopped: boolean
  readonly logEndOffset: Offset
  readonly lastStableOffset: Offset
}

/** The condition that a partition's promotion waits for, or null. */
export function awaitedCondition(source: SourceEnd | undefined, copied: Offset | undefined): string | null {
  if (source === undefined) return "the source's leader"
  if (!source.isStopped) return 'writes to the source to stop'
  if (source.lastStableOffset < source.logEndOffset)
    return `an open transaction or replication at the source's offset ${source.lastStableOffset}`
  if (copied === undefined) return 'the local leader'
  return copied === source.logEndOffset ? null : `the mirror, at offset ${copied}, to reach offset ${source.logEndOffset}`
}

/**
 * The source has no record below this offset that the mirror has yet to commit. A log ends before a gap until a record follows the gap.
 * Its leader learns the source's start offset from a successful fetch, so only after it has reported the gap.
 */
export function copiedOffset(leader: Pick<MirrorReplicaStatus, 'highWatermark' | 'logEndOffset' | 'sourceLogStartOffset'>): Offset {
  const { highWatermark, logEndOffset, sourceLogStartOffset } = leader
  return highWatermark < logEndOffset ? highWatermark : Math.max(highWatermark, sourceLogStartOffset)
}

/** By partition name. */
export async function readLocalLeaders({ context, topics }: Pick<Round, 'context' | 'topics'>): Promise<ReadonlyMap<string, ReplicaView>> {
  const names = topics.map((it) => it.name)
  return leadersAmong(await locally(readReplicas(context.local, names)))
}

export class Drain {
  /** Since when each unfenced source partition has had its end offset. The key includes the mirror state's version. */
  private unchangedSince = new Map<string, Millis>()

  /** One problem for each topic that is not completely copied. */
  async pending(round: SourceRound): Promise<LinkProblem[]> {
    const stopped = round.topics.filter((it) => it.mirror.isSourceStopped)
    const ends = new Map([...(await fencedEnds(round, topicsToFence(round))), ...(await this.unfencedEnds(round, stopped))])
    const leaders = await readLocalLeaders(round)
    return round.topics.flatMap((topic): LinkProblem[] => {
      for (const { partition } of partitionsOf(round.source.topics.get(topic.name) ?? topic)) {
        const name = partitionName(topic.name, partition)
        const leader = leaders.get(name)
        const condition = awaitedCondition(ends.get(name), leader && copiedOffset(leader))
        if (condition !== null) return [{ topic: topic.name, problem: 'waiting', detail: `Partition ${name} waits for ${condition}.` }]
      }
      return []
    })
  }

  private async unfencedEnds({ context, client }: SourceRound, topics: readonly LinkTopic[]): Promise<Map<string, SourceEnd>> {
    const partitions = topics.flatMap(partitionsOf)
    const stableOffsets = await readEndOffsets(client, partitions, { readCommitted: true })
    // Below the minimum ISR, records that were acknowledged with acks=1 lie above the high watermark.
    const endOffsets = await readEndOffsets(client, partitions, { seesLogEnd: true })
    const now = context.ports.clock.mono()
    const ends = new Map<string, SourceEnd>()
    const earlier = this.unchangedSince
    this.unchangedSince = new Map()
    for (const topic of topics) {
      for (const name of partitionsOf(topic).map((it) => partitionName(it.topic, it.partition))) {
        const [logEndOffset, lastStableOffset] = [endOffsets.get(name), stableOffsets.get(name)]
        if (logEndOffset === undefined || lastStableOffset === undefined) continue
        const key = `${name} ${topic.mirror.version} ${logEndOffset}`
        const since = earlier.get(key) ?? now
        this.unchangedSince.set(key, since)
        ends.set(name, { isStopped: now - since >= quietMs, logEndOffset, lastStableOffset })
      }
    }
    return ends
  }
}

/** Each leader reports the fence together with its offsets, because it accepts writes until its own metadata shows the fence. */
async function fencedEnds(round: SourceRound, topics: readonly LinkTopic[]): Promise<Map<string, SourceEnd>> {
  const ends = new Map<string, SourceEnd>()
  if (topics.length === 0 || round.source.mirrorStates !== 'known') return ends
  const fenceIds = new Map(topics.map((it) => [it.name, fenceIdOf(round, it)]))
  for (const [name, { topic, logEndOffset, lastStableOffset }] of leadersAmong(await readReplicas(round.client, [...fenceIds.keys()]))) {
    const listed = round.source.topics.get(topic.name)
    const isAsListed = topic.topicId === listed?.topicId && topic.partitionCount === listed.partitionCount
    const isStopped = isAsListed && topic.state === 'fenced' && topic.fencedBy === fenceIds.get(topic.name)
    ends.set(name, { isStopped, logEndOffset, lastStableOffset })
  }
  return ends
}
