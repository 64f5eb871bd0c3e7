import type { Disk, File } from '../base/ports.ts'
import { LinkedList, type ListNode } from '../base/linked-list.ts'
import { Slots } from '../base/concurrency/slots.ts'

interface OpenFile {
  readonly path: string
  readonly file: File
  pins: number
  /** The file was used since the last call of `closeIdle`. */
  isUsed: boolean
}

/** The most files that a caller uses at once without pinning them. */
const heldMax = 4

/** Files closed at a time when the process is out of descriptors; the surplus leaves room to accept a connection. */
const releasedFiles = 8
const slotsMin = 4

/**
 * The process's LRU cache of open log files. It holds at most `openFilesMax` files, and fewer when descriptors are short. A file that is
 * used across an `await` is pinned and cannot be evicted. Thousands of reads and flushes can start at once, so they wait for a slot.
 */
export class OpenFiles {
  readonly readSlots: Slots
  private readonly flushSlots = new Map<string, Slots>()
  private readonly flushesPerDirectory: number
  private readonly disk: Disk
  private readonly openFilesMax: () => number
  private readonly open = new Map<string, ListNode<OpenFile>>()
  /** Least recently used first. */
  private readonly byUse = new LinkedList<OpenFile>()

  constructor(disk: Disk, openFilesMax: number | (() => number), logDirCount = 1) {
    this.disk = disk
    this.openFilesMax = typeof openFilesMax === 'number' ? () => openFilesMax : openFilesMax
    const slots = Math.max(slotsMin, Math.floor(this.openFilesMax() / 4))
    this.readSlots = new Slots(slots)
    this.flushesPerDirectory = Math.max(1, Math.floor(slots / logDirCount))
    disk.descriptors.onShortage(() => this.release())
  }

  get size(): number {
    return this.open.size
  }

  /** Each log directory has its own, so that the flushes of a hung disk cannot take them all. */
  flushSlotsOf(logDir: string): Slots {
    const slots = this.flushSlots.get(logDir) ?? new Slots(this.flushesPerDirectory)
    this.flushSlots.set(logDir, slots)
    return slots
  }

  /** See Disk.bufferToSend. */
  bufferToSend(bytes: number): Buffer {
    return this.disk.bufferToSend(bytes)
  }

  /** Returns the open file, which is valid only until the next `await`. Throws DiskError. */
  use(path: string, create = false): File {
    return this.touch(path, create).file
  }

  /** Keeps the file open while `work` runs, even if the path is renamed or removed. */
  async pinned<T>(path: string, work: (file: File) => Promise<T>): Promise<T> {
    const entry = this.touch(path, false)
    entry.pins += 1
    try {
      return await work(entry.file)
    } finally {
      entry.pins -= 1
      if (entry.pins === 0 && this.open.get(path)?.value !== entry) entry.file.close()
    }
  }

  /** Closes the file if it is open. Call this before the file is renamed, removed or replaced. */
  forget(path: string): void {
    const node = this.open.get(path)
    if (node === undefined) return
    this.open.delete(path)
    this.byUse.remove(node)
    if (node.value.pins === 0) node.value.file.close()
  }

  closeAll(): void {
    for (const path of [...this.open.keys()]) this.forget(path)
  }

  /**
   * Closes the files that were not used since the previous call, so that the number of open files follows the load and not the number of
   * segments. The `kept` paths stay open.
   */
  closeIdle(kept: ReadonlySet<string>): void {
    for (const [path, { value: entry }] of this.open) {
      if (!entry.isUsed && entry.pins === 0 && !kept.has(path)) this.forget(path)
      entry.isUsed = false
    }
  }

  private touch(path: string, create: boolean): OpenFile {
    const known = this.open.get(path)
    if (known !== undefined) {
      this.byUse.moveToEnd(known)
      known.value.isUsed = true
      return known.value
    }
    const max = this.openFilesMax()
    while (this.open.size >= max && this.closeOne());
    const entry = { path, file: this.disk.open(path, { create }), pins: 0, isUsed: true }
    this.open.set(path, this.byUse.add(entry))
    return entry
  }

  /** Closes the least recently used files, except those that a caller may still be using. Returns false if there are none. */
  private release(): boolean {
    const unused: string[] = []
    let left = this.open.size - heldMax
    for (const { path, pins } of this.byUse.values()) {
      if (left <= 0 || unused.length === releasedFiles) break
      left -= 1
      if (pins === 0) unused.push(path)
    }
    for (const path of unused) this.forget(path)
    return unused.length > 0
  }

  /** Returns false if all files are pinned. */
  private closeOne(): boolean {
    for (const { path, pins } of this.byUse.values()) {
      if (pins > 0) continue
      this.forget(path)
      return true
    }
    return false
  }
}
