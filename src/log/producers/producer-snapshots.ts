import { exactInt64At } from '../../base/int64.ts'
import type { Disk } from '../../base/ports.ts'
import { isLost } from '../../base/ports.ts'
import type { Offset } from '../../base/units.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import type { LogPrefix } from '../log-prefix.ts'
import { type ProducerBatch, producerBatchesMax, type ProducerEntry } from './producer-state.ts'
import { segmentName, segmentSuffix } from '../segments/segment.ts'

const snapshotVersion = 1
const crcAt = 2
const countAt = 6
const entriesAt = 10
const entryBytes = 46
const noSequence = -1

/** A snapshot is corrupt. The state is rebuilt from an older snapshot or from the log. */
export class SnapshotError extends Error {
  override readonly name = 'SnapshotError'
}

/**
 * Encodes version 1 of Kafka's ProducerSnapshot.json. Kafka writes one entry per producer, for its last batch. Odradek also writes entries
 * for the earlier retained batches, before that one: a producer with several batches in flight resends all of them after a full cluster
 * restart, and each must be recognized as a duplicate. Kafka can read such a file, and keeps the last entry of each producer
 * (ProducerStateManager.loadProducerEntry).
 */
export function encodeProducers(entries: readonly ProducerEntry[]): Buffer {
  const count = entries.reduce((sum, { batches }) => sum + Math.max(1, batches.length), 0)
  const bytes = Buffer.alloc(entriesAt + count * entryBytes)
  bytes.writeInt16BE(snapshotVersion, 0)
  bytes.writeInt32BE(count, countAt)
  let at = entriesAt
  for (const entry of entries) {
    for (const batch of entry.batches.slice(0, -1)) {
      writeEntry(bytes, at, { ...entry, lastTimestamp: batch.timestamp, currentTxnFirstOffset: -1 }, batch)
      at += entryBytes
    }
    writeEntry(bytes, at, entry, entry.batches.at(-1))
    at += entryBytes
  }
  bytes.writeUInt32BE(crc32c(bytes.subarray(countAt)), crcAt)
  return bytes
}

function writeEntry(bytes: Buffer, at: number, entry: ProducerEntry, batch: ProducerBatch | undefined): void {
  bytes.writeBigInt64BE(BigInt(entry.producerId), at)
  bytes.writeInt16BE(entry.epoch, at + 8)
  bytes.writeInt32BE(batch?.lastSequence ?? noSequence, at + 10)
  bytes.writeBigInt64BE(BigInt(batch?.lastOffset ?? -1), at + 14)
  bytes.writeInt32BE(batch?.offsetDelta ?? 0, at + 22)
  bytes.writeBigInt64BE(BigInt(entry.lastTimestamp), at + 26)
  bytes.writeInt32BE(entry.coordinatorEpoch, at + 34)
  bytes.writeBigInt64BE(BigInt(entry.currentTxnFirstOffset), at + 38)
}

/** Verifies the snapshot at once, but decodes it lazily, because its producers may not all fit in the heap. Throws SnapshotError. */
export function decodeProducers(bytes: Buffer): Iterable<ProducerEntry> {
  if (bytes.length < entriesAt) throw new SnapshotError(`${bytes.length} bytes`)
  if (bytes.readInt16BE(0) !== snapshotVersion) throw new SnapshotError(`version ${bytes.readInt16BE(0)}`)
  if (bytes.readUInt32BE(crcAt) !== crc32c(bytes.subarray(countAt))) throw new SnapshotError('CRC-32C does not match')
  const count = bytes.readInt32BE(countAt)
  if (bytes.length !== entriesAt + count * entryBytes) throw new SnapshotError(`${count} entries in ${bytes.length} bytes`)
  return { [Symbol.iterator]: () => decodeEntries(bytes) }
}

/** Merges the entries of each producer, which are adjacent. */
function* decodeEntries(bytes: Buffer): Generator<ProducerEntry> {
  let earlier: readonly ProducerBatch[] = []
  for (let at = entriesAt; at < bytes.length; at += entryBytes) {
    const entry = decodeEntry(bytes, at)
    const batches = earlier.concat(entry.batches).slice(-producerBatchesMax)
    const next = at + entryBytes
    const continues = next < bytes.length && Number(bytes.readBigInt64BE(next)) === entry.producerId
    earlier = continues ? batches : []
    if (!continues) yield { ...entry, batches }
  }
}

function decodeEntry(bytes: Buffer, at: number): ProducerEntry {
  const lastSequence = bytes.readInt32BE(at + 10)
  const lastOffset = Number(bytes.readBigInt64BE(at + 14))
  const lastTimestamp = exactInt64At(bytes, at + 26)
  const batch = { lastSequence, lastOffset, offsetDelta: bytes.readInt32BE(at + 22), timestamp: lastTimestamp }
  return {
    producerId: Number(bytes.readBigInt64BE(at)),
    epoch: bytes.readInt16BE(at + 8),
    batches: lastOffset >= 0 ? [batch] : [],
    coordinatorEpoch: bytes.readInt32BE(at + 34),
    lastTimestamp,
    currentTxnFirstOffset: Number(bytes.readBigInt64BE(at + 38)),
  }
}

interface Snapshot {
  readonly offset: Offset
  readonly bytes: Buffer
  readonly entries: Iterable<ProducerEntry>
}

function snapshotOf(offset: Offset, bytes: Buffer): Snapshot {
  return { offset, bytes, entries: decodeProducers(bytes) }
}

/**
 * The `.snapshot` files of one partition. Each holds the producer state just before its offset, and saves replaying the log up to there.
 */
export class ProducerSnapshots {
  private readonly disk: Disk
  private readonly directory: string
  /** In ascending order. */
  private offsets: Offset[]

  constructor(disk: Disk, directory: string, names: Iterable<string>) {
    this.disk = disk
    this.directory = directory
    this.offsets = [...names].filter((name) => /^\d{20}\.snapshot$/.test(name)).map((name) => Number(name.slice(0, 20)))
    this.offsets.sort((a, b) => a - b)
  }

  get latest(): Offset {
    return this.offsets.at(-1) ?? -1
  }

  /** Does not fsync: the CRC detects a snapshot that a crash has torn. Throws DiskError. */
  write(offset: Offset, entries: readonly ProducerEntry[]): void {
    const file = this.disk.open(this.path(offset), { create: true })
    try {
      file.truncate(0)
      file.write(0, [encodeProducers(entries)])
    } catch (error) {
      this.disk.remove(this.path(offset))
      throw error
    } finally {
      file.close()
    }
    this.offsets = [...this.offsets.filter((known) => known !== offset), offset].sort((a, b) => a - b)
  }

  /** Returns the newest valid snapshot at or below `offset`, or else that of `prefix`, or null. Deletes the corrupt ones that it finds. */
  readNewest(offset: Offset, prefix: LogPrefix | null = null): Snapshot | null {
    for (;;) {
      const newest = this.offsets.findLast((known) => known <= offset)
      if (newest === undefined) return prefix === null ? null : snapshotOf(prefix.endOffset, prefix.producerSnapshot)
      try {
        return snapshotOf(newest, this.disk.readSmall(this.path(newest)))
      } catch (error) {
        if (!isUnreadable(error)) throw error
        this.removeWhere((known) => known === newest)
      }
    }
  }

  list(): readonly Offset[] {
    return this.offsets
  }

  /** Deletes the snapshot if it is unreadable, and returns its path. Otherwise returns null. Throws DiskError. */
  removeIfUnreadable(offset: Offset): string | null {
    if (!this.offsets.includes(offset) || this.isReadable(offset)) return null
    this.removeWhere((known) => known === offset)
    return this.path(offset)
  }

  private isReadable(offset: Offset): boolean {
    try {
      decodeProducers(this.disk.readSmall(this.path(offset)))
      return true
    } catch (error) {
      if (!isUnreadable(error)) throw error
      return false
    }
  }

  removeAbove(offset: Offset): void {
    this.removeWhere((known) => known > offset)
  }

  removeBelow(offset: Offset): void {
    this.removeWhere((known) => known < offset)
  }

  /** Deletes all snapshots except the newest and those at a segment's base offset. */
  removeOrphans(segmentBases: ReadonlySet<Offset>): void {
    const newest = this.latest
    this.removeWhere((known) => known !== newest && !segmentBases.has(known))
  }

  private removeWhere(condition: (offset: Offset) => boolean): void {
    for (const offset of this.offsets.filter(condition)) this.disk.remove(this.path(offset))
    this.offsets = this.offsets.filter((offset) => !condition(offset))
  }

  private path(offset: Offset): string {
    return `${this.directory}/${segmentName(offset)}${segmentSuffix.snapshot}`
  }
}

/** A lack of file descriptors says nothing about the snapshot. */
function isUnreadable(error: unknown): boolean {
  return error instanceof SnapshotError || isLost(error)
}
