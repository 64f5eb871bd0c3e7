import { assert } from '../../base/assert.ts'
import { DiskError, type File, isOutOfFiles, isOutOfSpace, type Timer } from '../../base/ports.ts'
import type { Millis, Uuid } from '../../base/units.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import type { LogPorts } from '../options.ts'
import { blockBytes } from './format.ts'
import { addVisibleName, journalFileName, removeJournalFiles, removeVisibleName, successorFileName } from './files.ts'
import type { Journal, JournalCounts, JournaledLog, JournalLimits, SegmentId } from './types.ts'
import { clearReplay, needsReplay, requireReplay } from './version-guard.ts'
import { JournalWriter } from './writer.ts'

const entryAgeMsMax: Millis = 60_000
const allocationRetryMs: Millis = 60_000
const checkpointRetryMs: Millis = 1000
/** An allocation needs this multiple of its size as free space. */
const freeSpaceFactor = 4
/** A ring grows if half of it fills within this time, or during one checkpoint: the segments are then flushed almost continuously. */
const growthFillMs: Millis = 5000
const diskShareMax = 0.01

export interface JournalOptions {
  readonly directory: string
  readonly directoryId: () => Uuid
  readonly limits: JournalLimits
  /** False while the directory is loading, damaged or closing, or if it cannot spare the bytes. */
  readonly mayAllocate: (bytes: number) => boolean
  /** Called at most once. The directory must go offline. */
  readonly onFailure: (error: DiskError) => void
}

/**
 * off -> allocating: enough commits have overlapped
 * allocating -> active: the file and the version in meta.properties are durable
 * allocating -> retiring: no space, descriptor or permission
 * active -> retiring: `retire`, a write found no space, or a larger ring is ready
 * retiring -> active: the segments are durable, and the larger ring has durably replaced the file
 * retiring -> off: the segments are durable, and the file is deleted
 * any -> failed: `abandon`, a failed fsync or another I/O error. The files stay for the replay.
 */
type State =
  | { readonly kind: 'off' }
  | { readonly kind: 'allocating' | 'active' | 'retiring'; readonly writer: JournalWriter }
  | { readonly kind: 'failed'; readonly error: DiskError }

/** The disk is intact, and a later attempt may succeed. */
function isTemporary(error: DiskError): boolean {
  return ['EACCES', 'EPERM'].includes(error.code) || isOutOfSpace(error) || isOutOfFiles(error)
}

const inWholeBlocks = (bytes: number): number => Math.floor(bytes / blockBytes) * blockBytes

/** Decides when a log directory's journal is allocated, checkpointed and deleted. While off, it has no file, buffer or timer. */
export class DirectoryJournal implements Journal {
  readonly counts: JournalCounts = { commits: 0, fallbacks: 0, groups: 0 }
  private readonly ports: LogPorts
  private readonly options: JournalOptions
  private readonly path: string
  private state: State = { kind: 'off' }
  /** The larger ring, while it is allocated. */
  private successor: JournalWriter | null = null
  private drawnSalt: string | null = null
  private halfFullAt: Millis = -Infinity
  private overlaps = 0
  private mayAllocateAt: Millis = -Infinity
  private lastNumber = 0
  /** Allocations, checkpoints and retirements run one at a time. */
  private lastTask: Promise<void> = Promise.resolve()
  private pendingTasks = 0
  private hasLastTaskFailed = false
  private timer: Timer | null = null

  constructor(ports: LogPorts, options: JournalOptions) {
    this.ports = ports
    this.options = options
    this.path = `${options.directory}/${journalFileName}`
  }

  /** One salt serves all allocations, so that the markers stay valid. Segment numbers continue, and each file starts as zeros. */
  private get salt(): string {
    if (this.drawnSalt !== null) return this.drawnSalt
    const { clock, entropy } = this.ports
    const words = entropy === undefined ? [clock.wall(), crc32c(Buffer.from(this.path))] : [entropy.uint32(), entropy.uint32()]
    return (this.drawnSalt = words.map((word) => (word >>> 0).toString(16).padStart(8, '0')).join(''))
  }

  get isExpected(): boolean {
    return this.state.kind === 'allocating' || this.state.kind === 'active'
  }

  get freeBytes(): number {
    return this.state.kind === 'active' ? this.state.writer.limits.capacityBytes - this.state.writer.usedBytes : 0
  }

  accepts(length: number): boolean {
    return this.state.kind === 'active' && this.state.writer.accepts(length)
  }

  fitsGroup(length: number): boolean {
    return this.state.kind === 'active' && this.state.writer.fitsGroup(length)
  }

  onFallback(isOverlapping: boolean): void {
    this.counts.fallbacks++
    if (isOverlapping) this.overlaps++
    this.onBacklog(this.overlaps)
  }

  onBacklog(logs: number): void {
    const { activationCommits, capacityBytes } = this.options.limits
    if (this.state.kind !== 'off' || logs < activationCommits || capacityBytes < blockBytes || this.pendingTasks > 0) return
    if (this.ports.clock.mono() >= this.mayAllocateAt) void this.enqueue(() => this.maybeAllocate(inWholeBlocks(capacityBytes)))
  }

  get directoryId(): Uuid {
    return this.options.directoryId()
  }

  release(id: SegmentId): void {
    if ('writer' in this.state) this.state.writer.release(id.number)
  }

  nextId(): SegmentId {
    return { salt: this.salt, number: ++this.lastNumber }
  }

  append(log: JournaledLog, id: SegmentId, file: File, position: number, length: number): Promise<boolean> | false {
    this.checkNotFailed()
    assert(id.salt === this.drawnSalt && id.number <= this.lastNumber, 'an entry has an id from this journal')
    return this.state.kind === 'active' && this.state.writer.append(log, id.number, file, position, length)
  }

  /** Afterwards, no replay applies an entry that was accepted before the call. With `erase`, none is readable. Rejects with DiskError. */
  checkpoint(freed: 'keep' | 'erase' = 'erase'): Promise<void> {
    return this.enqueue(async () => {
      if (this.state.kind !== 'active') return this.remove()
      const { writer } = this.state
      await writer.checkpoint()
      if (freed === 'erase') await writer.eraseFreed(() => !this.isExpected)
      if (!this.isExpected) await this.remove()
    })
  }

  /** Flushes the segments and deletes the journal. Rejects with DiskError; after a temporary error, it retries in the background. */
  retire(): Promise<void> {
    if (this.state.kind === 'active') this.state = { kind: 'retiring', writer: this.state.writer }
    void this.successor?.close()
    return this.enqueue(() => this.remove())
  }

  /** Rejects waiting commits, and writes nothing more. */
  abandon(error = new DiskError('EBADF', this.path, 'write')): void {
    if (this.state.kind === 'failed') return
    if (this.state.kind !== 'off') void this.state.writer.close(error)
    void this.successor?.close(error)
    this.state = { kind: 'failed', error }
    this.cancelTimer()
  }

  private async maybeAllocate(capacityBytes: number): Promise<void> {
    assert(this.state.kind === 'off', 'an allocation replaces no journal that is in use')
    if (!this.options.mayAllocate(capacityBytes)) return
    const { disk, log } = this.ports
    const { directory } = this.options
    try {
      const writer = this.createWriter(this.path, capacityBytes)
      this.state = { kind: 'allocating', writer }
      await writer.allocate()
      this.checkNotFailed()
      addVisibleName(disk, directory)
      await disk.syncDirectory(directory)
      this.checkNotFailed()
      await requireReplay(disk, directory)
      this.checkNotFailed()
      this.state = { kind: 'active', writer }
      log.write('info', 'journal-started', `Durable writes in ${directory} now share one journal. A clean shutdown deletes it.`)
    } catch (error) {
      this.checkNotFailed()
      if (!(error instanceof DiskError && isTemporary(error))) throw error
      this.onUnavailable(error.message)
      await this.remove()
    }
  }

  /** Allocates a larger ring beside the active one, which keeps working meanwhile. A failure only postpones the growth. */
  private async maybeGrow(current: JournalWriter): Promise<void> {
    const { clock, disk } = this.ports
    const { directory, limits } = this.options
    if (this.successor !== null || clock.mono() < this.mayAllocateAt) return
    this.mayAllocateAt = clock.mono() + allocationRetryMs
    try {
      const bytes = inWholeBlocks(Math.min(limits.capacityBytesMax, disk.space(directory).total * diskShareMax))
      if (bytes < 2 * current.limits.capacityBytes || !this.options.mayAllocate(bytes)) return
      const successor = (this.successor = this.createWriter(this.successorPath, bytes))
      await successor.allocate()
      await this.enqueue(() => this.switchTo(successor))
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      if (this.successor?.isClosed === false) void this.enqueue(() => this.removeSuccessor())
    }
  }

  private async switchTo(successor: JournalWriter): Promise<void> {
    if (this.state.kind !== 'active' || successor.isClosed) return
    const { disk, log } = this.ports
    const { directory } = this.options
    const { limits } = successor
    assert(!successor.holdsRecords, 'a ring has no entries under its temporary name')
    await this.drain(this.state.writer)
    // Windows cannot rename an open file.
    await successor.close()
    this.checkNotFailed()
    removeVisibleName(disk, directory)
    disk.rename(this.successorPath, this.path)
    this.successor = null
    addVisibleName(disk, directory)
    await disk.syncDirectory(directory)
    this.checkNotFailed()
    this.state = { kind: 'active', writer: this.openWriter(this.path, limits.capacityBytes) }
    log.write(
      'info',
      'journal-enlarged',
      `Enlarged the journal of ${directory} to ${limits.capacityBytes} bytes, because it filled quickly.`,
    )
  }

  private get successorPath(): string {
    return `${this.options.directory}/${successorFileName}`
  }

  private async removeSuccessor(): Promise<void> {
    if (this.successor === null) return
    await this.successor.close()
    this.checkNotFailed()
    this.ports.disk.remove(this.successorPath)
    this.successor = null
  }

  private createWriter(path: string, capacityBytes: number): JournalWriter {
    const { disk } = this.ports
    if (disk.space(this.options.directory).free < freeSpaceFactor * capacityBytes) throw new DiskError('ENOSPC', path, 'allocate')
    disk.remove(path)
    return this.openWriter(path, capacityBytes)
  }

  private openWriter(path: string, capacityBytes: number): JournalWriter {
    const { clock, disk } = this.ports
    const limits = { ...this.options.limits, capacityBytes }
    return new JournalWriter(clock, disk.open(path, { create: true }), this.salt, limits, {
      onGroupDurable: (commits) => {
        this.counts.groups++
        this.counts.commits += commits
        this.scheduleCheckpoint()
      },
      onOutOfSpace: () => {
        this.onUnavailable('the disk is full')
        void this.retire()
      },
      onFailure: (error) => this.fail(error),
    })
  }

  private onUnavailable(cause: string): void {
    this.mayAllocateAt = this.ports.clock.mono() + allocationRetryMs
    const message = `Cannot use a journal in ${this.options.directory} (${cause}). Durable writes stay safe, but are slower until that is fixed.`
    this.ports.log.write('warn', 'journal-unavailable', message)
  }

  /** Afterwards, no record depends on the journal, and it has no entries unless its disk is full. */
  private async drain(writer: JournalWriter): Promise<void> {
    this.state = { kind: 'retiring', writer }
    if (!writer.isClosed) {
      await writer.syncSegments()
      // With version=1, a start refuses entries that their segments lack, and a log can be truncated before the journal is deleted.
      await writer.checkpoint().catch((error: unknown) => {
        if (!isOutOfSpace(error)) throw error
      })
    }
    await writer.close()
    this.checkNotFailed()
    assert(!writer.hasDependents, 'no log depends on a journal that is deleted')
  }

  private async remove(): Promise<void> {
    await this.removeSuccessor()
    if (!('writer' in this.state)) return
    const { kind, writer } = this.state
    const { disk } = this.ports
    const { directory } = this.options
    await this.drain(writer)
    // The allocation may have failed because meta.properties is read-only.
    if (kind !== 'allocating' || needsReplay(disk, directory)) await clearReplay(disk, directory)
    this.checkNotFailed()
    removeJournalFiles(disk, directory)
    await disk.syncDirectory(directory)
    this.checkNotFailed()
    this.state = { kind: 'off' }
    this.overlaps = 0
  }

  /** The caller may ignore the result, because a DiskError is also handled here. */
  private enqueue(task: () => Promise<void>): Promise<void> {
    this.pendingTasks++
    this.cancelTimer()
    const result = this.lastTask.then(() => {
      this.checkNotFailed()
      return task()
    })
    this.lastTask = result.then(
      () => this.onTaskEnded(false),
      (error: unknown) => {
        if (!(error instanceof DiskError)) throw error
        if (!isTemporary(error)) this.fail(error)
        this.onTaskEnded(true)
      },
    )
    return result
  }

  private onTaskEnded(hasFailed: boolean): void {
    this.pendingTasks--
    this.hasLastTaskFailed = hasFailed
    this.scheduleCheckpoint(true)
  }

  private scheduleCheckpoint(isAfterTask = false): void {
    if (this.pendingTasks > 0 || !('writer' in this.state)) return
    const { writer } = this.state
    const run = (): void => void this.checkpoint()
    if (this.hasLastTaskFailed) this.timer ??= this.ports.clock.after(checkpointRetryMs, run)
    else if (writer.usedBytes >= writer.limits.capacityBytes / 2) this.onHalfFull(writer, isAfterTask)
    else if (writer.holdsRecords) this.timer ??= this.ports.clock.after(entryAgeMsMax, run)
  }

  /** New groups will soon overwrite the freed ones. If they do not, the timer erases them. */
  private onHalfFull(writer: JournalWriter, isAfterTask: boolean): void {
    const now = this.ports.clock.mono()
    const { capacityBytes, capacityBytesMax } = writer.limits
    const isTooSmall = now - this.halfFullAt < growthFillMs || isAfterTask
    this.halfFullAt = now
    void this.checkpoint('keep')
    if (isTooSmall && 2 * capacityBytes <= capacityBytesMax) void this.maybeGrow(writer)
  }

  private cancelTimer(): void {
    this.timer?.cancel()
    this.timer = null
  }

  private fail(error: DiskError): void {
    if (this.state.kind === 'failed') return
    this.abandon(error)
    this.options.onFailure(error)
  }

  private checkNotFailed(): void {
    if (this.state.kind === 'failed') throw this.state.error
  }
}
