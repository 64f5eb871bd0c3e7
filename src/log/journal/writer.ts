import { type Clock, DiskError, type File, isOutOfSpace } from '../../base/ports.ts'
import { TimeSlices } from '../../base/time-slices.ts'
import { forEachConcurrently } from '../for-each-concurrently.ts'
import { blockBytes, encodeHeader, GroupBuilder, headerPositions, ringParts, ringPosition } from './format.ts'
import type { JournaledLog, JournalLimits } from './types.ts'

/** Leaves most of the disk's queue to commits. */
const checkpointFlushesMax = 4

export interface WriterEvents {
  onGroupDurable(commits: number): void
  /** Even an overwrite needs space on a copy-on-write file system. The writer writes no further group. */
  onOutOfSpace(): void
  /** The owner must close the writer. */
  onFailure(error: DiskError): void
}

/** Writes one allocation of the journal file. */
export class JournalWriter {
  readonly salt: string
  private readonly clock: Clock
  private readonly file: File
  private readonly limits: JournalLimits
  private readonly events: WriterEvents
  private readonly builder = new GroupBuilder()
  // Logical positions: start <= durableEnd <= writtenEnd <= start + capacityBytes.
  private start = 0
  private durableEnd = 0
  private writtenEnd = 0
  private nextGroup: { readonly logs: JournaledLog[]; readonly isDurable: Promise<boolean> } | null = null
  /** The logs that depend on the journal, each with the end of its last durable group. */
  private readonly dependents = new Map<JournaledLog, number>()
  private lastWrite: Promise<unknown> = Promise.resolve()
  private isOutOfSpace = false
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

  /** Fills the file, so that later fsyncs write no metadata. Larger writes would create larger folios, which Linux writes back whole. */
  allocate(): Promise<void> {
    return this.serially(async () => {
      const zeros = Buffer.alloc(blockBytes)
      const slices = new TimeSlices(this.clock)
      for (const at of headerPositions) this.writeHeader(at, 0)
      for (let at = 0; at < this.limits.capacityBytes; at += blockBytes) {
        this.write(ringPosition + at, zeros)
        if (slices.isOver) await slices.next()
      }
      await this.file.sync()
    })
  }

  /** See `Journal.append`. */
  append(log: JournaledLog, segment: number, file: File, position: number, length: number): Promise<boolean> | false {
    const { capacityBytes, entryBytesMax, groupBytesMax } = this.limits
    const freeBytes = this.start + capacityBytes - this.writtenEnd
    if (length > entryBytesMax || this.builder.sizeWith(length) > Math.min(groupBytesMax, freeBytes)) return false
    if (!this.builder.add(segment, file, position, length)) return false
    if (this.nextGroup === null) {
      const logs: JournaledLog[] = []
      this.nextGroup = { logs, isDurable: this.serially(() => this.writeGroup(logs)) }
    }
    this.nextGroup.logs.push(log)
    return this.nextGroup.isDurable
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
    return end
  }

  /** Frees the space of all entries accepted so far. Calls must not overlap. */
  async checkpoint(): Promise<void> {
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
    await new Promise<void>((resolve) => this.clock.endOfIteration(resolve))
    this.nextGroup = null
    const group = this.builder.take(this.salt, this.writtenEnd)
    if (this.isOutOfSpace) return false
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
    await this.file.sync(true).catch((error: unknown) => this.fail(error))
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
