import { type Descriptors, type Disk, DiskError, type File, type FileTimes, type OpenOptions } from '../../base/ports.ts'
import type { Timestamp } from '../../base/units.ts'
import type { SimulatedProcess } from '../../base/simulated-process.ts'

/**
 * A disk as one simulated process sees it. Asynchronous calls complete through the process, so a paused process waits and a dead one never
 * continues. A dead process cannot start a call, and `release` frees its files and locks as the kernel would.
 */
export class ProcessDisk implements Disk {
  readonly descriptors: Descriptors
  private readonly inner: Disk
  private readonly process: SimulatedProcess
  private readonly files = new Set<File>()
  private readonly locks = new Set<{ release(): void }>()
  private readonly pending = new Set<Promise<void>>()

  constructor(inner: Disk, process: SimulatedProcess) {
    this.descriptors = inner.descriptors
    this.inner = inner
    this.process = process
  }

  /** Call it after the process has died. When it resolves, no write is in progress. */
  async release(): Promise<void> {
    await Promise.all(this.pending)
    for (const file of this.files) file.close()
    for (const lock of this.locks) lock.release()
    this.files.clear()
    this.locks.clear()
  }

  open(path: string, options: OpenOptions): File {
    const file = this.ifAlive(this.inner, path).open(path, options)
    this.files.add(file)
    return {
      path,
      size: () => this.ifAlive(file, path).size(),
      write: (position, buffers) => this.ifAlive(file, path).write(position, buffers),
      writeAsync: (position, buffers) => this.call(() => file.writeAsync(position, buffers)),
      read: (position, into) => this.ifAlive(file, path).read(position, into),
      readAsync: (position, into) => this.call(() => file.readAsync(position, into)),
      truncate: (size) => this.ifAlive(file, path).truncate(size),
      sync: () => this.call(() => file.sync()),
      syncNow: () => this.ifAlive(file, path).syncNow(),
      close: () => {
        if (this.files.delete(file)) file.close()
      },
    }
  }

  lock(path: string): { release(): void } {
    const lock = this.ifAlive(this.inner, path).lock(path)
    this.locks.add(lock)
    return {
      release: () => {
        if (this.locks.delete(lock)) lock.release()
      },
    }
  }

  exists(path: string): boolean {
    return this.inner.exists(path)
  }

  list(path: string): readonly string[] {
    return this.inner.list(path)
  }

  isDirectory(path: string): boolean {
    return this.inner.isDirectory(path)
  }

  sizeOf(path: string): number {
    return this.inner.sizeOf(path)
  }

  timesOf(path: string): FileTimes {
    return this.inner.timesOf(path)
  }

  setModifiedTime(path: string, time: Timestamp): void {
    this.ifAlive(this.inner, path).setModifiedTime(path, time)
  }

  makeDirectory(path: string): void {
    this.ifAlive(this.inner, path).makeDirectory(path)
  }

  restrictAccess(path: string): void {
    this.ifAlive(this.inner, path).restrictAccess(path)
  }

  rename(from: string, to: string): void {
    this.ifAlive(this.inner, from).rename(from, to)
  }

  link(from: string, to: string): void {
    this.ifAlive(this.inner, from).link?.(from, to)
  }

  remove(path: string): void {
    this.ifAlive(this.inner, path).remove(path)
  }

  removeTree(path: string): void {
    this.ifAlive(this.inner, path).removeTree(path)
  }

  discardTree(path: string): Promise<void> {
    return this.call(() => this.inner.discardTree(path))
  }

  readSmall(path: string): Buffer {
    return this.inner.readSmall(path)
  }

  replaceSmall(path: string, content: Buffer | string): Promise<void> {
    return this.call(() => this.inner.replaceSmall(path, content))
  }

  replaceSmallSync(path: string, content: Buffer | string): void {
    this.ifAlive(this.inner, path).replaceSmallSync(path, content)
  }

  syncDirectory(path: string): Promise<void> {
    return this.call(() => this.inner.syncDirectory(path))
  }

  syncDirectoryNow(path: string): void {
    this.inner.syncDirectoryNow(path)
  }

  space(path: string): { readonly free: number; readonly total: number } {
    return this.inner.space(path)
  }

  bootId(): string | null {
    return this.inner.bootId()
  }

  bufferToSend(bytes: number): Buffer {
    return this.inner.bufferToSend(bytes)
  }

  watchSent(memory: Buffer, onSent: () => void): void {
    this.inner.watchSent(memory, onSent)
  }

  private ifAlive<T>(target: T, path: string): T {
    if (this.process.isDead) throw new DiskError('EBADF', path, 'use by a killed node of')
    return target
  }

  private call<T>(start: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.process.isDead) return
      const complete = (run: () => void): void => {
        this.pending.delete(call)
        this.process.dispatch(run)
      }
      const call: Promise<void> = start().then(
        (value) => complete(() => resolve(value)),
        (error: Error) => complete(() => reject(error)),
      )
      this.pending.add(call)
    })
  }
}
