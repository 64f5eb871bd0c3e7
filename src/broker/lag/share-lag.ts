import { lagBetween } from '../../base/consumer-lag.ts'
import type { Clock } from '../../base/ports.ts'
import { TimeSlices } from '../../base/time-slices.ts'
import type { Millis, Offset, Uuid } from '../../base/units.ts'
import type { ShareGroup } from '../../coordinators/groups/share/share-group.ts'
import { shareGroupFamilies as families } from '../../base/metrics/families/share-groups.ts'
import { labels, type MetricWriter } from '../../base/metrics/writer.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { coordinatorKeyOf, type SharePartitionKey, type StateSummaryResult } from '../../coordinators/share/state/share-state.ts'
import type { Persister } from '../coordinators/persister.ts'

export type LaggingGroup = Pick<ShareGroup, 'groupId' | 'statePartitions'>

/** The summaries that arrived in time, by coordinator key. */
export type Summaries = ReadonlyMap<string, StateSummaryResult>

/** An unresponsive share coordinator delays a scrape by this time. */
const summaryTimeoutMs: Millis = 1_000

/** The lag of the share groups that this broker coordinates. Only a scrape reads their state. */
export class ShareLag {
  private readonly clock: Clock
  private readonly persister: Pick<Persister, 'readSummary'>
  /** The persister retries for longer than a scrape waits, so later scrapes share a pending read instead of adding one. */
  private readonly reads = new Map<string, Promise<StateSummaryResult>>()

  constructor(clock: Clock, persister: Pick<Persister, 'readSummary'>) {
    this.clock = clock
    this.persister = persister
  }

  async readSummaries(groups: readonly LaggingGroup[]): Promise<Summaries> {
    const summaries = new Map<string, StateSummaryResult>()
    const reads: Promise<unknown>[] = []
    const slices = new TimeSlices(this.clock)
    for (const { groupId, statePartitions } of groups) {
      for (const [topicId, { partitions }] of statePartitions.initialized) {
        for (const partition of partitions) {
          const key = { groupId, topicId, partition }
          reads.push(this.read(key).then((summary) => summaries.set(coordinatorKeyOf(key), summary)))
        }
        if (slices.isOver) await slices.next()
      }
    }
    await new Promise((resolve, reject) => {
      const timer = this.clock.after(summaryTimeoutMs, () => resolve(null))
      Promise.all(reads)
        .finally(() => timer.cancel())
        .then(resolve, reject)
    })
    return summaries
  }

  private read(key: SharePartitionKey): Promise<StateSummaryResult> {
    const name = coordinatorKeyOf(key)
    const read = this.reads.get(name) ?? this.persister.readSummary(key).finally(() => this.reads.delete(name))
    this.reads.set(name, read)
    return read
  }
}

/** A topic's sums are absent if a partition is unknown, or if none has a start offset, which a partition gets with its first fetch. */
export function writeShareLag(
  writer: MetricWriter,
  { groupId, statePartitions }: LaggingGroup,
  summaries: Summaries,
  endOffsetOf: (topicId: Uuid, partition: number) => Offset | undefined,
): void {
  for (const [topicId, { topicName, partitions }] of statePartitions.initialized) {
    const sums = { lag: 0, startOffset: 0, partitions: 0 }
    let isComplete = true
    for (const partition of partitions) {
      const summary = summaries.get(coordinatorKeyOf({ groupId, topicId, partition }))
      const endOffset = endOffsetOf(topicId, partition)
      if (summary?.errorCode !== ErrorCode.NONE || endOffset === undefined) isComplete = false
      else if (summary.startOffset >= 0) {
        // The count is -1 until a leader has written one.
        const lag = lagBetween(summary.startOffset + Math.max(0, summary.deliveryCompleteCount), endOffset)
        writer.add(families.lag, lag, labels({ group: groupId, topic: topicName, partition }))
        sums.partitions += 1
        sums.lag += lag
        sums.startOffset += summary.startOffset
      }
    }
    if (!isComplete || sums.partitions === 0) continue
    const pairs = labels({ group: groupId, topic: topicName })
    writer.add(families.lagSum, sums.lag, pairs)
    writer.add(families.startOffsetSum, sums.startOffset, pairs)
  }
}
