// A job moves between the topics of its queue, and a mirror copies those independently. The mirror may drop the job from one topic
// only when the others have reached end offsets that the source reported after the move (docs/internals/queues.md).
import { assert } from '../../../base/assert.ts'
import { type Millis, type Offset, partitionName } from '../../../base/units.ts'

/** By partition name. */
export type EndOffsets = ReadonlyMap<string, Offset>

export interface AwaitedTopic {
  readonly name: string
  /** At the source. */
  readonly partitionCount: number
}

export interface QueueEnds {
  /** The topics that follow the source, or will after a repair. */
  readonly mirrored: ReadonlySet<string>
  /** Lacks the partitions whose end is unknown. */
  readonly source: EndOffsets
  readonly local: EndOffsets
  /** The end of each partition's latest gap, or 0 while the partition waits for its first records. */
  readonly gaps: EndOffsets
  /** The partitions that may have skipped deleted records, each with the version of its mirror state. */
  readonly skips: ReadonlyMap<string, number>
  /** The source's ends, read after `skips`. */
  readonly sourceAfterSkips: EndOffsets
}

export interface Successors {
  readonly topics: readonly AwaitedTopic[]
  /** For a change of the queue's own topic. A skipped dead letter or timer may have returned to it as a job. */
  readonly queue: AwaitedTopic | undefined
}

export type Verdict<Change> =
  { readonly allows: 'latest' } | { readonly allows: 'earlier'; readonly change: Change } | { readonly allows: 'nothing' }

/** A partition and its latest gap. With `version`, each further skip changes a field. */
interface PartitionMark {
  readonly partition: string
  readonly gapEnd: Offset | undefined
  readonly version?: number | undefined
}

/** The condition that makes a change safe. */
interface Target {
  readonly awaited: readonly PartitionMark[]
  /** The skips whose jobs may have returned to `Successors.queue`. */
  readonly skips: readonly PartitionMark[]
  readonly sourceEnds: EndOffsets
}

export interface Held<Change> {
  readonly change: Change
  readonly since: Millis
}

type State<Change> = { readonly kind: 'idle' } | ({ readonly kind: 'waiting'; readonly target: Target } & Held<Change>)

/**
 * Delays the changes of one group offset or log start, until the mirror has the successors of the records that a change passes.
 * It holds the oldest change, so the offset also advances behind a topic that always lags.
 *
 *   any     --the latest ends are reached-->            idle; allows the latest change
 *   any     --there is no change to hold-->             idle
 *   idle    --the mirror is behind-->                   waiting
 *   waiting --a gap, a skip or other partitions-->      waiting with the latest change
 *   waiting --the held change's ends are reached-->     waiting with the latest change; allows the held one
 *   waiting --one of those ends was unknown-->          waiting with the latest change, since the same time
 */
export class SuccessorWait<Change> {
  private state: State<Change> = { kind: 'idle' }
  /** The skips of the last completed wait. */
  private coveredSkips: readonly PartitionMark[] = []

  get held(): Held<Change> | null {
    return this.state.kind === 'waiting' ? this.state : null
  }

  /** `ends` must have been read after the source reported the change. Pass null for a change that must not be allowed later. */
  onChange(change: Change | null, successors: Successors, ends: QueueEnds, now: Millis): Verdict<Change> {
    const before = this.state
    assert(before.kind === 'idle' || before.since <= now, 'a wait for successors needs monotonic time')
    const target = this.targetOf(successors, ends)
    this.state = { kind: 'idle' }
    if (isReached(target, ends.local)) {
      this.coveredSkips = target.skips
      return { allows: 'latest' }
    }
    if (change === null) return { allows: 'nothing' }
    this.state = { kind: 'waiting', change, target, since: now }
    if (before.kind === 'idle' || !isStillValid(before.target, target)) return { allows: 'nothing' }
    if (isReached(before.target, ends.local)) {
      this.coveredSkips = before.target.skips
      return { allows: 'earlier', change: before.change }
    }
    this.state = isKnown(before.target) ? before : { ...this.state, since: before.since }
    return { allows: 'nothing' }
  }

  /** The queue's topic is awaited only once for each skip, because it can have a lasting backlog. */
  private targetOf({ topics, queue }: Successors, ends: QueueEnds): Target {
    const awaited = mirroredPartitions(topics, ends)
    const skips = awaited.filter((it) => ends.skips.has(it.partition)).map((it) => ({ ...it, version: ends.skips.get(it.partition) }))
    if (skips.length === 0 || (queue !== undefined && areEqual(skips, this.coveredSkips)))
      return { awaited, skips, sourceEnds: ends.source }
    // A skipped job may have moved on after `source` was read.
    const sourceEnds = ends.sourceAfterSkips
    return queue === undefined
      ? { awaited, skips: [], sourceEnds }
      : { awaited: [...awaited, ...mirroredPartitions([queue], ends)], skips, sourceEnds }
  }
}

function mirroredPartitions(topics: readonly AwaitedTopic[], { mirrored, gaps, skips }: QueueEnds): PartitionMark[] {
  return topics
    .filter((it) => mirrored.has(it.name))
    .flatMap(({ name, partitionCount }) => Array.from({ length: partitionCount }, (_, index) => partitionName(name, index)))
    .map((partition) => {
      const gapEnd = gaps.get(partition)
      assert((gapEnd ?? 0) === 0 || skips.has(partition), 'a partition with a gap must be listed as skipped')
      return { partition, gapEnd }
    })
}

/** The jobs in a gap have moved on, so ends that were read before the gap no longer cover them. */
function isStillValid(earlier: Target, latest: Target): boolean {
  return areEqual(earlier.awaited, latest.awaited) && areEqual(earlier.skips, latest.skips)
}

function areEqual(a: readonly PartitionMark[], b: readonly PartitionMark[]): boolean {
  const isSame = (it: PartitionMark, other: PartitionMark | undefined): boolean =>
    it.partition === other?.partition && it.gapEnd === other.gapEnd && it.version === other.version
  return a.length === b.length && a.every((it, at) => isSame(it, b[at]))
}

function isKnown({ awaited, sourceEnds }: Target): boolean {
  return awaited.every((it) => sourceEnds.has(it.partition))
}

function isReached({ awaited, sourceEnds }: Target, local: EndOffsets): boolean {
  return awaited.every(({ partition }) => (local.get(partition) ?? 0) >= (sourceEnds.get(partition) ?? Infinity))
}
