import { fdatasync, fdatasyncSync, fstatSync, ftruncateSync, openSync, read, readSync, writev, writevSync } from 'node:fs'
import { constants } from 'node:fs'
import { DiskError, type File, type OpenOptions } from '../../base/ports.ts'
import { diskActivity } from './disk-activity.ts'
import { diskError, runBlocking } from './disk-errors.ts'
import { closeDeferringFree } from './deferred-deletion.ts'
import { type DirectorySlots, slotsOf } from './slots.ts'

/** These files hold records, and their directory may be one that the node cannot close to other accounts. */
const creationMode = 0o660
/** A new file dirties about four blocks: its inode, a bitmap, its directory and its data. */
const creationBytes = 16 * 1024

/** Called before this thread truncates any file. */
export const truncationWatchers = new Set<(file: SystemFile, size: number) => void>()

/** A file descriptor. Closing waits for pending calls, so that they never see the number reused for another file. */
export class SystemFile implements File {
  readonly path: string
  /** Called when the descriptor is closed. */
  onClosed: (() => void) | null = null
  private readonly fd: number
  private readonly slots: DirectorySlots
  /** The file's modification time is below this, unless another program has written to it. */
  private unchangedSince = Date.now() + 1
  private pendingCalls = 0
  private closed = false
  private syncFailure: Error | null = null

  constructor(path: string, options: OpenOptions) {
    this.path = path
    this.slots = slotsOf(path)
    const access = 'readOnly' in options ? constants.O_RDONLY : constants.O_RDWR
    this.fd = runBlocking('open', path, () => openSync(path, access | (options.create ? constants.O_CREAT : 0), creationMode))
    if (options.create) diskActivity.bytesWritten += creationBytes
  }

  /** Valid until the next `await`, or during a `hold`. Null once it is closed. */
  get descriptor(): number | null {
    return this.closed && this.pendingCalls === 0 ? null : this.fd
  }

  /** Delays the closing of an open descriptor until the returned function is called. */
  retain(): () => void {
    this.pendingCalls += 1
    return () => {
      try {
        this.endCall()
      } catch (error) {
        // The owner has already closed the file, and the holder has only read it.
        if (!(error instanceof DiskError)) throw error
      }
    }
  }

  /** The same for all descriptors of one file. */
  identity(): string {
    const { dev, ino } = runBlocking('stat', this.path, () => fstatSync(this.open(), { bigint: true }))
    return `${ino}@${dev}`
  }

  /** Whether another program has written to the file since the last `write` and the last call. */
  takeForeignWrite(): boolean {
    const { mtimeMs } = runBlocking('stat', this.path, () => fstatSync(this.open()))
    if (mtimeMs <= this.unchangedSince) return false
    this.unchangedSince = mtimeMs
    return true
  }

  size(): number {
    return runBlocking('stat', this.path, () => fstatSync(this.open()).size)
  }

  write(position: number, buffers: readonly Buffer[]): void {
    runBlocking('write', this.path, () => {
      let rest = buffers
      for (let at = position; rest.length > 0;) {
        const written = writevSync(this.open(), rest, at)
        diskActivity.bytesWritten += written
        at += written
        rest = this.remainder(rest, written)
      }
    })
    this.unchangedSince = Date.now() + 1
  }

  async writeAsync(position: number, buffers: readonly Buffer[]): Promise<void> {
    let rest = buffers
    for (let at = position; rest.length > 0;) {
      const written = await this.transfer('write', (done) => writev(this.fd, rest, at, done))
      at += written
      rest = this.remainder(rest, written)
    }
  }

  read(position: number, into: Buffer): number {
    return runBlocking('read', this.path, () => {
      let have = 0
      while (have < into.length) {
        const got = readSync(this.open(), into, have, into.length - have, position + have)
        if (got === 0) break
        have += got
      }
      return have
    })
  }

  async readAsync(position: number, into: Buffer): Promise<number> {
    let have = 0
    while (have < into.length) {
      const from = have
      const got = await this.transfer('read', (done) => read(this.fd, into, from, into.length - from, position + from, done))
      if (got === 0) break
      have += got
    }
    return have
  }

  truncate(size: number): void {
    // After a truncation to zero, even of a new file, ext4 flushes the file during close (auto_da_alloc).
    if (size === 0 && this.size() === 0) return
    for (const watcher of truncationWatchers) watcher(this, size)
    runBlocking('truncate', this.path, () => ftruncateSync(this.open(), size))
  }

  async sync(isUrgent = false): Promise<void> {
    if (this.syncFailure !== null) throw this.syncFailure
    try {
      const start = () => this.call<undefined>('fdatasync', (done) => fdatasync(this.fd, (error) => done(error, undefined)))
      await this.keepingOpen(() => this.slots.sync(start, isUrgent))
      diskActivity.syncsAndCloses += 1
    } catch (error) {
      throw this.recordSyncFailure(error)
    }
  }

  syncNow(): void {
    if (this.syncFailure !== null) throw this.syncFailure
    try {
      runBlocking('fdatasync', this.path, () => fdatasyncSync(this.open()))
    } catch (error) {
      throw this.recordSyncFailure(error)
    }
  }

  close(): void {
    if (this.closed) return
    this.closed = true
    if (this.pendingCalls === 0) this.closeNow()
  }

  /** After a failed fsync the kernel may mark unwritten pages as clean, so a second fsync would falsely succeed. */
  private recordSyncFailure(error: unknown): Error {
    this.syncFailure ??= diskError(error, 'fdatasync', this.path)
    return this.syncFailure
  }

  private open(): number {
    if (this.closed) throw new DiskError('EBADF', this.path, 'use after close of')
    return this.fd
  }

  private endCall(): void {
    this.pendingCalls -= 1
    if (this.closed && this.pendingCalls === 0) this.closeNow()
  }

  private closeNow(): void {
    this.onClosed?.()
    runBlocking('close', this.path, () => closeDeferringFree(this.fd, this.path))
    diskActivity.syncsAndCloses += 1
  }

  /** Returns the unwritten remainder. A full disk causes a short write, and the next write reports the error. */
  private remainder(buffers: readonly Buffer[], written: number): readonly Buffer[] {
    let left = written
    let at = 0
    for (let buffer = buffers[at]; buffer !== undefined && left >= buffer.length; buffer = buffers[at]) {
      left -= buffer.length
      at += 1
    }
    const partly = buffers[at]
    if (partly === undefined) return []
    if (written === 0) throw new DiskError('ENOSPC', this.path, 'write')
    return [partly.subarray(left), ...buffers.slice(at + 1)]
  }

  private transfer(action: string, start: (done: (error: Error | null, bytes: number) => void) => void): Promise<number> {
    return this.keepingOpen(() => this.slots.transfers.run(() => this.call(action, start)))
  }

  /** The descriptor stays open while `work` waits for a slot, and while it runs. */
  private async keepingOpen<T>(work: () => Promise<T>): Promise<T> {
    this.open()
    this.pendingCalls += 1
    try {
      return await work()
    } finally {
      this.endCall()
    }
  }

  private call<T>(action: string, start: (done: (error: Error | null, value: T) => void) => void): Promise<T> {
    return new Promise((resolve, reject) => {
      start((error, value) => {
        if (error === null) resolve(value)
        else reject(diskError(error, action, this.path))
      })
    })
  }
}
