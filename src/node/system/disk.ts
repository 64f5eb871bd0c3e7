import {
  chmodSync,
  closeSync,
  fsyncSync,
  linkSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  statfsSync,
  statSync,
  utimesSync,
  writeSync,
} from 'node:fs'
import { open } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'
import { type Disk, DiskError, type File, type FileTimes, type Log, type OpenOptions } from '../../base/ports.ts'
import type { Millis, Timestamp } from '../../base/units.ts'
import type { DescriptorShortage } from '../../log/descriptors/descriptor-shortage.ts'
import { estimateBootId, readBootId } from './boot-id.ts'
import { unlessBusy } from './busy-files/delayed-names.ts'
import { busyRetryMs, finishDelayedChanges } from './busy-files/recovery.ts'
import { systemDescriptors } from './descriptors.ts'
import { type FileLock, lockFile } from './directory-lock.ts'
import { DirectorySync } from './directory-sync.ts'
import { runBlocking, runAsync } from './disk-errors.ts'
import { fileStamp } from './file-stamp.ts'
import { SystemFile } from './file.ts'
import { removeTreeInPool, unlinkDeferringFree } from './deferred-deletion.ts'
import { makeDirectories, pathExists, removeFile, removeTree, unlessMissing } from './files.ts'
import { syncHandle } from './handle-sync.ts'
import { processWarnings } from './process-warnings.ts'
import { ReplacementOrder } from './replacement-order.ts'
import { SendBuffers } from './send-buffers.ts'
import { slotsOf } from './slots.ts'

/** How long a command waits for a file that is in use on Windows. */
const busyWaitMsMax: Millis = 10_000

/**
 * The operating system's file system. Methods that return no Promise block, because metadata calls take microseconds and writes go to the
 * page cache. A thread pool round trip would cost more than the call.
 */
export class SystemDisk implements Disk {
  readonly descriptors: DescriptorShortage
  private readonly replacements = new ReplacementOrder()
  /** The locks of `lockEarly` by absolute path, and whether a caller of `lock` is using each. */
  private readonly early = new Map<string, { readonly lock: FileLock; inUse: boolean }>()

  private readonly buffers: SendBuffers
  private readonly log: Pick<Log, 'write'>
  private readonly directorySync: DirectorySync
  private knownBootId: string | null = null
  private estimatesBootId = false
  private waitsForBusyFiles = process.platform === 'win32'

  /** `buffers` is shared with the network that sends the data read from this disk. */
  constructor(buffers = new SendBuffers(), log = processWarnings, descriptors = systemDescriptors()) {
    this.descriptors = descriptors
    this.buffers = buffers
    this.log = log
    this.directorySync = new DirectorySync(log)
  }

  bufferToSend(bytes: number): Buffer {
    return this.buffers.take(bytes)
  }

  watchSent(memory: Buffer, onSent: () => void): void {
    this.buffers.watch(memory, onSent)
  }

  open(path: string, options: OpenOptions): File {
    return this.descriptors.retry(() => new SystemFile(path, options))
  }

  exists(path: string): boolean {
    return runBlocking('stat', path, () => pathExists(path))
  }

  list(path: string): readonly string[] {
    return this.opening('list', path, () => readdirSync(path).sort())
  }

  isDirectory(path: string): boolean {
    return runBlocking('stat', path, () => unlessMissing(() => statSync(path))?.isDirectory() ?? false)
  }

  sizeOf(path: string): number {
    return runBlocking('stat', path, () => statSync(path).size)
  }

  timesOf(path: string): FileTimes {
    const { birthtimeMs, mtimeMs } = runBlocking('stat', path, () => statSync(path))
    return { createdAt: Math.round(birthtimeMs > 0 ? birthtimeMs : mtimeMs), modifiedAt: mtimeMs }
  }

  setModifiedTime(path: string, time: Timestamp): void {
    try {
      utimesSync(path, new Date(), time / 1_000)
    } catch {
      // Only the file's owner may set its times. A failing disk shows in the next read or write.
    }
  }

  makeDirectory(path: string): void {
    runBlocking('mkdir', path, () => makeDirectories(path))
  }

  restrictAccess(path: string): void {
    try {
      const { mode } = statSync(path)
      if ((mode & 0o007) !== 0) chmodSync(path, mode & 0o7770)
    } catch {
      // The path may belong to another user, or to a file system without modes. A failing disk shows in the next read or write.
    }
  }

  rename(from: string, to: string): void {
    this.changeName('rename', from, () => renameOver(from, to))
  }

  link(from: string, to: string): void {
    runBlocking('link', from, () => linkSync(from, to))
  }

  remove(path: string): void {
    this.changeName('remove', path, () => unlinkDeferringFree(path, () => removeFile(path)))
  }

  removeTree(path: string): void {
    this.openingOrWaiting('remove', path, () => this.changeName('remove', path, () => removeTree(path)))
  }

  discardTree(path: string): Promise<void> {
    return this.descriptors.retryAsync(() => runAsync('remove', path, () => removeTreeInPool(path)))
  }

  readSmall(path: string): Buffer {
    return this.opening('read', path, () => readFileSync(path))
  }

  /** Replacements of the same file run sequentially. */
  replaceSmall(path: string, content: Buffer | string): Promise<void> {
    return this.replacements.enqueue(path, (isOutdated) => this.replace(path, content, isOutdated))
  }

  private async replace(path: string, content: Buffer | string, isOutdated: () => boolean): Promise<void> {
    const temporary = `${path}.tmp`
    await this.openingAsync('replace', path, async () => {
      const handle = await open(temporary, 'w')
      try {
        await handle.writeFile(content)
        await slotsOf(path).sync(() => syncHandle(handle))
      } finally {
        await handle.close()
      }
      if (isOutdated()) return this.remove(temporary)
      this.changeName('replace', path, () => renameOver(temporary, path))
    })
    await this.syncDirectory(dirname(path))
  }

  replaceSmallSync(path: string, content: Buffer | string): void {
    this.replacements.overtake(path)
    // An asynchronous replacement in progress may be using the usual temporary name.
    const temporary = `${path}.now.tmp`
    this.openingOrWaiting('replace', path, () => {
      const fd = openSync(temporary, 'w')
      try {
        writeAll(fd, typeof content === 'string' ? Buffer.from(content) : content)
        fsyncSync(fd)
      } finally {
        closeSync(fd)
      }
      this.changeName('replace', path, () => renameOver(temporary, path))
    })
    this.syncDirectoryNow(dirname(path))
  }

  syncDirectoryNow(path: string): void {
    this.openingOrWaiting('sync', path, () => this.directorySync.syncNow(path))
  }

  syncDirectory(path: string): Promise<void> {
    return this.openingAsync('sync', path, () => this.directorySync.sync(path))
  }

  space(path: string): { readonly free: number; readonly total: number } {
    // Blocks are counted in `frsize`. `bsize` is the preferred transfer size, which is 256 times larger on a Docker Desktop bind mount.
    const { frsize, blocks, bavail } = runBlocking('statfs', path, () => statfsSync(path))
    return { free: bavail * frsize, total: blocks * frsize }
  }

  /**
   * Takes a lock for the whole node, until `releaseEarlyLocks`. One caller of `lock` at a time may share it. That caller's release leaves the
   * file locked, because the controller thread still writes to the directory after the broker has closed it.
   */
  lockEarly(path: string): void {
    this.early.set(resolve(path), { lock: this.takeLock(path), inUse: false })
  }

  releaseEarlyLocks(): void {
    for (const { lock } of this.early.values()) lock.release()
    this.early.clear()
  }

  /** For development and test clusters only: a wrong estimate lets a replica that has lost records count as complete. */
  allowEstimatedBootId(): this {
    this.estimatesBootId = true
    return this
  }

  /** For a running node, which must not block. It delays the refused changes with `BusyFileDisk`. */
  failOnBusyFiles(): this {
    this.waitsForBusyFiles = false
    return this
  }

  bootId(): string | null {
    try {
      this.knownBootId ??= this.openingOrWaiting('read', 'the boot id', readBootId)
    } catch {
      // Without a boot id, every restart after an unclean shutdown counts as a possible loss of data.
    }
    return this.knownBootId ?? (this.estimatesBootId ? estimateBootId() : null)
  }

  stampOf(path: string): string {
    return this.openingOrWaiting('stat', path, () => fileStamp(path))
  }

  lock(path: string): FileLock {
    const early = this.early.get(resolve(path))
    if (early === undefined) return this.takeLock(path)
    if (early.inUse) throw new DiskError('EAGAIN', path, 'lock')
    early.inUse = true
    return { release: () => void (early.inUse = false) }
  }

  private takeLock(path: string): FileLock {
    const lock = this.openingOrWaiting('lock', path, () => lockFile(path, this.log))
    if (!this.waitsForBusyFiles) return lock
    // A command must find the files under the names that the stopped node gave them.
    const disk = new SystemDisk(this.buffers, this.log, this.descriptors).failOnBusyFiles()
    try {
      waitWhileBusy('rename or delete a file in', dirname(path), () => finishDelayedChanges(disk, dirname(path)) === null)
      return lock
    } catch (error) {
      lock.release()
      throw error
    }
  }

  /** Windows refuses to rename or delete some open files, and virus scanners open every new file for a moment. */
  private changeName(action: string, path: string, change: () => void): void {
    if (this.waitsForBusyFiles) waitWhileBusy(action, path, () => unlessBusy(() => runBlocking(action, path, change)))
    else runBlocking(action, path, change)
  }

  /** For calls that need a descriptor. `run` must be safe to repeat. */
  private opening<T>(action: string, path: string, run: () => T): T {
    return this.descriptors.retry(() => runBlocking(action, path, run))
  }

  private openingOrWaiting<T>(action: string, path: string, run: () => T): T {
    return this.descriptors.waitingIfShort(() => this.opening(action, path, run))
  }

  private openingAsync(action: string, path: string, run: () => Promise<void>): Promise<void> {
    return slotsOf(path).opens.run(() => this.descriptors.retryAsync(() => runAsync(action, path, run)))
  }
}

function writeAll(fd: number, content: Buffer): void {
  for (let at = 0; at < content.length;) at += writeSync(fd, content, at)
}

function renameOver(from: string, to: string): void {
  unlinkDeferringFree(to, () => renameSync(from, to))
}

/** Blocks the thread until `attempt` returns true. Throws EBUSY after `busyWaitMsMax`. */
function waitWhileBusy(action: string, path: string, attempt: () => boolean): void {
  for (let waitedMs = 0; !attempt(); waitedMs += busyRetryMs) {
    if (waitedMs >= busyWaitMsMax) throw new DiskError('EBUSY', path, action)
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, busyRetryMs)
  }
}
