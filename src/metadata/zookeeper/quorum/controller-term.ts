import { assert } from '../../../base/assert.ts'
import type { Clock } from '../../../base/ports.ts'
import type { Epoch, NodeId, Offset } from '../../../base/units.ts'
import { decodeRecord, encodeRecord } from '../../record-frame.ts'
import type { ImageInZnodes } from '../znodes/image-in-znodes.ts'
import type { ZnodeChange } from '../znodes/znode-tree.ts'
import type { ZooKeeper } from '../client/zookeeper.ts'
import type { CommittedBatch } from '../../quorum/metadata-quorum.ts'
import type { Elected } from './election.ts'
import { MetadataFeed } from './metadata-feed.ts'
import type { LoadedZnodes } from './znode-load.ts'
import { type WriteProblem, ZnodeWriter } from './znode-writer.ts'

/** Limits the total size of the uncommitted batches. */
const uncommittedBytesMax = 64 * 1024 * 1024
const snapshotBatchRecords = 1024

/** The metadata that a node loads after its election. */
export interface LoadedCluster extends LoadedZnodes {
  readonly image: ImageInZnodes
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
  private readonly ports: { readonly clock: Clock }
  private readonly events: ControllerTermEvents
  private image: ImageInZnodes
  private readonly writer: ZnodeWriter
  private end: Offset
  private uncommittedBytes = 0
  private isStopped = false
  /** Oldest first. */
  private uncommitted: { readonly endOffset: Offset; readonly changes: readonly ZnodeChange[] }[] = []

  constructor(
    ports: { readonly clock: Clock },
    zk: ZooKeeper,
    { epoch, epochVersion }: Elected,
    { image, stored, logVersion, redo, journal }: LoadedCluster,
    events: ControllerTermEvents,
  ) {
    this.ports = ports
    this.epoch = epoch
    this.events = events
    this.image = image
    this.end = stored.endOffset
    this.feed = new MetadataFeed({ offset: stored.endOffset, epoch: stored.epoch }, stored.timestamp, splitIntoSnapshotBatches(image))
    this.writer = new ZnodeWriter(
      zk,
      ports.clock,
      { epochVersion, logVersion, stored },
      {
        onDeposed: (why) => events.onDeposed(why),
        onRejected: (problem) => this.onRejected(problem),
        onDelayed: (problem) => events.onDelayed(problem),
      },
    )
    if (journal.length > 0) this.writer.finishJournal(redo, stored.journal, journal)
  }

  /** The log end offset, including uncommitted records. */
  get endOffset(): Offset {
    return this.end
  }

  /** The active brokers in the image. Read at the election. */
  get activeBrokerIds(): readonly NodeId[] {
    return [...this.image.activeBrokers()]
  }

  /** Returns the offset of the last record, or null if too many bytes are uncommitted. */
  append(values: readonly Buffer[]): Offset | null {
    if (this.uncommittedBytes > uncommittedBytesMax) return null
    const changes = this.image.apply(values.map(decodeRecord), this.epoch)
    const bytes = values.reduce((sum, value) => sum + value.length, 0)
    const now = this.ports.clock.wall()
    this.end += values.length
    this.uncommittedBytes += bytes
    this.uncommitted.push({ endOffset: this.end, changes })
    this.writer.write(changes, { endOffset: this.end, epoch: this.epoch, timestamp: now, journal: 0 }, () => {
      this.uncommittedBytes -= bytes
      this.uncommitted.shift()
      if (!this.isStopped) this.events.onCommitted(this.feed.append(this.epoch, now, values))
    })
    return this.end - 1
  }

  private onRejected(problem: WriteProblem): void {
    const [rejected] = this.uncommitted
    assert(rejected !== undefined, 'a rejected batch is uncommitted')
    this.image = this.image.revert(this.uncommitted.map((it) => it.changes))
    this.uncommitted = []
    this.uncommittedBytes = 0
    this.end = this.feed.endOffset
    this.events.onRejected(rejected.endOffset, problem)
  }

  stop(): void {
    this.isStopped = true
    this.writer.stop()
  }
}

function* splitIntoSnapshotBatches(image: ImageInZnodes): Iterable<readonly Buffer[]> {
  const values = image.toRecords().map(encodeRecord)
  for (let at = 0; at < values.length; at += snapshotBatchRecords) yield values.slice(at, at + snapshotBatchRecords)
}
