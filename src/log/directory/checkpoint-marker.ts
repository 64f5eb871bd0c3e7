import type { Disk } from '../../base/ports.ts'
import type { Offset } from '../../base/units.ts'
import { writeSmall } from '../small-file.ts'

/**
 * `.odradek_checkpointed` exists while the broker has removed no log, segment or record since its last checkpoint. If the process then
 * crashes, anything that the checkpoints list and the directory lacks was removed by another program.
 *
 * The file is not fsynced, so it proves nothing after a power loss. It holds the broker epoch, because Kafka and earlier releases leave it
 * in place. All methods throw DiskError.
 */
export class CheckpointMarker {
  /** Counts removals, so that a checkpoint in progress can detect that it is stale. */
  removals = 0
  private readonly disk: Disk
  private readonly path: string
  private found: string | null = null
  private written: Offset | null = null

  constructor(disk: Disk, directory: string) {
    this.disk = disk
    this.path = `${directory}/.odradek_checkpointed`
  }

  /** Reads the file and deletes it, because recovery can remove records. */
  consume(): void {
    if (!this.disk.exists(this.path)) return
    this.found = this.disk.readSmall(this.path).toString()
    this.disk.remove(this.path)
  }

  wasLeftBy(brokerEpoch: Offset): boolean {
    return this.found === `${brokerEpoch}\n`
  }

  isWrittenFor(brokerEpoch: Offset): boolean {
    return this.written === brokerEpoch
  }

  write(brokerEpoch: Offset): void {
    if (brokerEpoch < 0) return
    // A failed write can leave a complete file, which the next removal must delete.
    this.written = brokerEpoch
    writeSmall(this.disk, this.path, `${brokerEpoch}\n`)
  }

  beforeRemoval(): void {
    this.removals += 1
    if (this.written !== null) this.disk.remove(this.path)
    this.written = null
  }
}
