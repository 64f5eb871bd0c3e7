import { crc32c } from '../../protocol/records/crc32c.ts'
import type { Disk, File } from '../../base/ports.ts'
import { DiskError } from '../../base/ports.ts'
import type { Offset } from '../../base/units.ts'
import { partitionMetadataName } from '../../log/options.ts'
import type { LogLoss } from '../raft/messages.ts'

/** An Odradek file next to the log segments. Kafka ignores it. */
export const durablePointFileName = 'odradek-durable-point'

const magic = 0x4f_44_50_31
const bytes = 36
const noLoss = -1

interface Content {
  readonly offset: Offset
  /** A lower bound of the high watermark, at most `offset`. Earlier releases write 0. */
  readonly committed: Offset
  readonly loss: LogLoss | null
}

/**
 * Stores the offset up to which the metadata log is fsynced, so that recovery can distinguish corruption (bad bytes below it) from a torn
 * tail (bad bytes above it). Also records whether this voter has lost records that it acknowledged.
 *
 * The file is one sector, overwritten in place. Raising the offset needs no fsync: it happens after the log's fsync, so an older value that
 * reappears after a power loss is still true. Lowering the offset and recording a loss are fsynced before the log changes.
 *
 * Kafka truncates the log without lowering the offset, so the offset is void once Kafka has opened the log. `partition.metadata` shows that:
 * Kafka creates it whenever it is missing, and `open` deletes it.
 */
export class DurablePoint {
  private readonly file: File
  private content: Content
  private highWatermark: Offset = 0

  private constructor(file: File, content: Content) {
    this.file = file
    this.content = content
  }

  /** `isReadable` is false if the file exists but is corrupt. Throws DiskError. */
  static open(disk: Disk, directory: string): { readonly point: DurablePoint; readonly isReadable: boolean } {
    const path = `${directory}/${durablePointFileName}`
    const known = readDurablePoint(disk, directory)
    const content = known ?? { offset: 0, committed: 0, loss: null }
    const isFromKafka = wasOpenedByKafka(disk, directory)
    if (known === null || isFromKafka || !disk.exists(path)) disk.replaceSmallSync(path, format(content))
    if (isFromKafka) {
      disk.remove(`${directory}/${partitionMetadataName}`)
      disk.syncDirectoryNow(directory)
    }
    return { point: new DurablePoint(disk.open(path, { create: false }), content), isReadable: known !== null }
  }

  get offset(): Offset {
    return this.content.offset
  }

  get loss(): LogLoss | null {
    return this.content.loss
  }

  get committed(): Offset {
    return this.content.committed
  }

  /** Like `committed`, but includes the high watermark that is not stored yet. */
  get latestCommitted(): Offset {
    return Math.max(this.committed, this.highWatermark)
  }

  /** The value is stored with the next `advance`, so it costs no write. */
  onHighWatermark(offset: Offset): void {
    this.highWatermark = offset
  }

  /** Records that the log is fsynced below `offset`. Throws DiskError. */
  advance(offset: Offset): void {
    const committed = Math.min(offset, this.latestCommitted)
    if (offset > this.offset) this.put({ ...this.content, offset, committed })
  }

  /** Call before truncating the log to `offset`. Durable on return. Throws DiskError. */
  lower(offset: Offset): void {
    if (offset >= this.offset) return
    this.put({ ...this.content, offset, committed: Math.min(offset, this.committed) })
    this.file.syncNow()
  }

  /** Call before discarding the log. Durable on return. Throws DiskError. */
  recordLoss(loss: LogLoss): void {
    this.put({ offset: 0, committed: 0, loss })
    this.file.syncNow()
  }

  /** Clears the recorded loss. Durable on return. Throws DiskError. */
  restored(): void {
    this.put({ ...this.content, loss: null })
    this.file.syncNow()
  }

  close(): void {
    this.file.close()
  }

  private put(content: Content): void {
    this.content = content
    this.file.write(0, [format(content)])
  }
}

function format({ offset, committed, loss }: Content): Buffer {
  const content = Buffer.alloc(bytes)
  content.writeUInt32BE(magic, 0)
  content.writeBigInt64BE(BigInt(offset), 4)
  content.writeBigInt64BE(BigInt(loss?.endOffset ?? noLoss), 12)
  content.writeInt32BE(loss?.epoch ?? noLoss, 20)
  content.writeBigInt64BE(BigInt(committed), 24)
  content.writeUInt32BE(crc32c(content.subarray(0, bytes - 4)), bytes - 4)
  return content
}

/** Reads the file without creating or repairing it. Returns null if it is corrupt. Throws DiskError. */
export function readDurablePoint(disk: Disk, directory: string): Content | null {
  const stored = read(disk, `${directory}/${durablePointFileName}`)
  return stored !== null && wasOpenedByKafka(disk, directory) ? { ...stored, offset: 0, committed: 0 } : stored
}

function wasOpenedByKafka(disk: Disk, directory: string): boolean {
  return disk.exists(`${directory}/${partitionMetadataName}`)
}

/** Returns null if the file is corrupt. */
function read(disk: Disk, path: string): Content | null {
  try {
    const content = disk.readSmall(path)
    const isValid =
      content.length === bytes &&
      content.readUInt32BE(0) === magic &&
      content.readUInt32BE(bytes - 4) === crc32c(content.subarray(0, bytes - 4))
    if (!isValid) return null
    const endOffset = Number(content.readBigInt64BE(12))
    return {
      offset: Number(content.readBigInt64BE(4)),
      committed: Number(content.readBigInt64BE(24)),
      loss: endOffset === noLoss ? null : { endOffset, epoch: content.readInt32BE(20) },
    }
  } catch (error) {
    if (error instanceof DiskError && error.code === 'ENOENT') return { offset: 0, committed: 0, loss: null }
    throw error
  }
}
