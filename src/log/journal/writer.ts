import { assert } from '../../base/assert.ts'
import { type Clock, DiskError, type File, isOutOfSpace } from '../../base/ports.ts'
import { TimeSlices } from '../../base/time-slices.ts'
import { forEachConcurrently } from '../../base/concurrency/for-each-concurrently.ts'
import { blockBytes, encodeHeader, GroupBuilder, headerPositions, ringParts, ringPosition } from './format.ts'
import type { JournaledLog, JournalLimits } from './types.ts'

/** Leaves most of the disk's queue to commits. */
const checkpointFlushesMax = 4
/** The zeros between two fsyncs. A group may have to wait for that many. */
const zeroStepBytes = 1024 * 1024
const allocationStepBytes = 16 * 1024 * 1024

export interface WriterEvents {
  onGroupDurable(commits: number): void
  /** Even an overwrite needs space on a copy-on-write file system. The writer writes no further group. */
  onOutOfSpace(): void
  /** The owner must close the writer. */
  onFailure(error: DiskError): void
}

interface OpenGroup {
  readonly logs: JournaledLog[]
  readonly isDurable: Promise<boolean>
}

/** Writes one allocation of the journal file. */
export class JournalWriter {
  readonly limits: JournalLimits
  private readonly salt: string
  private readonly clock: Clock
  private readonly file: File
  private readonly events: WriterEvents
  private readonly builder = new GroupBuilder()
  // Logical positions, in the order that `checkPositions` asserts.
  private erasedEnd = 0
  private start = 0
  private durableEnd = 0
  private writtenEnd = 0
  private nextGroup: OpenGroup | null = null
  /** The logs that depend on the journal, each with the end of its last durable group. */
  private readonly dependents = new Map<JournaledLog, number>()
  private lastWrite: Promise<unknown> = Promise.resolve()
  private isOutOfSpace = false
  private isSyncing = false
  private isCheckpointing = false
  private closedWith: DiskError | null = null

  constructor(clock: Clock, file: File, salt: string, limits: JournalLimits, events: WriterEvents) {
    this.clock = clock
    this.file = file
    this.salt = salt
    this.limits = limits
    this.events = events
  }

  get isClosed(): boolean {
    return this.closedWith !== null
  }

  get usedBytes(): number {
    return this.durableEnd - this.start
  }

  get hasDependents(): boolean {
    return this.dependents.size > 0
  }

  /** Whether any record is readable in the file, even in freed space. */
  get holdsRecords(): boolean {
    return this.erasedEnd < this.writtenEnd
  }

  /** Fills the file, so that later fsyncs write no metadata. Rejects with DiskError. */
  allocate(): Promise<void> {
    return this.serially(async () => {
      const { capacityBytes } = this.limits
      for (const at of headerPositions) this.writeHeader(at, 0)
      for (let from = 0; from < capacityBytes; from += allocationStepBytes) {
        await this.writeZeros(from, Math.min(from + allocationStepBytes, capacityBytes))
        await this.file.sync()
      }
    })
  }

  /** Writes single blocks. Larger writes would create larger folios, which Linux writes back whole. */
  private async writeZeros(from: number, until: number): Promise<void> {
    const zeros = Buffer.alloc(blockBytes)
    const slices = new TimeSlices(this.clock)
    for (let position = from; position < until; position += blockBytes) {
      this.write(ringPosition + (position % this.limits.capacityBytes), zeros)
      if (slices.isOver) await slices.next()
    }
  }

  accepts(length: number): boolean {
    return length > 0 && length <= this.limits.entryBytesMax && this.fitsRing(length)
  }

  private fitsRing(length: number): boolean {
    return this.writtenEnd + this.builder.sizeWith(length) <= this.start + this.limits.capacityBytes
  }

  fitsGroup(length: number): boolean {
    return this.builder.sizeWith(length) <= this.limits.groupBytesMax
  }

  /** See `Journal.append`. */
  append(log: JournaledLog, segment: number, file: File, position: number, length: number): Promise<boolean> | false {
    if (!this.accepts(length) || !this.fitsGroup(length)) return false
    if (!this.builder.add(segment, file, position, length)) return false
    const { logs, isDurable } = this.openGroup()
    logs.push(log)
    return isDurable
  }

  /** Adds an entry without bytes, which release 0.6.0 skips. See `Journal.release`. */
  release(segment: number): void {
    const isEmpty = this.writtenEnd === this.start && this.nextGroup === null
    if (isEmpty || this.isClosed || !this.fitsRing(0)) return
    this.builder.add(segment, this.file, 0, 0)
    this.openGroup()
  }

  private openGroup(): OpenGroup {
    if (this.nextGroup !== null) return this.nextGroup
    const logs: JournaledLog[] = []
    return (this.nextGroup = { logs, isDurable: this.serially(() => this.writeGroup(logs)) })
  }

  /** Makes all entries accepted so far durable in their segments. Returns the position below which no group is needed. */
  async syncSegments(): Promise<number> {
    await this.lastWrite
    const end = this.durableEnd
    await forEachConcurrently([...this.dependents.keys()], checkpointFlushesMax, async (log) => {
      this.checkOpen()
      const covered = this.dependents.get(log)
      await log.syncSegments()
      if (this.dependents.get(log) === covered) this.dependents.delete(log)
    })
    this.checkOpen()
    for (const neededUntil of this.dependents.values())
      assert(neededUntil > end, 'a checkpoint has flushed every log of the groups it frees')
    return end
  }

  /** Frees the space of all entries accepted so far. Calls must not overlap. */
  async checkpoint(): Promise<void> {
    assert(!this.isCheckpointing, 'checkpoints of a journal do not overlap')
    this.isCheckpointing = true
    try {
      const start = await this.syncSegments()
      if (start === this.start) return
      // A power loss can tear only one header, and neither header ever points at reused space.
      for (const at of headerPositions) {
        await this.serially(() => {
          this.writeHeader(at, start)
          return this.sync()
        })
      }
      this.start = start
      this.checkPositions()
    } finally {
      this.isCheckpointing = false
    }
  }

  /** Durably overwrites the freed groups with zeros, unless later groups have reused their space. */
  async eraseFreed(isStopped: () => boolean): Promise<void> {
    while (this.erasedEnd < this.start && !isStopped()) {
      await this.serially(async () => {
        const from = Math.max(this.erasedEnd, this.writtenEnd - this.limits.capacityBytes)
        const until = Math.min(from + zeroStepBytes, this.start)
        await this.writeZeros(from, until)
        await this.sync()
        this.erasedEnd = until
        this.checkPositions()
      })
    }
  }

  /** Writes nothing more, and rejects waiting commits with `error`. Resolves when the file is closed. */
  async close(error = new DiskError('EBADF', this.file.path, 'write')): Promise<void> {
    if (this.closedWith !== null) return
    this.closedWith = error
    await this.lastWrite
    try {
      this.file.close()
    } catch (closeError) {
      // Every acknowledged group has had its fsync.
      if (!(closeError instanceof DiskError)) throw closeError
    }
  }

  private async writeGroup(logs: readonly JournaledLog[]): Promise<boolean> {
    this.nextGroup = null
    const group = this.builder.take(this.salt, this.writtenEnd)
    if (this.isOutOfSpace) return false
    this.checkOpen()
    assert(this.durableEnd === this.writtenEnd, "a group is written after the previous group's fsync")
    this.checkPositions(this.writtenEnd + group.length)
    try {
      for (const [at, part] of ringParts(this.limits.capacityBytes, this.writtenEnd, group)) this.write(at, part)
    } catch (error) {
      if (!isOutOfSpace(error)) this.fail(error)
      this.isOutOfSpace = true
      this.events.onOutOfSpace()
      return false
    }
    this.writtenEnd += group.length
    await this.sync()
    this.durableEnd = this.writtenEnd
    for (const log of logs) this.dependents.set(log, this.durableEnd)
    this.events.onGroupDurable(logs.length)
    return true
  }

  private checkPositions(writtenEnd = this.writtenEnd): void {
    const { erasedEnd, start, durableEnd } = this
    assert(
      erasedEnd <= start && start <= durableEnd && durableEnd <= writtenEnd,
      'only durable groups are freed, and only freed ones erased',
    )
    assert(writtenEnd <= start + this.limits.capacityBytes, 'a group overwrites only freed space')
    assert(writtenEnd % blockBytes === 0, 'groups share no block')
  }

  /** Linux reports a failed write-back to only one fsync of a descriptor, so two must never overlap. */
  private serially<T>(work: () => Promise<T>): Promise<T> {
    const result = this.lastWrite.then(work)
    this.lastWrite = result.catch(() => undefined)
    return result
  }

  private writeHeader(at: number, start: number): void {
    this.write(at, encodeHeader({ salt: this.salt, capacityBytes: this.limits.capacityBytes, start }))
  }

  /** Overwriting whole blocks in the page cache needs no read, and takes less time than a round trip to the thread pool. */
  private write(at: number, bytes: Buffer): void {
    this.checkOpen()
    this.file.write(at, [bytes])
  }

  private async sync(): Promise<void> {
    this.checkOpen()
    assert(!this.isSyncing, 'fsyncs of a journal do not overlap, and none follows a failed one')
    this.isSyncing = true
    await this.file.sync(true).catch((error: unknown) => this.fail(error))
    this.isSyncing = false
    this.checkOpen()
  }

  private fail(error: unknown): never {
    if (error instanceof DiskError) this.events.onFailure(error)
    throw error
  }

  private checkOpen(): void {
    if (this.closedWith !== null) throw this.closedWith
  }
}
