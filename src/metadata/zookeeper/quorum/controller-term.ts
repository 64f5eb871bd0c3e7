import { assert } from '../../../base/assert.ts'
import type { Clock } from '../../../base/ports.ts'
import type { Epoch, NodeId, Offset } from '../../../base/units.ts'
import type { ClusterImage } from '../../image.ts'
import { decodeRecord } from '../../record-frame.ts'
import type { FoundZnode, ZnodeDifferences } from '../znodes/differences.ts'
import type { ImageInZnodes } from '../znodes/image-in-znodes.ts'
import { countsOf } from '../znodes/losses.ts'
import { isAtOrBelow, paths } from '../znodes/paths.ts'
import type { StoredLog } from '../znodes/stored-log.ts'
import type { ZnodeChange, ZnodeTree } from '../znodes/znode-tree.ts'
import type { ZooKeeper } from '../client/zookeeper.ts'
import type { CommittedBatch } from '../../quorum/metadata-quorum.ts'
import type { LoadedCluster } from './cluster-load.ts'
import type { Elected } from './election.ts'
import { MetadataFeed } from './metadata-feed.ts'
import type { ZnodeWatch } from './znode-watch.ts'
import { type WriteProblem, ZnodeWriter } from './znode-writer.ts'

/** Limits the total size of the uncommitted batches. */
const uncommittedBytesMax = 64 * 1024 * 1024

/** `dropped`: ZooKeeper rejected an earlier batch, or the term has ended. */
export type RestoreOutcome = { readonly kind: 'committed' | 'dropped' } | { readonly kind: 'rejected'; readonly message: string }

interface UncommittedBatch {
  readonly endOffset: Offset
  /** The changes of the controller's tree. */
  readonly planned: readonly ZnodeChange[]
  /** The changes in ZooKeeper, which differ from `planned` where another program has written. */
  readonly written: readonly ZnodeChange[]
  /** Set for a restore, which has no records. */
  readonly onLost?: (outcome: RestoreOutcome) => void
}

export interface TermDeps {
  readonly clock: Clock
  readonly zk: ZooKeeper
  readonly watch: ZnodeWatch
}

export interface ControllerTermEvents {
  onCommitted(batches: readonly CommittedBatch[]): void
  /** A write failed because another controller has changed the znodes. */
  onDeposed(why: string): void
  /** The oldest uncommitted batch, which ended at `endOffset`, was rejected. It and all later batches are dropped, and their offsets are used again. */
  onRejected(endOffset: Offset, problem: WriteProblem): void
  onDelayed(problem: WriteProblem): void
}

/**
 * The active controller's state for one epoch: the intended znodes, their writer, and the log that other nodes fetch. Discarded on
 * resignation.
 */
export class ControllerTerm {
  readonly epoch: Epoch
  /** The committed log. It outlives the term, as the most recently delivered state. */
  readonly feed: MetadataFeed
  readonly differences: ZnodeDifferences
  private readonly deps: TermDeps
  private readonly events: ControllerTermEvents
  private znodes: ImageInZnodes
  private readonly writer: ZnodeWriter
  /** `/odradek/log` after the last batch, and after the last committed one. */
  private stored: StoredLog
  private committed: StoredLog
  /** A checksum tells the next controller that the copies are up to date. After an older release, they are written first. */
  private hasCopies: boolean
  private uncommittedBytes = 0
  private isStopped = false
  /** Oldest first. */
  private uncommitted: UncommittedBatch[] = []
  private trackedWrites: Set<string> | null = null

  constructor(
    deps: TermDeps,
    { epoch, epochVersion }: Elected,
    { image, snapshot, differences, stored, logVersion, redo, journal }: LoadedCluster,
    events: ControllerTermEvents,
  ) {
    this.deps = deps
    this.epoch = epoch
    this.events = events
    this.znodes = image
    this.differences = differences
    this.stored = { ...stored, journal: 0 }
    this.committed = this.stored
    this.hasCopies = stored.checksum !== undefined
    this.feed = new MetadataFeed(snapshot)
    this.writer = new ZnodeWriter(
      deps.zk,
      deps.clock,
      { epochVersion, logVersion, stored },
      {
        onDeposed: (why) => events.onDeposed(why),
        onRejected: (problem) => this.onRejected(problem),
        onDelayed: (problem) => events.onDelayed(problem),
      },
    )
    if (journal.length === 0) return
    this.writer.finishJournal(redo, stored.journal, journal, this.enqueue({ endOffset: stored.endOffset, planned: [], written: redo }))
  }

  /** The log end offset, including uncommitted records. */
  get endOffset(): Offset {
    return this.stored.endOffset
  }

  /** The active brokers in the image. Read at the election. */
  get activeBrokerIds(): readonly NodeId[] {
    return [...this.znodes.activeBrokers()]
  }

  /** Returns the offset of the last record, or null if too many bytes are uncommitted. */
  append(values: readonly Buffer[]): Offset | null {
    if (this.uncommittedBytes > uncommittedBytesMax) return null
    const planned = this.znodes.apply(values.map(decodeRecord), this.epoch)
    const bytes = values.reduce((sum, value) => sum + value.length, 0)
    const now = this.deps.clock.wall()
    const endOffset = this.endOffset + values.length
    this.uncommittedBytes += bytes
    this.stored = { endOffset, epoch: this.epoch, timestamp: now, journal: 0 }
    this.write({ endOffset, planned, written: this.differences.rebase(this.expected, planned) }, () => {
      this.uncommittedBytes -= bytes
      if (!this.isStopped) this.events.onCommitted(this.feed.append(this.epoch, now, values))
    })
    return endOffset - 1
  }

  private write(batch: UncommittedBatch, onCommitted: () => void): void {
    this.hasCopies ||= !this.differences.paths().some((it) => isAtOrBelow(it, paths.copies) && it !== paths.loss)
    const checksum = this.hasCopies ? this.expected.checksum : undefined
    const stored = { ...this.stored, checksum, partitions: this.image.topics.partitionCount, counts: countsOf(this.expected) }
    const dequeue = this.enqueue(batch)
    this.writer.write(batch.written, stored, () => {
      this.committed = stored
      dequeue()
      onCommitted()
    })
  }

  /** Returns the function to call when the batch is committed. */
  private enqueue(batch: UncommittedBatch): () => void {
    const { watch } = this.deps
    this.uncommitted.push(batch)
    watch.onOwnWrite(batch.written)
    if (this.trackedWrites !== null) for (const { path } of [...batch.planned, ...batch.written]) this.trackedWrites.add(path)
    return () => {
      this.uncommitted.shift()
      if (this.uncommitted.length === 0) watch.onOwnWritesEnded()
    }
  }

  private onRejected(problem: WriteProblem): void {
    const batches = this.uncommitted
    const [rejected] = batches
    assert(rejected !== undefined, 'a rejected batch is uncommitted')
    // ZooKeeper still holds what the oldest write of each znode found there.
    const unchanged = new Map<string, FoundZnode>()
    for (const { planned, written } of batches) {
      for (const { path, previous } of written) if (!unchanged.has(path)) unchanged.set(path, { text: previous })
      for (const { path, text } of planned) if (!unchanged.has(path)) unchanged.set(path, { text })
    }
    const hasRecords = batches.some((it) => it.onLost === undefined)
    if (hasRecords) this.znodes = this.znodes.revert(batches.map((it) => it.planned))
    for (const [path, found] of unchanged) this.differences.compare(this.expected, path, found)
    this.uncommitted = []
    this.uncommittedBytes = 0
    this.stored = this.committed
    this.hasCopies = this.committed.checksum !== undefined
    this.deps.watch.onOwnWritesEnded()
    for (const it of batches) it.onLost?.(it === rejected ? { kind: 'rejected', message: problem.message } : { kind: 'dropped' })
    if (hasRecords) this.events.onRejected(rejected.endOffset, problem)
  }

  stop(): void {
    this.isStopped = true
    this.writer.stop()
    for (const it of this.uncommitted) it.onLost?.({ kind: 'dropped' })
  }

  // --- for the reconciliation with other programs' writes ---

  /** The metadata, including uncommitted records. */
  get image(): ClusterImage {
    return this.znodes.image
  }

  /** The znodes of `image`. */
  get expected(): ZnodeTree {
    return this.znodes.tree
  }

  /** Overwrites these foreign znodes with the expected ones. This is no change of the metadata, and takes no offset. */
  restore(restored: readonly string[]): Promise<RestoreOutcome> {
    return new Promise((resolve) => {
      const written = this.differences.restore(this.expected, restored)
      this.write({ endOffset: this.endOffset, planned: [], written, onLost: resolve }, () => resolve({ kind: 'committed' }))
    })
  }

  /** `/odradek/log` has changed. If no own write explains that, an empty batch fails its version check, and the next load rebuilds the znode. */
  onPositionChanged(): void {
    if (this.writer.isIdle) void this.restore([])
  }

  /** The paths of the writes that are in flight, and of all later ones until `stopTrackingWrites`. */
  trackWrites(): ReadonlySet<string> {
    this.trackedWrites = new Set(this.uncommitted.flatMap((it) => [...it.planned, ...it.written].map(({ path }) => path)))
    return this.trackedWrites
  }

  stopTrackingWrites(): void {
    this.trackedWrites = null
  }
}
