import { LogRateLimiter } from '../../../base/log-rate-limiter.ts'
import { type Millis, type Offset, partitionName } from '../../../base/units.ts'
import { matchesGroup } from '../../../metadata/mirror-patterns.ts'
import { earliestTimestamp, listOffsets } from '../../../network/client/offsets.ts'
import { withinLog } from '../../../network/client/share-progress.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { QueueEnds } from '../queues/successor-wait.ts'
import { isSourceOf, oneAttempt, readEndOffsets } from './cluster-state.ts'
import { commitGroupOffsets, type GroupOffset, offsetKeyOf, readGroupOffsets } from './group-offsets.ts'
import { partitionsOf } from './link-topics.ts'
import { SourceError } from '../source-error.ts'
import { awaitedText, awaitedTopics, DeadLetterWait, withQueueTopics } from './dead-letter-wait.ts'
import { type LinkProblem, locally } from './problems.ts'
import { readQueueEnds } from './queue-ends.ts'
import type { SourceRound } from './round.ts'

/** Unchanged offsets are committed again this often within `offsets.retention.minutes`, so that they do not expire. */
const refreshesPerRetention = 10
const skipLogIntervalMs: Millis = 600_000
const skipLinesMax = 20
/** A longer wait for dead letters is a problem of the link. */
const deadLetterWaitMsMax: Millis = 30_000

function contentOf({ offset, metadata, finished = [] }: GroupOffset): string {
  return JSON.stringify([offset, metadata, finished])
}

/**
 * A member's position in a partition without a commit is unknown, and `auto.offset.reset=latest` would skip records after a switch. The
 * group therefore starts at the mirror's first record. A later local offset says nothing about that member.
 */
function withStartOffsets(source: readonly GroupOffset[], startOffsets: ReadonlyMap<string, Offset | null>): GroupOffset[] {
  return source.flatMap((it) => {
    if (it.offset >= 0) return [it]
    const offset = startOffsets.get(partitionName(it.topic, it.partition)) ?? null
    return offset === null ? [] : [{ ...it, offset }]
  })
}

function skipReason(errorCode: number): string {
  if (errorCode === ErrorCode.UNSUPPORTED_VERSION) return 'share groups are disabled on this cluster. Enable the feature share.version'
  if (errorCode === ErrorCode.GROUP_ID_NOT_FOUND) return 'a group of another type has its id on this cluster. Delete that group'
  return 'it has members on this cluster. Stop them, or give them another group id'
}

/** Errors are ignored, because the link's user needs no rights on these groups. */
async function unselectedGroups({ client, link, topics }: SourceRound): Promise<LinkProblem[]> {
  const options = { selects: (group: string) => !matchesGroup(link, group), includesShareGroups: true, uncommittedOf: topics }
  const { offsets } = await readGroupOffsets(client, topics, options)
  return [...new Set(offsets.map((it) => it.group))].map((group) => {
    const detail = 'The group reads mirrored topics, but its offsets are not copied, because --groups does not select it.'
    return { topic: '', group, problem: 'group-not-selected', detail }
  })
}

/** The source's offsets, limited to the mirror's high watermarks, that differ from the local ones. Rewinds are copied too. */
export function offsetsToCommit(
  source: readonly GroupOffset[],
  local: readonly GroupOffset[],
  highWatermarks: ReadonlyMap<string, Offset>,
): GroupOffset[] {
  const committed = new Map(local.map((it) => [offsetKeyOf(it), it]))
  return source.flatMap((it) => {
    const highWatermark = highWatermarks.get(partitionName(it.topic, it.partition))
    if (highWatermark === undefined) return []
    const wanted = withinLog(it, highWatermark)
    const known = committed.get(offsetKeyOf(it))
    return known !== undefined && contentOf(known) === contentOf(wanted) ? [] : [wanted]
  })
}

/** Copies the committed offsets of a link's groups. */
export class OffsetSync {
  /** When the latest complete copy began. */
  copiedAt: Millis | null = null
  shareGroups: SourceRound['shareGroups'] = new Map()
  private refreshedAt: Millis = -Infinity
  private previous: Promise<unknown> = Promise.resolve()
  private readonly deadLetters = new DeadLetterWait()
  private readonly skipLog = new LogRateLimiter(skipLogIntervalMs, skipLinesMax)

  /**
   * Copies as much as it can. Resolves with the groups that it skipped, and rejects if anything else may be missing. The final copy of a
   * promotion also needs the offsets of open transactions. Copies run one at a time, so that an earlier one cannot overwrite the final one.
   */
  copy(round: SourceRound, { isFinal = false } = {}): Promise<LinkProblem[]> {
    const run = (): Promise<LinkProblem[]> => this.run(round, isFinal)
    const copied = this.previous.then(run, run)
    this.previous = copied
    return copied
  }

  private async run(round: SourceRound, isFinal: boolean): Promise<LinkProblem[]> {
    const { context, link, client, source } = round
    if (link.groups.length === 0) return unselectedGroups(round)
    const startedAt = context.ports.clock.mono()
    const isRefresh = !isFinal && startedAt - this.refreshedAt >= context.view.config.offsetsRetentionMs / refreshesPerRetention
    const topics = round.topics.filter((it) => isSourceOf(it, source.topics.get(it.name)))
    const selects = (group: string): boolean => matchesGroup(link, group)
    const [{ offsets: read, error }, unselected] = await Promise.all([
      readGroupOffsets(client, topics, {
        selects,
        requireStable: isFinal,
        includesShareGroups: true,
        includesFinished: true,
        uncommittedOf: topics,
      }),
      unselectedGroups(round),
    ])
    const offsets = read.map((it) => withQueueTopics(round, it, isFinal))
    this.shareGroups = new Map(offsets.filter((it) => it.isShare === true).map((it) => [it.group, it]))
    const awaited = offsets.flatMap((it) => awaitedTopics(it).concat(it.queueTopic ?? []))
    const queueEnds = await readQueueEnds(round, awaited, { isDrained: isFinal })
    if (isRefresh) this.refreshedAt = startedAt
    const skipped = offsets.length === 0 ? [] : await locally(this.commit(round, offsets, queueEnds, isRefresh))
    if (error !== null) throw error
    const late = offsets.length === 0 ? undefined : this.deadLetters.waitingSince(isFinal ? Infinity : startedAt - deadLetterWaitMsMax)
    if (late !== undefined)
      throw new SourceError('waiting', `The offsets of group ${JSON.stringify(late.group)} wait for the mirror of ${awaitedText(late)}.`)
    this.copiedAt = startedAt
    return [...skipped, ...unselected]
  }

  private async commit(
    round: SourceRound,
    offsets: readonly GroupOffset[],
    queueEnds: QueueEnds,
    isRefresh: boolean,
  ): Promise<LinkProblem[]> {
    const { context, topics } = round
    const { local } = context
    const groups = new Set(offsets.map((it) => it.group))
    const partitionsIn = (some: readonly GroupOffset[]) => {
      const names = new Set(some.map((it) => it.topic))
      return topics.filter((it) => names.has(it.name)).flatMap(partitionsOf)
    }
    const partitions = partitionsIn(offsets)
    const [known, highWatermarks] = await Promise.all([
      readGroupOffsets(local, topics, { selects: (it) => groups.has(it), includesShareGroups: true, includesFinished: true }),
      readEndOffsets(local, partitions),
    ])
    const versions = new Map(topics.map((it) => [it.name, it.mirror.version]))
    const admitted = this.deadLetters.admit(offsets, queueEnds, { ...known, highWatermarks, versions }, context.ports.clock.mono())
    const starts = await listOffsets(local, partitionsIn(admitted.filter((it) => it.offset < 0)), earliestTimestamp, oneAttempt)
    const startOffsets = new Map(starts.map((it) => [partitionName(it.topic, it.partition), it.offset]))
    const wanted = withStartOffsets(admitted, startOffsets)
    const changed = offsetsToCommit(wanted, known.offsets, highWatermarks)
    const refused = await commitGroupOffsets(context, topics, isRefresh ? offsetsToCommit(wanted, [], highWatermarks) : changed)
    const unavailable = partitions
      .map((it) => partitionName(it.topic, it.partition))
      .find((it) => !highWatermarks.has(it) || startOffsets.get(it) === null)
    if (unavailable !== undefined) throw new SourceError('waiting', `Group offsets wait for a local leader of ${unavailable}.`)
    const differing = new Set(changed.map((it) => it.group))
    return [...refused].filter(([group]) => differing.has(group)).map(([group, errorCode]) => this.onSkipped(round, group, errorCode))
  }

  private onSkipped({ context: { ports }, link }: SourceRound, group: string, errorCode: number): LinkProblem {
    const detail = `The group's offsets are not copied, because ${skipReason(errorCode)}.`
    if (this.skipLog.admit(ports.clock.mono(), group))
      ports.log.write('warn', 'mirror-group-skipped', `Link ${link.name} skips group ${JSON.stringify(group)}. ${detail}`, {
        link: link.name,
        group,
      })
    return { topic: '', group, problem: 'group-skipped', detail }
  }
}
