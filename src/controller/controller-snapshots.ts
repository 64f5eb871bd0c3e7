import { AssertionError } from '../base/assert.ts'
import type { Ports, Timer } from '../base/ports.ts'
import type { Offset } from '../base/units.ts'
import type { ServerConfig } from '../config/server-config.ts'
import type { ClusterImage } from '../metadata/image.ts'
import { snapshotBatches } from '../metadata/quorum/snapshot-file.ts'
import { unsupportedLevels } from '../metadata/supported-features.ts'
import type { MetadataQuorum } from '../metadata/quorum/metadata-quorum.ts'

/** The state that a snapshot is written from. */
export interface ReplayedState {
  readonly image: ClusterImage
  /** False while a batch is partly replayed. */
  readonly isFullyReplayed: boolean
  /** The exclusive end offset of the records that the image contains. */
  readonly appliedOffset: Offset
  /** The exclusive end offset of the committed and delivered records. */
  readonly committedOffset: Offset
}

type SnapshotConfig = Pick<ServerConfig, 'metadataLogMaxRecordBytesBetweenSnapshots' | 'metadataLogMaxSnapshotIntervalMs'>

/**
 * Writes metadata snapshots, so that a starting or lagging node need not replay the whole log
 * (org.apache.kafka.image.publisher.SnapshotGenerator). A snapshot is written:
 * - after `metadata.log.max.record.bytes.between.snapshots` of new records;
 * - when a record has waited for `metadata.log.max.snapshot.interval.ms` (KIP-876);
 * - on a clean shutdown, which Kafka does not do.
 */
export class ControllerSnapshots {
  private readonly ports: Pick<Ports, 'clock' | 'log'>
  private readonly config: SnapshotConfig
  private readonly quorum: MetadataQuorum
  private readonly replayed: ReplayedState
  private timer: Timer | null = null
  private isOverdue = false
  private writing: Promise<void> | null = null
  private stopped = false

  constructor(ports: Pick<Ports, 'clock' | 'log'>, config: SnapshotConfig, quorum: MetadataQuorum, replayed: ReplayedState) {
    this.ports = ports
    this.config = config
    this.quorum = quorum
    this.replayed = replayed
  }

  /** Called after more committed records have been replayed. */
  onCommitted(): void {
    if (this.stopped) return
    if (this.isOverdue || this.quorum.bytesSinceSnapshot >= this.config.metadataLogMaxRecordBytesBetweenSnapshots) void this.write()
    this.armTimer()
  }

  /** Writes a final snapshot if there are new records and all of them are committed. */
  async stop(): Promise<void> {
    if (this.stopped) return
    this.stopped = true
    this.timer?.cancel()
    await this.writing
    if (this.quorum.bytesSinceSnapshot > 0) await this.write()
  }

  private armTimer(): void {
    const { metadataLogMaxSnapshotIntervalMs } = this.config
    if (this.stopped || this.timer !== null || metadataLogMaxSnapshotIntervalMs === 0 || this.quorum.bytesSinceSnapshot === 0) return
    this.timer = this.ports.clock.after(metadataLogMaxSnapshotIntervalMs, () => {
      this.timer = null
      this.isOverdue = true
      void this.write()
    })
  }

  /**
   * Whether the image is exactly the state at the high watermark. It must contain no uncommitted records, and every committed batch must
   * have been delivered: when several batches commit together, the leader has already replayed all of them when the first is delivered.
   */
  private get isAtHighWatermark(): boolean {
    const { image, isFullyReplayed, appliedOffset, committedOffset } = this.replayed
    return isFullyReplayed && appliedOffset === committedOffset && committedOffset === this.quorum.highWatermark && !image.inTransaction
  }

  private write(): Promise<void> {
    if (this.writing !== null) return this.writing
    if (!this.isAtHighWatermark) return Promise.resolve()
    // The image lacks the fields of a later feature level, and the snapshot would replace the records that have them.
    if (unsupportedLevels(this.replayed.image.features.finalized).length > 0) return Promise.resolve()
    this.writing = this.writeNow().finally(() => {
      this.writing = null
      this.armTimer()
    })
    return this.writing
  }

  private async writeNow(): Promise<void> {
    const { log } = this.ports
    const { image, appliedOffset } = this.replayed
    this.isOverdue = false
    this.timer?.cancel()
    this.timer = null
    try {
      // The records are taken at once, because the image keeps changing. The quorum encodes them as it writes, in time slices.
      await this.quorum.writeSnapshot(appliedOffset, snapshotBatches([...image.toRecords()]))
      log.write('info', 'metadata-snapshot', `Wrote a metadata snapshot at offset ${appliedOffset}`)
    } catch (error) {
      if (error instanceof AssertionError) throw error
      log.write('error', 'metadata-snapshot-failed', `Failed to write a metadata snapshot at offset ${appliedOffset}: ${String(error)}`)
    }
  }
}
