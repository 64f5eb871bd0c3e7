// Completes planned switches. See "Promotion" in docs/internals/mirroring.md.
import { grouped } from '../../../base/grouped.ts'
import { type Millis, type Offset, partitionName } from '../../../base/units.ts'
import { brokerError, check } from '../../../network/client/admin-error.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { OFFSETS_TOPIC } from '../../../protocol/internal-topics.ts'
import { problemOf, SourceError } from '../source-error.ts'
import { checkMirrorStatesAllowed, isSourceOf, leadersAmong, readEndOffsets, readReplicas } from './cluster-state.ts'
import { type LinkTopic, partitionsOf, sendUpdates, updateOf } from './link-topics.ts'
import type { OffsetSync } from './offset-sync.ts'
import { locally, type LinkProblem } from './problems.ts'
import type { Round, SourceRound } from './round.ts'
import { planTopic } from './topic-plan.ts'

/** A source that is not fenced counts as stopped once its end offsets have not changed for this long. */
const quietMs: Millis = 3_000

export interface SourceEnd {
  /** No client can append records any more. */
  readonly isStopped: boolean
  readonly logEndOffset: Offset
  readonly lastStableOffset: Offset
}

/** The condition that a partition's promotion waits for, or null. */
export function awaitedCondition(source: SourceEnd | undefined, highWatermark: Offset | undefined): string | null {
  if (source === undefined) return "the source's leader"
  if (!source.isStopped) return 'writes to the source to stop'
  if (source.lastStableOffset < source.logEndOffset)
    return `an open transaction or replication at the source's offset ${source.lastStableOffset}`
  if (highWatermark === undefined) return 'the local leader'
  return highWatermark === source.logEndOffset ? null : `the mirror, at offset ${highWatermark}, to reach offset ${source.logEndOffset}`
}

/** A log ends before a reported gap until a record follows the gap. */
export function afterGaps({ mirror }: Pick<LinkTopic, 'mirror'>, partition: number, highWatermark: Offset | undefined): Offset | undefined {
  if (highWatermark === undefined) return undefined
  return mirror.gaps.reduce((end, gap) => (gap.partition === partition && gap.from <= end ? Math.max(end, gap.to) : end), highWatermark)
}

/** A source topic whose mirror the link has yet to create. */
function missingTopic({ context, link, source }: SourceRound): string | undefined {
  const absent = { clusterId: context.identity.clusterId, exists: false, mirror: null }
  const unknown = [...source.topics.values()].filter((it) => context.view.image.topics.byName(it.name) === undefined)
  return unknown.find((it) => planTopic(link, it, absent) === 'sync')?.name
}

export class Promotion {
  private readonly offsets: OffsetSync
  /** Since when each unfenced source partition has had its end offset. The key includes the mirror state's version. */
  private unchangedSince = new Map<string, Millis>()

  constructor(offsets: OffsetSync) {
    this.offsets = offsets
  }

  async advance(round: SourceRound): Promise<LinkProblem[]> {
    const { context, link, source } = round
    const missing = link.state === 'promoting' ? missingTopic(round) : undefined
    if (missing !== undefined)
      return [{ topic: '', problem: 'waiting', detail: `The promotion waits until topic ${missing} is mirrored or excluded.` }]
    const topics = round.topics.filter((it) => isSourceOf(it, source.topics.get(it.name)))
    const toFence = topics.filter((it) => !it.mirror.isSourceStopped)
    const problems = await fence(round, toFence)
    const ends = new Map([
      ...(await fencedEnds(round, toFence)),
      ...(await this.unfencedEnds(
        round,
        topics.filter((it) => it.mirror.isSourceStopped),
      )),
    ])
    const highWatermarks = await locally(readEndOffsets(context.local, topics.flatMap(partitionsOf)))
    const refused = new Set(problems.map((it) => it.topic))
    const ready: LinkTopic[] = []
    for (const topic of topics.filter((it) => !refused.has(it.name))) {
      const [detail] = partitionsOf(source.topics.get(topic.name) ?? topic).flatMap(({ partition }) => {
        const name = partitionName(topic.name, partition)
        const condition = awaitedCondition(ends.get(name), afterGaps(topic, partition, highWatermarks.get(name)))
        return condition === null ? [] : [`Partition ${partition} waits for ${condition}.`]
      })
      if (detail === undefined) ready.push(topic)
      else problems.push({ topic: topic.name, problem: 'waiting', detail })
    }
    if (ready.length === 0) return problems
    await this.copyFinalOffsets({ ...round, topics: ready })
    return [
      ...problems,
      ...(await sendUpdates(
        context,
        link.name,
        ready.map((it) => updateOf(it.name, it.mirror, 'promoted')),
      )),
    ]
  }

  /** No broker lists a group whose coordinator is offline or moves during the listing. */
  private async copyFinalOffsets(round: SourceRound): Promise<void> {
    if (round.link.groups.length === 0) return
    const coordinators = async () => (await round.client.metadata([OFFSETS_TOPIC])).topics.flatMap((it) => it.partitions)
    const epochs = new Map((await coordinators()).map((it) => [it.partitionIndex, it.leaderEpoch]))
    await this.offsets.copy(round, { isFinal: true })
    if ((await coordinators()).some((it) => it.leaderId < 0 || it.leaderEpoch !== epochs.get(it.partitionIndex)))
      throw new SourceError('waiting', "The promotion waits for the source's group coordinators.")
  }

  private async unfencedEnds({ context, client }: SourceRound, topics: readonly LinkTopic[]): Promise<Map<string, SourceEnd>> {
    const partitions = topics.flatMap(partitionsOf)
    const stableOffsets = await readEndOffsets(client, partitions, { readCommitted: true })
    const endOffsets = await readEndOffsets(client, partitions)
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

/** The mirror state's version follows, so that a late request to lift the fence of a cancelled promotion cannot lift that of the next one. */
function fencePrefix({ context, link }: Round): string {
  return `promote:${context.identity.clusterId}:${link.name}:`
}

function fenceIdOf(round: Round, { mirror }: LinkTopic): string {
  return `${fencePrefix(round)}${mirror.version}`
}

function currentFenceId({ source }: SourceRound, { name }: LinkTopic): string {
  const mirror = source.topics.get(name)?.mirror
  return mirror?.state === 'fenced' ? mirror.fencedBy : ''
}

async function fence(round: SourceRound, topics: readonly LinkTopic[]): Promise<LinkProblem[]> {
  if (topics.length === 0) return []
  checkMirrorStatesAllowed(round.source)
  if (round.source.mirrorStates === 'unsupported') {
    const detail = 'The source cannot be fenced. Stop its producers, and promote with --source-stopped.'
    return topics.map(({ name }) => ({ topic: name, problem: 'source-error', detail }))
  }
  const unfenced = topics.filter((it) => currentFenceId(round, it) !== fenceIdOf(round, it))
  return alterFences(
    round,
    'fence',
    grouped(unfenced, (it) => fenceIdOf(round, it)),
  )
}

/** Makes the source writable again after a promotion was cancelled or has failed. */
export function liftAbandonedFences(round: SourceRound): Promise<LinkProblem[]> {
  const prefix = fencePrefix(round)
  const abandoned = round.topics.filter((topic) => {
    const { state, version } = topic.mirror
    const id = currentFenceId(round, topic)
    return ['mirroring', 'paused', 'failed'].includes(state) && id.startsWith(prefix) && Number(id.slice(prefix.length)) < version
  })
  return alterFences(
    round,
    'unfence',
    grouped(abandoned, (it) => currentFenceId(round, it)),
  )
}

async function alterFences(
  { client }: SourceRound,
  operation: 'fence' | 'unfence',
  byFenceId: ReadonlyMap<string, readonly LinkTopic[]>,
): Promise<LinkProblem[]> {
  const problems: LinkProblem[] = []
  for (const [fencedBy, topics] of byFenceId) {
    const response = await client.toController(apis.alterMirror, {
      operation,
      link: '',
      fencedBy,
      topics: topics.map(({ name }) => ({ name })),
    })
    check(response.errorCode, `${operation} the source's topics`, response.errorMessage)
    for (const { name, errorCode, errorMessage } of response.topics.filter((it) => it.errorCode !== ErrorCode.NONE))
      problems.push({ topic: name, ...problemOf(brokerError(errorCode, `${operation} the source topic`, errorMessage)) })
  }
  return problems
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
