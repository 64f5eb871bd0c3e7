import { type Clock, type Descriptors, type Disk, DiskError, type File, type FileTimes } from '../../base/ports.ts'
import type { Timestamp } from '../../base/units.ts'
import type { SendBuffers } from '../../node/system/send-buffers.ts'
import { ChunkedBytes } from './chunked-bytes.ts'

type Directory = Map<string, Directory | ChunkedBytes>

/** The size and free space that the disk reports. Only the machine's memory limits it. */
const reportedBytes = 2 ** 40

/** A file system in memory. It keeps one copy of each byte, and syncs do nothing, because a test cluster has no power losses. */
export class VolatileDisk implements Disk {
  readonly descriptors: Descriptors = { onShortage: () => {}, checkAvailable: () => {}, waitingIfShort: (work) => work() }
  private readonly root: Directory = new Map()
  private readonly locks = new Set<string>()
  private readonly buffers: SendBuffers
  private readonly clock: Pick<Clock, 'wall'>

  /** `buffers` is shared with the network that sends the data read from this disk. */
  constructor(buffers: SendBuffers, clock: Pick<Clock, 'wall'>) {
    this.clock = clock
    this.buffers = buffers
  }

  open(path: string, options: { readonly create: boolean }): File {
    const [directory, name] = this.parent(path, 'open')
    if (options.create && !directory.has(name)) directory.set(name, new ChunkedBytes(this.clock.wall()))
    const content = this.file(path, 'open')
    const write = (position: number, buffers: readonly Buffer[]): void => {
      content.modifiedAt = this.clock.wall()
      let at = position
      for (const buffer of buffers) {
        content.write(at, buffer)
        at += buffer.length
      }
    }
    return {
      path,
      size: () => content.size,
      write,
      writeAsync: (position, buffers) => Promise.resolve(write(position, buffers)),
      read: (position, into) => content.read(position, into),
      readAsync: (position, into) => Promise.resolve(content.read(position, into)),
      truncate: (size) => content.truncate(size),
      sync: () => Promise.resolve(),
      syncNow: () => {},
      close: () => {},
    }
  }

  exists(path: string): boolean {
    return this.find(namesOf(path)) !== undefined
  }

  list(path: string): readonly string[] {
    return [...this.directory(namesOf(path), path, 'list').keys()].sort()
  }

  isDirectory(path: string): boolean {
    return this.find(namesOf(path)) instanceof Map
  }

  sizeOf(path: string): number {
    return this.file(path, 'stat').size
  }

  timesOf(path: string): FileTimes {
    const { createdAt, modifiedAt } = this.file(path, 'stat')
    return { createdAt, modifiedAt }
  }

  setModifiedTime(path: string, time: Timestamp): void {
    const entry = this.find(namesOf(path))
    if (entry instanceof ChunkedBytes) entry.modifiedAt = time
  }

  makeDirectory(path: string): void {
    let directory = this.root
    for (const name of namesOf(path)) {
      const child = directory.get(name) ?? (new Map() as Directory)
      if (child instanceof ChunkedBytes) throw new DiskError('ENOTDIR', path, 'mkdir')
      directory.set(name, child)
      directory = child
    }
  }

  /** Files in memory have no permissions. */
  restrictAccess(): void {}

  rename(from: string, to: string): void {
    const [source, oldName] = this.parent(from, 'rename')
    const [target, newName] = this.parent(to, 'rename')
    const entry = source.get(oldName)
    if (entry === undefined) throw new DiskError('ENOENT', from, 'rename')
    source.delete(oldName)
    target.set(newName, entry)
  }

  remove(path: string): void {
    if (!this.exists(path)) return
    const [directory, name] = this.parent(path, 'remove')
    directory.delete(name)
  }

  removeTree(path: string): void {
    this.remove(path)
  }

  discardTree(path: string): Promise<void> {
    return Promise.resolve(this.remove(path))
  }

  readSmall(path: string): Buffer {
    const file = this.file(path, 'read')
    const content = Buffer.alloc(file.size)
    file.read(0, content)
    return content
  }

  replaceSmall(path: string, content: Buffer | string): Promise<void> {
    return new Promise((resolve) => resolve(this.replaceSmallSync(path, content)))
  }

  replaceSmallSync(path: string, content: Buffer | string): void {
    const [directory, name] = this.parent(path, 'replace')
    const file = new ChunkedBytes(this.clock.wall())
    file.write(0, Buffer.from(content))
    directory.set(name, file)
  }

  syncDirectory(): Promise<void> {
    return Promise.resolve()
  }

  syncDirectoryNow(): void {}

  space(): { readonly free: number; readonly total: number } {
    return { free: reportedBytes, total: reportedBytes }
  }

  lock(path: string): { release(): void } {
    if (this.locks.has(path)) throw new DiskError('EAGAIN', path, 'lock')
    this.locks.add(path)
    return { release: () => void this.locks.delete(path) }
  }

  /** Constant, because every write of a killed broker stays readable. */
  bootId(): string {
    return 'memory'
  }

  bufferToSend(bytes: number): Buffer {
    return this.buffers.take(bytes)
  }

  watchSent(memory: Buffer, onSent: () => void): void {
    this.buffers.watch(memory, onSent)
  }

  private find(names: readonly string[]): Directory | ChunkedBytes | undefined {
    let entry: Directory | ChunkedBytes | undefined = this.root
    for (const name of names) entry = entry instanceof Map ? entry.get(name) : undefined
    return entry
  }

  private file(path: string, action: string): ChunkedBytes {
    const entry = this.find(namesOf(path))
    if (entry instanceof ChunkedBytes) return entry
    throw new DiskError(entry === undefined ? 'ENOENT' : 'EISDIR', path, action)
  }

  private directory(names: readonly string[], path: string, action: string): Directory {
    const entry = this.find(names)
    if (entry instanceof Map) return entry
    throw new DiskError(entry === undefined ? 'ENOENT' : 'ENOTDIR', path, action)
  }

  private parent(path: string, action: string): [Directory, string] {
    const names = namesOf(path)
    const name = names.pop()
    if (name === undefined) throw new DiskError('EINVAL', path, action)
    return [this.directory(names, path, action), name]
  }
}

/** Accepts both separators, because `node:path` joins with a backslash on Windows. */
function namesOf(path: string): string[] {
  return path.split(/[/\\]/).filter((name) => name !== '')
}
