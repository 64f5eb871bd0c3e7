import { withOwnBytes } from '../../base/own-bytes.ts'
import { assert } from '../../base/assert.ts'
import { bisect } from '../../base/lists.ts'
import type { Clock, Disk, Log } from '../../base/ports.ts'
import type { Epoch, Offset, Timestamp } from '../../base/units.ts'
import { withFile } from '../../base/with-file.ts'
import { defaultLogConfig } from '../../log/log-config.ts'
import { OpenFiles } from '../../log/open-files.ts'
import { CorruptLogError } from '../../log/outcomes.ts'
import { PartitionLog } from '../../log/partition-log.ts'
import { TailBudget } from '../../log/tail.ts'
import { MalformedError } from '../../protocol/reader.ts'
import type { EpochStart, LogOutline, OffsetAndEpoch } from '../raft/log-shape.ts'
import { bootstrapOffset, type VotersRecord } from '../raft/voter-set-history.ts'
import { BatchChecksums } from './batch-checksums.ts'
import { type DurablePoint, durablePointFileName } from './durable-point.ts'
import { batchesIn, eachValueOf, type MetadataBatch, metadataBatchBytesMax } from './metadata-batch.ts'
import type { MetadataSnapshot } from './metadata-quorum.ts'
import { quorumStateFileName } from './quorum-state.ts'
import {
  bootstrapSnapshotId,
  readBootstrapVoters,
  readSnapshotVoters,
  verifySnapshot,
  readSnapshot,
  type SnapshotBytes,
  snapshotFileName,
  snapshotInMemory,
  snapshotOnDisk,
  validSnapshots,
} from './snapshot-file.ts'
import { lacksRecords } from './snapshot-timeline.ts'
import { votersRecordsOf } from './voters-record.ts'

export const metadataTopic = '__cluster_metadata'

export interface MetadataLogPorts {
  readonly clock: Clock
  readonly disk: Disk
  readonly log: Log
}

/** The log on disk is inconsistent, because files are missing. */
export class MetadataLogError extends Error {
  override readonly name = 'MetadataLogError'
}

/** Enough for the active segment, its two indexes, and an older segment that is being read. */
const openFilesMax = 8
const readBytes = 1024 * 1024
/** The maximum size of a snapshot that is fetched into memory. */
const snapshotInMemoryBytesMax = 512 * 1024 * 1024

/**
 * Stores the metadata log. All batches since the latest snapshot are kept in memory, and are delivered and served from there. A voter also
 * keeps the log on disk, starting at an older snapshot. An observer keeps only the uncommitted batches.
 */
export class MetadataLog {
  private readonly ports: MetadataLogPorts
  /** Null for a log that exists only in memory. */
  private readonly disk: PartitionLog | null
  private readonly directory: string
  private readonly point: DurablePoint | null
  private batches: MetadataBatch[] = []
  private end: Offset = 0
  private snapshots: OffsetAndEpoch[] = []
  /** A snapshot was found corrupt, and no new one has been written since. */
  lacksSnapshot = false
  /** The checksum of the batch at offset 0; undefined if the log was opened or fetched without that batch. */
  firstBatchCrc: number | undefined
  /** Empty for a log that exists only in memory. */
  readonly checksums = new BatchChecksums()
  private memorySnapshot: { readonly id: OffsetAndEpoch; readonly bytes: SnapshotBytes } | null = null
  private receiving: { readonly id: OffsetAndEpoch; chunks: Buffer[]; size: number } | null = null

  private constructor(ports: MetadataLogPorts, directory: string, disk: PartitionLog | null, point: DurablePoint | null) {
    this.ports = ports
    this.point = point
    this.directory = directory
    this.disk = disk
  }

  static inMemory(ports: MetadataLogPorts): MetadataLog {
    return new MetadataLog(ports, '', null, null)
  }

  /**
   * Opens the log. Bad bytes below the durable point and missing files count as corruption (S-5), and are never truncated away. Rejects
   * with DiskError, CorruptLogError or MetadataLogError.
   */
  static async onDisk(
    ports: MetadataLogPorts,
    directory: string,
    segmentBytes: number,
    point: DurablePoint,
  ): Promise<{ log: MetadataLog; outline: LogOutline }> {
    const snapshots = validSnapshots(ports, directory)
    const disk = await PartitionLog.open(ports, {
      directory,
      topic: metadataTopic,
      partition: 0,
      topicId: null,
      config: { ...defaultLogConfig, segmentBytes, maxMessageBytes: metadataBatchBytesMax, retentionMs: -1 },
      recoveryPoint: point.offset,
      logStartOffset: 0,
      cleanShutdown: false,
      shared: {
        files: new OpenFiles(ports.disk, openFilesMax),
        tail: new TailBudget({ tailBytesMax: 0, tailBytesPerLogMax: 0 }, ports.disk),
      },
      producerIdExpirationMs: 0,
      onCorruption: 'refuse',
      verifyAll: true,
      rewritesUnflushed: true,
      beforeLoweringRecoveryPoint: (offset) => point.lower(offset),
    })
    const log = new MetadataLog(ports, directory, disk, point)
    try {
      return { log, outline: await log.load(disk, snapshots) }
    } catch (error) {
      disk.abandon()
      throw error
    }
  }

  get endOffset(): Offset {
    return this.end
  }

  // --- start ---

  private async load(disk: PartitionLog, snapshots: OffsetAndEpoch[]): Promise<LogOutline> {
    this.snapshots = snapshots
    const latest = snapshots.at(-1) ?? null
    // The node crashed after installing a fetched snapshot, but before discarding the log that it replaces.
    if (latest !== null && disk.logEndOffset < latest.offset) disk.truncateFullyAndStartAt(latest.offset)
    const start = this.findStart(disk)
    if (start.offset > disk.logStartOffset) disk.advanceLogStartOffset(start.offset)
    this.snapshots = snapshots.filter((snapshot) => snapshot.offset >= start.offset)
    this.end = disk.logEndOffset
    const epochs = await this.readAll(disk, start, latest?.offset ?? 0)
    // After the same crash, a diverged log can be longer than the snapshot.
    if (latest !== null && start.offset < latest.offset && epochs.every(({ epoch }) => epoch < latest.epoch)) {
      disk.truncateFullyAndStartAt(latest.offset)
      this.forgetChecksums(0)
      this.batches = []
      return this.load(disk, snapshots)
    }
    this.flushNow()
    return { start, endOffset: this.end, epochs, latestSnapshot: latest }
  }

  /** A log that does not start at offset 0 must start at a snapshot. */
  private findStart(disk: PartitionLog): OffsetAndEpoch {
    if (disk.logStartOffset === 0) return { offset: 0, epoch: 0 }
    const start = this.snapshots.find((snapshot) => snapshot.offset >= disk.logStartOffset)
    if (start === undefined)
      throw new MetadataLogError(`${this.directory} starts at offset ${disk.logStartOffset} and has no snapshot for that offset`)
    return start
  }

  private async readAll(disk: PartitionLog, start: OffsetAndEpoch, retainFrom: Offset): Promise<EpochStart[]> {
    const epochs: EpochStart[] = []
    let next = start.offset
    for (let offset = start.offset; offset < this.end;) {
      const found = await disk.read(offset, readBytes, this.end, true)
      if (found.kind !== 'read' || found.records.length === 0)
        throw new MetadataLogError(`${this.directory} has no batch at offset ${offset}`)
      for (const batch of batchesIn(Buffer.concat(found.records))) {
        const { header } = batch
        if (header.baseOffset > next) throw new MetadataLogError(`${this.directory} has no batch at offset ${next}`)
        next = header.lastOffset + 1
        this.keepChecksum(batch)
        if (header.leaderEpoch !== epochs.at(-1)?.epoch) {
          epochs.push({ epoch: header.leaderEpoch, startOffset: Math.max(header.baseOffset, start.offset) })
        }
        if (header.lastOffset >= retainFrom) this.batches.push(batch)
      }
      offset = found.endOffset
    }
    return epochs
  }

  /**
   * The voter sets of a log that was just opened: that of the latest snapshot or the bootstrap checkpoint, then those in later records.
   * @throws MalformedError, DiskError
   */
  votersRecords(): readonly VotersRecord[] {
    if (this.disk === null) return []
    const latest = this.latestSnapshot
    const voters =
      latest === null ? readBootstrapVoters(this.ports, this.directory) : readSnapshotVoters(this.ports.disk, this.directory, latest)
    const first = voters === null ? [] : [{ offset: latest === null ? bootstrapOffset : latest.offset - 1, voters }]
    return [...first, ...this.batches.flatMap(votersRecordsOf).filter(({ offset }) => offset >= (latest?.offset ?? 0))]
  }

  private keepChecksum({ header }: MetadataBatch): void {
    if (header.baseOffset === 0) this.firstBatchCrc = header.crc
    if (this.disk !== null) this.checksums.add(header)
  }

  private forgetChecksums(from: Offset): void {
    if (from === 0) this.firstBatchCrc = undefined
    this.checksums.retain(0, from)
  }

  // --- writing ---

  /** Appends complete batches at the log end offset. They are in the page cache on return. Throws DiskError. */
  append(bytes: Buffer, epoch: Epoch): void {
    for (const batch of batchesIn(bytes)) {
      assert(batch.header.baseOffset === this.end, `batch ${batch.header.baseOffset} continues the log at ${this.end}`)
      this.batches.push(withOwnBytes(batch))
      this.keepChecksum(batch)
      this.end = batch.header.lastOffset + 1
    }
    const outcome = this.disk?.appendAsFollower(bytes, epoch)
    assert(
      outcome === undefined || (outcome.kind === 'appended' && outcome.skippedBatches === 0),
      'the log on disk accepts the validated batches',
    )
    assert(this.disk === null || this.disk.logEndOffset === this.end, 'the logs on disk and in memory have the same end offset')
  }

  /** The end offset of the batch that has records on both sides of `offset`, or null. */
  endOfBatchSplitAt(offset: Offset): Offset | null {
    const split = this.batches.find(({ header }) => header.baseOffset < offset && offset <= header.lastOffset)
    return split === undefined ? null : split.header.lastOffset + 1
  }

  truncate(endOffset: Offset): void {
    this.batches = this.batches.filter((batch) => batch.header.lastOffset < endOffset)
    this.end = endOffset
    this.forgetChecksums(endOffset)
    this.disk?.truncateTo(endOffset)
    assert(this.disk === null || this.disk.logEndOffset === endOffset, 'the log is truncated at a batch boundary')
  }

  /** Runs fdatasync. Appends and truncations may happen meanwhile. Rejects with DiskError, after which the log must not be used. */
  async flush(): Promise<void> {
    if (this.disk === null) return
    await this.disk.flush('records')
    this.point?.advance(this.disk.flushedOffset)
  }

  /** A blocking version of `flush`. */
  flushNow(): void {
    this.disk?.flushNow()
    this.point?.advance(this.end)
  }

  async close(): Promise<void> {
    await this.disk?.close()
  }

  abandon(): void {
    this.disk?.abandon()
  }

  // --- reading ---

  /** Reads complete batches from `from`, up to about `maxBytes` but at least one. Rejects with DiskError. */
  read(from: Offset, to: Offset, maxBytes: number): readonly Buffer[] | Promise<readonly Buffer[]> {
    const at = this.indexOf(from)
    if (at === null) return this.readCold(from, to, maxBytes)
    const found: Buffer[] = []
    let size = 0
    for (const { header, bytes } of this.batchesFrom(at)) {
      if (header.lastOffset >= to || (found.length > 0 && size + bytes.length > maxBytes)) break
      found.push(bytes)
      size += bytes.length
    }
    return found
  }

  private async readCold(from: Offset, to: Offset, maxBytes: number): Promise<readonly Buffer[]> {
    const found = await this.disk?.read(from, maxBytes, to, true)
    return found?.kind === 'read' ? found.records : []
  }

  /** The index in `batches` of the batch that contains `offset`; null if that batch is not in memory. */
  private indexOf(offset: Offset): number | null {
    if (offset < (this.batches[0]?.header.baseOffset ?? this.end)) return null
    return bisect(this.batches.length, (at) => (this.batches[at]?.header.lastOffset ?? Infinity) < offset)
  }

  private *batchesFrom(index: number): Generator<MetadataBatch> {
    for (let at = index; at < this.batches.length; at += 1) {
      const batch = this.batches[at]
      if (batch !== undefined) yield batch
    }
  }

  /** The batches in [from, to), which must be in memory. */
  *committed(from: Offset, to: Offset): Generator<MetadataBatch> {
    const at = this.indexOf(from)
    assert(at !== null, `offset ${from} is in memory`)
    for (const batch of this.batchesFrom(at)) {
      if (batch.header.lastOffset >= to) return
      yield batch
    }
  }

  /** Drops the delivered batches below `offset` from memory. For observers only. */
  release(offset: Offset): void {
    this.batches = this.batches.filter((batch) => batch.header.lastOffset >= offset)
    this.memorySnapshot = null
  }

  bytesBetween(from: Offset, to: Offset): number {
    return this.batches.reduce(
      (sum, { header, bytes }) => (header.baseOffset >= from && header.lastOffset < to ? sum + bytes.length : sum),
      0,
    )
  }

  /** The append time of the record before `offset`. Falls back to the last contained timestamp of the latest snapshot. */
  timestampBefore(offset: Offset): Timestamp {
    const batch = this.batches.find(({ header }) => header.lastOffset === offset - 1)
    return batch?.header.maxTimestamp ?? this.withSnapshot((snapshot) => snapshot.lastContainedTimestamp) ?? -1
  }

  // --- snapshots ---

  get latestSnapshot(): OffsetAndEpoch | null {
    return this.memorySnapshot?.id ?? this.snapshots.at(-1) ?? null
  }

  /**
   * Calls `use` with the latest snapshot, which is open only during the call. Returns null if there is none. @throws MalformedError,
   * DiskError
   */
  withSnapshot<T>(use: (snapshot: MetadataSnapshot) => T): T | null {
    if (this.memorySnapshot !== null) return use(readSnapshot(this.memorySnapshot.bytes, this.memorySnapshot.id))
    const id = this.snapshots.at(-1)
    if (id === undefined) return null
    const bytes = snapshotOnDisk(this.ports.disk, this.pathOf(id))
    try {
      return use(readSnapshot(bytes, id))
    } finally {
      bytes.close()
    }
  }

  /**
   * Reads a chunk for FetchSnapshot. Returns null if the snapshot does not exist; `bytes` is null if the position is out of range. The
   * follower replaces its whole state with the snapshot, so the file is verified at the start of each transfer.
   */
  snapshotChunk(id: OffsetAndEpoch, position: number, maxBytes: number): { readonly size: number; readonly bytes: Buffer | null } | null {
    const known = this.snapshots.find(({ offset, epoch }) => offset === id.offset && epoch === id.epoch)
    if (known === undefined) return null
    if (position === 0 && !verifySnapshot(this.ports, this.directory, id)) {
      this.snapshots = this.snapshots.filter((snapshot) => snapshot !== known)
      this.lacksSnapshot = true
      return null
    }
    const source = snapshotOnDisk(this.ports.disk, this.pathOf(id))
    try {
      const { size } = source
      const bytes = position >= size ? null : source.slice(position, Math.min(size, position + Math.max(1, maxBytes)))
      return { size, bytes }
    } finally {
      source.close()
    }
  }

  pathOf(id: OffsetAndEpoch): string {
    return `${this.directory}/${snapshotFileName(id)}`
  }

  /**
   * Stores a chunk of a snapshot that is being fetched. Throws DiskError. @throws MalformedError if the snapshot is too large for memory
   */
  receive(id: OffsetAndEpoch, position: number, bytes: Buffer): void {
    if (position === 0) this.receiving = { id, chunks: [], size: 0 }
    const receiving = this.receiving
    assert(receiving !== null && receiving.size === position, 'snapshot chunks arrive in order')
    if (this.disk === null) {
      if (position + bytes.length > snapshotInMemoryBytesMax)
        throw new MalformedError(`the fetched snapshot exceeds ${snapshotInMemoryBytesMax} bytes`)
      receiving.chunks.push(Buffer.from(bytes))
    } else this.writePart(id, position, bytes)
    receiving.size += bytes.length
  }

  private writePart(id: OffsetAndEpoch, position: number, bytes: Buffer): void {
    const path = `${this.pathOf(id)}.part`
    if (position === 0) this.ports.disk.remove(path)
    withFile(this.ports.disk, path, { create: true }, (file) => file.write(position, [bytes]))
  }

  /**
   * The end of this log's committed records, if the fetched snapshot belongs to a timeline without them. Otherwise null, also if corruption
   * prevents the comparison. `committed` is a lower bound of the high watermark. Throws DiskError.
   */
  committedEndLackedBy(id: OffsetAndEpoch, committed: Offset): Offset | null {
    const from = this.latestSnapshot?.offset ?? 0
    // The batches do not continue an older snapshot that has taken the place of a corrupt one.
    if (this.disk === null || this.indexOf(from) === null) return null
    const batches = [...this.committed(from, committed)]
    const endOffset = (batches.at(-1)?.header.lastOffset ?? from - 1) + 1
    if (endOffset === 0) return null
    const fetched = snapshotOnDisk(this.ports.disk, `${this.pathOf(id)}.part`)
    const isLacking = (own?: MetadataSnapshot): boolean =>
      lacksRecords(readSnapshot(fetched, id), {
        endOffset,
        *batches() {
          yield* own?.batches() ?? []
          yield* batches.map(eachValueOf)
        },
      })
    try {
      return (this.withSnapshot(isLacking) ?? isLacking()) ? endOffset : null
    } catch (error) {
      if (error instanceof MalformedError) return null
      throw error
    } finally {
      fetched.close()
    }
  }

  /**
   * Replaces the log with the fetched snapshot. The snapshot becomes durable under its final name (`syncNames` fsyncs the directory) before
   * the log is discarded. Throws DiskError.
   */
  install(id: OffsetAndEpoch, syncNames: () => void): void {
    const receiving = this.receiving
    assert(receiving !== null && receiving.id.offset === id.offset, 'a snapshot was fetched')
    this.receiving = null
    if (this.disk === null) this.memorySnapshot = { id, bytes: snapshotInMemory(Buffer.concat(receiving.chunks)) }
    else this.installOnDisk(this.disk, id, syncNames)
    this.batches = []
    this.end = id.offset
    this.forgetChecksums(0)
  }

  private installOnDisk(disk: PartitionLog, id: OffsetAndEpoch, syncNames: () => void): void {
    const path = this.pathOf(id)
    withFile(this.ports.disk, `${path}.part`, { create: false }, (file) => file.syncNow())
    this.ports.disk.rename(`${path}.part`, path)
    syncNames()
    disk.truncateFullyAndStartAt(id.offset)
    const old = [bootstrapSnapshotId, ...this.snapshots]
    this.snapshots = [id]
    for (const snapshot of old)
      if (snapshot.offset !== id.offset || snapshot.epoch !== id.epoch) this.ports.disk.remove(this.pathOf(snapshot))
  }

  /** Called after this node wrote a snapshot. Drops the batches that it covers from memory, and rolls a new segment. */
  onSnapshotCreated(id: OffsetAndEpoch): void {
    this.snapshots.push(id)
    this.lacksSnapshot = false
    this.batches = this.batches.filter((batch) => batch.header.lastOffset >= id.offset)
    this.disk?.roll(this.ports.clock.wall())
  }

  /** Deletes the log before the snapshot `start`, and all older snapshots. Throws DiskError. */
  deletePrefix(start: OffsetAndEpoch): void {
    this.disk?.advanceLogStartOffset(start.offset)
    this.checksums.retain(start.offset - 1, this.end)
    const old = [bootstrapSnapshotId, ...this.snapshots].filter((snapshot) => snapshot.offset < start.offset)
    this.snapshots = this.snapshots.filter((snapshot) => snapshot.offset >= start.offset)
    for (const snapshot of old) this.ports.disk.remove(this.pathOf(snapshot))
  }
}

/**
 * Deletes all segments and snapshots, so that the log is fetched from the start. Keeps the vote and the durable point. Throws DiskError.
 */
export function discardLog(disk: Disk, directory: string): void {
  const kept = new Set([quorumStateFileName, durablePointFileName])
  for (const name of disk.list(directory)) if (!kept.has(name)) disk.remove(`${directory}/${name}`)
  disk.syncDirectoryNow(directory)
}

export function isCorruption(error: unknown): error is CorruptLogError | MetadataLogError {
  return error instanceof CorruptLogError || error instanceof MetadataLogError
}
