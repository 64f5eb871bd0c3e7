import { type Disk, type File, type FileTimes, isOutOfSpace, type OpenOptions } from '../../base/ports.ts'
import type { Timestamp } from '../../base/units.ts'
import type { Ballast } from './ballast.ts'

/** The writes that may release the ballast: `all`, or only the atomic replacement of `small files`. */
export type BallastedWrites = 'all' | 'small files'

/**
 * A disk that releases the ballast and retries once when a write runs out of space. Writes are positional, so repeating them is safe. A
 * failed fsync is never retried.
 */
export class BallastedDisk implements Disk {
  private readonly disk: Disk
  private readonly ballast: Ballast
  private readonly writes: BallastedWrites

  constructor(disk: Disk, ballast: Ballast, writes: BallastedWrites) {
    this.disk = disk
    this.ballast = ballast
    this.writes = writes
  }

  open(path: string, options: OpenOptions): File {
    if (this.writes !== 'all') return this.disk.open(path, options)
    const { ballast } = this
    return new BallastedFile(
      withBallastRetry(ballast, () => this.disk.open(path, options)),
      ballast,
    )
  }

  exists(path: string): boolean {
    return this.disk.exists(path)
  }

  list(path: string): readonly string[] {
    return this.disk.list(path)
  }

  isDirectory(path: string): boolean {
    return this.disk.isDirectory(path)
  }

  sizeOf(path: string): number {
    return this.disk.sizeOf(path)
  }

  timesOf(path: string): FileTimes {
    return this.disk.timesOf(path)
  }

  setModifiedTime(path: string, time: Timestamp): void {
    this.disk.setModifiedTime(path, time)
  }

  makeDirectory(path: string): void {
    this.change(() => this.disk.makeDirectory(path))
  }

  restrictAccess(path: string): void {
    this.disk.restrictAccess(path)
  }

  rename(from: string, to: string): void {
    this.change(() => this.disk.rename(from, to))
  }

  link(from: string, to: string): void {
    this.change(() => this.disk.link?.(from, to))
  }

  remove(path: string): void {
    this.disk.remove(path)
  }

  removeTree(path: string): void {
    this.disk.removeTree(path)
  }

  discardTree(path: string): Promise<void> {
    return this.disk.discardTree(path)
  }

  readSmall(path: string): Buffer {
    return this.disk.readSmall(path)
  }

  async replaceSmall(path: string, content: Buffer | string): Promise<void> {
    try {
      await this.disk.replaceSmall(path, content)
    } catch (error) {
      if (!releaseForRetry(this.ballast, error)) throw error
      await this.disk.replaceSmall(path, content)
    }
  }

  replaceSmallSync(path: string, content: Buffer | string): void {
    withBallastRetry(this.ballast, () => this.disk.replaceSmallSync(path, content))
  }

  syncDirectory(path: string): Promise<void> {
    return this.disk.syncDirectory(path)
  }

  syncDirectoryNow(path: string): void {
    this.disk.syncDirectoryNow(path)
  }

  space(path: string): { readonly free: number; readonly total: number } {
    return this.disk.space(path)
  }

  lock(path: string): { release(): void } {
    return this.writes === 'all' ? withBallastRetry(this.ballast, () => this.disk.lock(path)) : this.disk.lock(path)
  }

  get descriptors(): Disk['descriptors'] {
    return this.disk.descriptors
  }

  bootId(): string | null {
    return this.disk.bootId()
  }

  stampOf(path: string): string {
    return this.disk.stampOf?.(path) ?? ''
  }

  bufferToSend(bytes: number): Buffer {
    return this.disk.bufferToSend(bytes)
  }

  watchSent(memory: Buffer, onSent: () => void): void {
    this.disk.watchSent(memory, onSent)
  }

  private change(change: () => void): void {
    if (this.writes === 'all') withBallastRetry(this.ballast, change)
    else change()
  }
}

class BallastedFile implements File {
  readonly path: string
  private readonly file: File
  private readonly ballast: Ballast

  constructor(file: File, ballast: Ballast) {
    this.path = file.path
    this.file = file
    this.ballast = ballast
  }

  size(): number {
    return this.file.size()
  }

  write(position: number, buffers: readonly Buffer[]): void {
    withBallastRetry(this.ballast, () => this.file.write(position, buffers))
  }

  async writeAsync(position: number, buffers: readonly Buffer[]): Promise<void> {
    try {
      await this.file.writeAsync(position, buffers)
    } catch (error) {
      if (!releaseForRetry(this.ballast, error)) throw error
      await this.file.writeAsync(position, buffers)
    }
  }

  read(position: number, into: Buffer): number {
    return this.file.read(position, into)
  }

  readAsync(position: number, into: Buffer): Promise<number> {
    return this.file.readAsync(position, into)
  }

  truncate(size: number): void {
    withBallastRetry(this.ballast, () => this.file.truncate(size))
  }

  sync(isUrgent?: boolean): Promise<void> {
    return this.file.sync(isUrgent)
  }

  syncNow(): void {
    this.file.syncNow()
  }

  close(): void {
    this.file.close()
  }
}

/** Runs `change`. If it runs out of space and the ballast can be released, runs it once more. */
export function withBallastRetry<T>(ballast: Ballast, change: () => T): T {
  try {
    return change()
  } catch (error) {
    if (!releaseForRetry(ballast, error)) throw error
    return change()
  }
}

function releaseForRetry(ballast: Ballast, error: unknown): boolean {
  return isOutOfSpace(error) && ballast.release(error)
}
