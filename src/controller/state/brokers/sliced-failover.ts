import { type Millis, NEVER, NO_NODE, type NodeId } from '../../../base/units.ts'
import { isActive } from '../../../metadata/brokers-image.ts'
import type { ClusterImage } from '../../../metadata/image.ts'
import { internalTopics } from '../../../protocol/internal-topics.ts'
import type { PartitionIndex, PartitionKey } from '../partitions/partition-index.ts'

/** A controller that registers this feature completes a failover, or the elections after an unfencing, that its predecessor began. */
export const slicedFailoverFeature = { name: 'odradek.sliced.failover', minSupportedVersion: 0, maxSupportedVersion: 2 } as const

/** A failover of up to this many slices is written as one batch, which is faster than waiting for the brokers' reports. */
const slicesPerBatchMax = 2
/** Idle partitions wait this long, so that the brokers report and apply the busy ones first. */
const idleDelayMs: Millis = 200
/** Leaves the brokers time for requests between two slices. */
const sliceIntervalMs: Millis = 50
/** The shortest interval that lets the event loop run. */
const urgentIntervalMs: Millis = 1

interface Failover {
  /** The broker that leaves its ISRs; NO_NODE for the elections of leaderless partitions after an unfencing. */
  readonly broker: NodeId
  /** Iterates over the live index, which skips the partitions that earlier slices have changed. */
  readonly remaining: Iterator<PartitionKey>
  /** Reported since the last slice. The brokers repeat the partitions that do not fit into the next one. */
  busy: readonly PartitionKey[]
  /** Null until the first call of `nextSlice`. */
  idleAt: Millis | null
  intervalMs: Millis
}

/**
 * Chooses the order and pace in which an inactive broker leaves many ISRs, or an unfenced one becomes leader of many leaderless
 * partitions (decision 0022). Invariants:
 *
 *  1. The broker's own record comes first, so a new controller finds the unfinished work in the metadata.
 *  2. Nothing else changes a partition or a broker until the last slice, so the slices have the same result as one batch.
 *  3. Reports of busy partitions affect only the order.
 */
export class SlicedFailover {
  private readonly image: ClusterImage
  private readonly index: PartitionIndex
  private readonly sliceSize: number
  private running: Failover | null = null

  constructor(image: ClusterImage, index: PartitionIndex, sliceSize: number) {
    this.image = image
    this.index = index
    this.sliceSize = sliceSize
  }

  get isRunning(): boolean {
    return this.running !== null
  }

  get nextSliceAt(): Millis {
    if (this.running === null) return NEVER
    return this.running.busy.length > 0 ? 0 : (this.running.idleAt ?? 0)
  }

  /** Returns the partitions to change together with the broker's own record: all, or only those of the coordinators. */
  begin(broker: NodeId): Iterable<PartitionKey> {
    const isLarge = this.index.inIsrCount(broker) > slicesPerBatchMax * this.sliceSize
    if (!isLarge || !this.isSupported() || !this.image.brokers.isActive(broker)) return this.index.inIsrOf(broker)
    this.start(broker)
    return this.internalSliceOf(broker)
  }

  /** Like `begin`, for the leaderless partitions when a broker is unfenced. */
  beginElections(): Iterable<PartitionKey> {
    if (this.index.leaderless.size <= slicesPerBatchMax * this.sliceSize || !this.isSupported()) return this.index.leaderless.all()
    this.startElections()
    return this.internalSliceOf(NO_NODE)
  }

  private internalSliceOf(broker: NodeId): readonly PartitionKey[] {
    const internal = [...internalTopics].flatMap((name) => this.image.topics.byName(name)?.partitions ?? [])
    return this.sliceOf(broker, internal.filter((it) => it !== undefined).values())
  }

  /** Starts a controller term. Unfinished work is completed even if another controller has lost the feature since. */
  resume(): void {
    this.running = null
    for (const broker of this.image.brokers.all()) {
      if (isActive(broker)) continue
      for (const key of this.index.inIsrOf(broker.id)) if (this.isPending(broker.id, key)) return this.start(broker.id)
    }
    // The metadata does not show whether the elections were complete. Repeating them is what any unfencing does.
    if (this.index.leaderless.size > 0 && this.image.topics.partitionCount > slicesPerBatchMax * this.sliceSize) this.startElections()
  }

  prioritize(partitions: readonly PartitionKey[]): void {
    if (this.running !== null) this.running.busy = [...this.running.busy, ...partitions]
  }

  /** Drops the pauses, because the failover of another broker is waiting. */
  expedite(): void {
    if (this.running !== null) this.running.intervalMs = urgentIntervalMs
  }

  /** Call it at `nextSliceAt`. Returns null if there is nothing to change now. */
  nextSlice(now: Millis): { readonly broker: NodeId; readonly partitions: readonly PartitionKey[] } | null {
    // The broker is still active if its record could not be appended.
    if (this.running !== null && this.image.brokers.isActive(this.running.broker)) this.running = null
    const failover = this.running
    if (failover === null) return null
    const { broker, busy } = failover
    failover.idleAt ??= now + idleDelayMs
    failover.busy = []
    if (busy.length > 0) return { broker, partitions: this.sliceOf(broker, busy.values()) }
    if (now < failover.idleAt) return null
    const partitions = this.sliceOf(broker, failover.remaining)
    failover.idleAt = now + failover.intervalMs
    if (partitions.length < this.sliceSize) this.running = null
    return { broker, partitions }
  }

  private start(broker: NodeId): void {
    const remaining = this.index.inIsrOf(broker)[Symbol.iterator]()
    this.running = { broker, remaining, busy: [], idleAt: null, intervalMs: sliceIntervalMs }
  }

  /** These partitions are offline, so there are no pauses. */
  private startElections(): void {
    const remaining = this.index.leaderless.all()[Symbol.iterator]()
    this.running = { broker: NO_NODE, remaining, busy: [], idleAt: 0, intervalMs: urgentIntervalMs }
  }

  /** Takes pending partitions, each once, until the slice is full. */
  private sliceOf(broker: NodeId, candidates: Iterator<PartitionKey>): readonly PartitionKey[] {
    const slice = new Map<string, PartitionKey>()
    while (slice.size < this.sliceSize) {
      const next = candidates.next()
      if (next.done === true) break
      if (this.isPending(broker, next.value)) slice.set(`${next.value.topicId}:${next.value.partition}`, next.value)
    }
    return [...slice.values()]
  }

  /** A leaderless partition keeps its inactive ISR members, which are its only candidates. */
  private isPending(broker: NodeId, { topicId, partition }: PartitionKey): boolean {
    const state = this.image.partition(topicId, partition)
    if (broker === NO_NODE) return state?.leader === NO_NODE
    return state !== undefined && state.leader !== NO_NODE && state.isr.includes(broker)
  }

  private isSupported(): boolean {
    const controllers = [...this.image.controllers.all()]
    return (
      controllers.length > 0 &&
      controllers.every(({ features }) =>
        features.some(
          (it) => it.name === slicedFailoverFeature.name && it.maxSupportedVersion >= slicedFailoverFeature.maxSupportedVersion,
        ),
      )
    )
  }
}
