import { LogRateLimiter } from '../../../base/log-rate-limiter.ts'
import { type Millis, type Offset, partitionName } from '../../../base/units.ts'
import { matchesGroup } from '../../../metadata/mirror-patterns.ts'
import { isSourceOf, readEndOffsets } from './cluster-state.ts'
import { commitGroupOffsets, type GroupOffset, readGroupOffsets } from './group-offsets.ts'
import { partitionsOf } from './link-topics.ts'
import { SourceError } from '../source-error.ts'
import { locally } from './problems.ts'
import type { SourceRound } from './round.ts'

/** Unchanged offsets are committed again this often within `offsets.retention.minutes`, so that they do not expire. */
const refreshesPerRetention = 10
const skipLogIntervalMs: Millis = 600_000
const skipLinesMax = 20

/** The source's offsets, limited to the mirror's high watermarks, that differ from the local ones. Rewinds are copied too. */
export function offsetsToCommit(
  source: readonly GroupOffset[],
  local: readonly GroupOffset[],
  highWatermarks: ReadonlyMap<string, Offset>,
): GroupOffset[] {
  const keyOf = (it: GroupOffset): string => `${it.topic} ${it.partition} ${it.group}`
  const committed = new Map(local.map((it) => [keyOf(it), it]))
  return source.flatMap((it) => {
    const highWatermark = highWatermarks.get(partitionName(it.topic, it.partition))
    if (highWatermark === undefined) return []
    const offset = Math.min(it.offset, highWatermark)
    const known = committed.get(keyOf(it))
    return known?.offset === offset && known.metadata === it.metadata ? [] : [{ ...it, offset }]
  })
}

/** Copies the committed offsets of a link's groups. */
export class OffsetSync {
  /** When the latest complete copy began. */
  copiedAt: Millis | null = null
  private refreshedAt: Millis = -Infinity
  private previous: Promise<unknown> = Promise.resolve()
  private readonly skipLog = new LogRateLimiter(skipLogIntervalMs, skipLinesMax)

  /**
   * Copies as much as it can, and rejects unless that was everything. The final copy of a promotion also needs the offsets of open
   * transactions. Copies run one at a time, so that an earlier one cannot overwrite the final one.
   */
  copy(round: SourceRound, { isFinal = false } = {}): Promise<void> {
    const run = (): Promise<void> => this.run(round, isFinal)
    const copied = this.previous.then(run, run)
    this.previous = copied
    return copied
  }

  private async run(round: SourceRound, isFinal: boolean): Promise<void> {
    const { context, link, client, source } = round
    if (link.groups.length === 0) return
    const startedAt = context.ports.clock.mono()
    const isRefresh = !isFinal && startedAt - this.refreshedAt >= context.view.config.offsetsRetentionMs / refreshesPerRetention
    const topics = round.topics.filter((it) => isSourceOf(it, source.topics.get(it.name)))
    const { offsets, error } = await readGroupOffsets(client, topics, { selects: (it) => matchesGroup(link, it), requireStable: isFinal })
    if (isRefresh) this.refreshedAt = startedAt
    if (offsets.length > 0) await locally(this.commit(round, offsets, isRefresh))
    if (error !== null) throw error
    this.copiedAt = startedAt
  }

  private async commit({ context, link, topics }: SourceRound, offsets: readonly GroupOffset[], isRefresh: boolean): Promise<void> {
    const { local, ports } = context
    const groups = new Set(offsets.map((it) => it.group))
    const consumed = new Set(offsets.map((it) => it.topic))
    const partitions = topics.filter((it) => consumed.has(it.name)).flatMap(partitionsOf)
    const [known, highWatermarks] = await Promise.all([
      isRefresh ? null : readGroupOffsets(local, topics, { selects: (it) => groups.has(it) }),
      readEndOffsets(local, partitions),
    ])
    for (const group of await commitGroupOffsets(context, topics, offsetsToCommit(offsets, known?.offsets ?? [], highWatermarks))) {
      if (!this.skipLog.admit(ports.clock.mono(), group)) continue
      const message = `Link ${link.name} does not copy the offsets of group ${JSON.stringify(group)} while the group has members on this cluster`
      ports.log.write('warn', 'mirror-group-skipped', message, { link: link.name, group })
    }
    const unavailable = partitions.map((it) => partitionName(it.topic, it.partition)).find((it) => !highWatermarks.has(it))
    if (unavailable !== undefined) throw new SourceError('waiting', `Group offsets wait for a local leader of ${unavailable}.`)
  }
}
