import type { Epoch, NodeId, Offset, Timestamp } from '../../base/units.ts'
import type { ExternalChange } from '../external-change.ts'
import type { ClusterImage } from '../image.ts'

/**
 * The consensus service that controllers and brokers depend on: an ordered log of committed records, with at most one node at a time that
 * may append. Record values are opaque here; `src/metadata` encodes and decodes them.
 *
 * Contract for the listener:
 * 1. Every delivered record is committed and is never retracted. Offsets only increase, except at `onSnapshot`, which replaces all state.
 * 2. `onLeader` is called once this node is the leader and all records committed in earlier epochs have been delivered, so the listener's
 *    state is complete. `append(epoch, …)` is accepted between `onLeader(epoch)` and `onResigned(epoch)`. The leader's own records are
 *    delivered through `onCommitted` too.
 * 3. After `onResigned`, uncommitted records may be lost, or may commit under another leader. The listener must discard state that depends
 *    on them. `redeliver()` delivers the committed state again from the beginning.
 * 4. The listener is called synchronously and in order. It is never called from within `append`, but is called from within `redeliver`. An
 *    exception from the listener is a bug and is not caught.
 */
export interface MetadataQuorum {
  /**
   * Loads the state on disk and joins the quorum. Records are delivered only once they are known to be committed. Rejects when the disk
   * cannot be read.
   */
  start(listener: QuorumListener): Promise<void>
  /** Transfers leadership if this node is the leader, waiting at most the request timeout, then stops. Idempotent. */
  stop(): Promise<void>

  /**
   * Appends the records as one batch, or as several if they exceed `metadataBatchBytesMax`. Their fsync starts at the end of the event-loop
   * iteration. Returns the offset of the last record, or null if this node is not the leader of `epoch`.
   */
  append(epoch: Epoch, values: readonly Buffer[]): Offset | null
  /** Gives up leadership. Has no effect unless `epoch` is the current epoch. */
  resign(epoch: Epoch): void
  /**
   * Writes a snapshot of the state at `endOffset` (exclusive; all records below it must have been delivered), and deletes the log before an
   * older snapshot. Resolves when the snapshot is durable. Has no effect if a snapshot at or after that offset exists.
   */
  writeSnapshot(endOffset: Offset, batches: Iterable<readonly Buffer[]>): Promise<void>
  /** Delivers everything again: `onSnapshot` (with an empty one when there is none), then all committed batches. */
  redeliver(): void

  /** The current leader; its id is NO_NODE when unknown. */
  readonly leader: QuorumLeader
  /** All records below this offset are committed. 0 while unknown. */
  readonly highWatermark: Offset
  readonly logEndOffset: Offset
  /**
   * Bytes of committed records since the latest snapshot, for `metadata.log.max.record.bytes.between.snapshots`. Infinity when a new
   * snapshot is needed.
   */
  readonly bytesSinceSnapshot: number
}

export interface QuorumEndpoint {
  readonly host: string
  readonly port: number
}

export interface QuorumLeader {
  /** NO_NODE when the epoch's leader is not known. */
  readonly id: NodeId
  readonly epoch: Epoch
  /** The leader's controller listener; null when unknown. */
  readonly endpoint: QuorumEndpoint | null
}

export interface CommittedBatch {
  readonly baseOffset: Offset
  readonly lastOffset: Offset
  /** The quorum's epoch in which the records were appended. */
  readonly epoch: Epoch
  readonly appendTime: Timestamp
  /** The new leader, if this is the control batch that begins a KRaft epoch. */
  readonly leaderId?: NodeId | undefined
  /**
   * The record values in order, starting at `baseOffset`. Each iteration reads them lazily from the batch. Empty for a control batch (a
   * leader change), which only occupies an offset. @throws MalformedError
   */
  readonly values: Iterable<Buffer>
}

export interface MetadataSnapshot {
  /** The snapshot contains all records below this offset. 0 for the empty state. */
  readonly endOffset: Offset
  /** Epoch of the last record contained. */
  readonly epoch: Epoch
  /** Append time of the last record contained; -1 for the empty state. */
  readonly lastContainedTimestamp: Timestamp
  /** Record values, batch by batch, without control records. Valid during `onSnapshot` only. */
  batches(): Iterable<readonly Buffer[]>
}

export const emptySnapshot: MetadataSnapshot = { endOffset: 0, epoch: 0, lastContainedTimestamp: -1, batches: () => [] }

export interface QuorumListener {
  onCommitted(batch: CommittedBatch): void
  onSnapshot(snapshot: MetadataSnapshot): void
  onLeader(epoch: Epoch): void
  onResigned(epoch: Epoch): void
  /**
   * The store rejected the oldest uncommitted batch, which ended at `endOffset` (exclusive). That batch and all later ones will never be committed, and
   * their offsets are used again. This node still leads: the listener drops the state built on them and calls `redeliver`. The quorum resigns
   * instead if the listener has no such method.
   */
  onRejected?(endOffset: Offset, reason: string): void
  /** The state after all delivered records. A store that other programs can write to asks a standby for it. */
  committedImage?(): ClusterImage
  /** Another program has requested a change through the store. Resolves with null once it is committed, or with the reason for refusing it. */
  onExternalChange?(change: ExternalChange): Promise<string | null>
  /** Also called when the epoch changes and its leader is still unknown. */
  onLeaderChange(leader: QuorumLeader): void
}
