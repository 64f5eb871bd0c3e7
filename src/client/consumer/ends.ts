import { type Millis, NO_OFFSET, type Offset, partitionName } from '../../base/units.ts'
import type { ClusterView } from '../../network/client/cluster-view.ts'
import { isOfDeletedTopic } from '../../network/client/offset-origin.ts'
import type { Reporter } from '../events.ts'
import { resolvePosition } from '../records/positions.ts'
import { fetchOffsets } from './offsets.ts'
import type { PartitionRunner } from './partition-runner.ts'
import { Retries } from './retries.ts'
import type { AssignedPartition } from './types.ts'
import type { Wakeup } from '../../base/concurrency/wakeup.ts'

export interface EndsDeps {
  readonly view: ClusterView
  readonly reporter: Reporter
  readonly group: string | undefined
  readonly wakeup: Wakeup
  /** Every partition of the subscription. */
  readonly partitions: () => readonly AssignedPartition[]
  /** Whether the consumer is ready, and all its topics exist. */
  readonly canFinish: () => boolean
  readonly runners: () => readonly PartitionRunner[]
  readonly isOver: () => boolean
}

interface End {
  /** The first high watermark that was seen, unless the log has become shorter. Records behind an open transaction therefore count. */
  readonly offset: Offset
  readonly latestOffset: Offset
  readonly logStartOffset: Offset
}

const checkMs: Millis = 50
const groupCheckMs: Millis = 250
const relistMs: Millis = 5_000
/** Two members with different ends can wait for each other. After this time, a member reads its partitions up to their latest ends. */
const groupWaitMs: Millis = 10_000

function keyOf({ topicId, partition }: AssignedPartition): string {
  return partitionName(topicId, partition)
}

/**
 * Implements `to: 'end'`. A member waits for the commits in the other partitions too, because its assignment proves nothing:
 * it is empty while a crashed predecessor is still in the group.
 */
export class Ends {
  private readonly deps: EndsDeps
  private readonly ends = new Map<string, End>()
  /** The lowest commit at or after each end. It counts once the log is known to reach it, because it may precede a truncation. */
  private readonly commits = new Map<string, Offset>()
  private listedAt: Millis = -Infinity
  private waitingSince: Millis | null = null

  constructor(deps: EndsDeps) {
    this.deps = deps
  }

  /** Resolves with true at the end, and with false if the consumer is over before. */
  async run(): Promise<boolean> {
    const { view, reporter, wakeup, isOver } = this.deps
    const retries = new Retries(view.client.ports.clock, reporter)
    while (!isOver()) {
      let pauseMs = this.waitingSince === null ? checkMs : groupCheckMs
      try {
        await this.maybeList()
        for (const it of this.deps.runners()) {
          const end = this.ends.get(keyOf(it))
          if (end !== undefined) it.stopAt(it.stopOffset === NO_OFFSET ? end.offset : Math.min(it.stopOffset, end.latestOffset))
        }
        wakeup.notify()
        if (await this.isReached()) return true
        retries.onSuccess()
      } catch (error) {
        if (isOver()) break
        view.invalidate()
        pauseMs = retries.onFailure(error)
      }
      await wakeup.until(isOver, pauseMs)
    }
    return false
  }

  private async maybeList(): Promise<void> {
    const { client } = this.deps.view
    const partitions = this.deps.partitions()
    if (client.ports.clock.mono() - this.listedAt < relistMs && partitions.every((it) => this.ends.has(keyOf(it)))) return
    const listed = await resolvePosition(client, partitions, { type: 'end' })
    this.listedAt = client.ports.clock.mono()
    for (const [at, key] of partitions.map(keyOf).entries()) {
      const { endOffset = 0, logStartOffset = 0 } = listed[at] ?? {}
      this.ends.set(key, { offset: Math.min(endOffset, this.ends.get(key)?.offset ?? Infinity), latestOffset: endOffset, logStartOffset })
    }
  }

  private async isReached(): Promise<boolean> {
    const { view, group, runners, partitions, canFinish } = this.deps
    const isIdle = (): boolean => canFinish() && runners().every((it) => it.isAtEnd && (group === undefined || !it.isDirty))
    if (!isIdle()) {
      this.waitingSince = null
      return false
    }
    const done = new Set(runners().map(keyOf))
    const others = partitions().filter((it) => !done.has(keyOf(it)))
    if (others.length === 0 || group === undefined) return others.length === 0
    const commits = await fetchOffsets(view, group, others)
    for (const it of others) {
      const { offset = NO_OFFSET, leaderEpoch = -1, metadata = null } = commits.get(partitionName(it.topic, it.partition)) ?? {}
      const isStale = isOfDeletedTopic(metadata, leaderEpoch, { clusterId: view.clusterId, topicId: it.topicId })
      const end = this.ends.get(keyOf(it))
      if (end === undefined || Math.max(end.logStartOffset, isStale ? 0 : offset) < end.offset) continue
      const lowest = Math.min(offset, this.commits.get(keyOf(it)) ?? Infinity)
      this.commits.set(keyOf(it), lowest)
      if (lowest <= end.latestOffset) done.add(keyOf(it))
    }
    if (isIdle() && partitions().every((it) => done.has(keyOf(it)))) return true
    const now = view.client.ports.clock.mono()
    if (now - (this.waitingSince ??= now) >= groupWaitMs)
      for (const it of runners()) if (it.isAtEnd) it.stopAt(this.ends.get(keyOf(it))?.latestOffset ?? it.stopOffset)
    return false
  }
}
