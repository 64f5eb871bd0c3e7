import { basename, dirname, resolve, sep } from 'node:path'
import { type Disk, DiskError, type File, type FileTimes, type Ports, type OpenOptions } from '../../../base/ports.ts'
import type { Millis, Timestamp } from '../../../base/units.ts'
import { withFile } from '../../../base/with-file.ts'
import { Slots } from '../../../base/concurrency/slots.ts'
import { ReplacementOrder } from '../replacement-order.ts'
import { type Change, DelayedNames, isBusy, isGone, journalPrefix, type JournalWriter, unlessBusy } from './delayed-names.ts'
import { busyRetryMs } from './recovery.ts'

/** A change that has waited this long is logged, and retried less often. */
const longDelayMs: Millis = 10_000
const slowRetryMs: Millis = 1000
/** Each asynchronous replacement holds a descriptor. */
const replacementsMax = 16

const keyOf = (path: string): string => resolve(path).toLowerCase() + sep

/**
 * A disk on which a file that is in use can be renamed, replaced and deleted, as on POSIX systems. When Windows refuses such a change, it is
 * recorded in the directory's journal and retried in the background. Callers see it at once, because their paths are translated to the
 * stored names. It survives a crash too, because `finishDelayedChanges` runs before the next start.
 */
export class BusyFileDisk<Inner extends Disk = Disk> implements Disk {
  readonly descriptors: Inner['descriptors']
  private readonly inner: Inner
  private readonly ports: Pick<Ports, 'clock' | 'log'>
  private readonly writer: JournalWriter
  /** By the key of the directory's stored path. Usually empty. */
  private readonly delayed = new Map<string, DelayedNames>()
  /** The busy trees of `discardTree`. They need no journal, because their names are not reused and a start deletes them again. */
  private readonly discarded = new Set<string>()
  private readonly erasing = new Set<string>()
  private readonly replacements = new ReplacementOrder()
  private readonly replacementSlots = new Slots(replacementsMax)
  /** A deleted journal keeps its name while a scanner reads it, so numbers are not reused. */
  private lastNumber = 0
  private isRetryScheduled = false
  private waitedMs: Millis = 0
  private isClosed = false

  constructor(inner: Inner, ports: Pick<Ports, 'clock' | 'log'>, writer: JournalWriter) {
    this.descriptors = inner.descriptors
    this.inner = inner
    this.ports = ports
    this.writer = writer
  }

  /** Retries for the last time. Call it when the node has closed its files. */
  close(): void {
    this.isClosed = true
    this.retry()
  }

  open(path: string, options: OpenOptions): File {
    if (!options.create || this.exists(path)) return this.inner.open(this.stored(path), options)
    return this.create(
      path,
      (stored) => this.inner.open(stored, options),
      (file) => file.close(),
    )
  }

  makeDirectory(path: string): void {
    if (dirname(path) !== path && !this.exists(dirname(path))) this.makeDirectory(dirname(path))
    if (!this.exists(path)) this.create(path, (stored) => this.inner.makeDirectory(stored))
    else if (!this.isDirectory(path)) throw new DiskError('EEXIST', path, 'mkdir')
  }

  link(from: string, to: string): void {
    if (this.exists(to)) throw new DiskError('EEXIST', to, 'link')
    if (this.inner.link !== undefined) this.create(to, (stored) => this.inner.link?.(this.stored(from), stored))
  }

  rename(from: string, to: string): void {
    const source = this.stored(from)
    const target = this.find(to)
    // The node renames only within a directory.
    if (keyOf(dirname(from)) !== keyOf(dirname(to))) throw new DiskError('EXDEV', from, 'rename')
    if (source === target) return
    this.delayed.get(keyOf(dirname(source)))?.save()
    const isDirect = target !== null && this.isDirect(from, source) && this.isDirect(to, target)
    if (isDirect && unlessBusy(() => this.inner.rename(source, target))) return
    if (!this.inner.exists(source)) throw new DiskError('ENOENT', from, 'rename')
    const isReplacing = target !== null && this.inner.exists(target)
    if (isReplacing && (this.inner.isDirectory(target) || this.inner.isDirectory(source))) throw new DiskError('EEXIST', to, 'rename to')
    const replaced: Change[] = isReplacing ? [[basename(target), null]] : []
    this.namesIn(dirname(source)).add([...replaced, [basename(source), basename(to)]])
  }

  remove(path: string): void {
    if (this.isDirectory(path)) throw new DiskError('EISDIR', path, 'remove')
    this.removeWith(path, (stored) => this.inner.remove(stored))
  }

  removeTree(path: string): void {
    this.removeWith(path, (stored) => this.inner.removeTree(stored))
  }

  async discardTree(path: string): Promise<void> {
    const stored = this.find(path)
    if (stored === null || !this.isDirect(path, stored)) return this.removeTree(path)
    try {
      await this.inner.discardTree(stored)
    } catch (error) {
      if (!isBusy(error)) throw error
      this.discarded.add(stored)
      this.scheduleRetry()
    }
  }

  replaceSmall(path: string, content: Buffer | string): Promise<void> {
    const temporary = `${path}.tmp`
    return this.replacements.enqueue(path, (isOutdated) =>
      this.replacementSlots.run(async () => {
        this.remove(temporary)
        const file = this.descriptors.waitingIfShort(() => this.open(temporary, { create: true }))
        try {
          await file.writeAsync(0, [Buffer.from(content)])
          await file.sync()
        } finally {
          file.close()
        }
        if (isOutdated()) this.remove(temporary)
        else this.rename(temporary, path)
        await this.syncDirectory(dirname(path))
      }),
    )
  }

  replaceSmallSync(path: string, content: Buffer | string): void {
    const temporary = `${path}.now.tmp`
    this.remove(temporary)
    this.descriptors.waitingIfShort(() =>
      withFile(this, temporary, { create: true }, (file) => {
        file.write(0, [Buffer.from(content)])
        file.syncNow()
      }),
    )
    this.rename(temporary, path)
    this.replacements.overtake(path)
    this.syncDirectoryNow(dirname(path))
  }

  exists(path: string): boolean {
    const stored = this.find(path)
    return stored !== null && this.inner.exists(stored)
  }

  isDirectory(path: string): boolean {
    return this.exists(path) && this.inner.isDirectory(this.stored(path))
  }

  list(path: string): readonly string[] {
    const stored = this.stored(path)
    const names = this.delayed.get(keyOf(stored))
    const wanted = this.inner.list(stored).flatMap((it) => (names === undefined ? it : (names.wantedName(it) ?? [])))
    return wanted.filter((it) => !it.startsWith(journalPrefix)).sort()
  }

  sizeOf(path: string): number {
    return this.inner.sizeOf(this.stored(path))
  }

  timesOf(path: string): FileTimes {
    return this.inner.timesOf(this.stored(path))
  }

  setModifiedTime(path: string, time: Timestamp): void {
    this.inner.setModifiedTime(this.find(path) ?? path, time)
  }

  readSmall(path: string): Buffer {
    return this.inner.readSmall(this.stored(path))
  }

  restrictAccess(path: string): void {
    this.inner.restrictAccess(this.find(path) ?? path)
  }

  async syncDirectory(path: string): Promise<void> {
    await this.inner.syncDirectory(this.stored(path))
  }

  syncDirectoryNow(path: string): void {
    this.inner.syncDirectoryNow(this.stored(path))
  }

  space(path: string): { readonly free: number; readonly total: number } {
    return this.inner.space(this.stored(path))
  }

  stampOf(path: string): string {
    const stored = this.find(path)
    return stored === null ? '' : (this.inner.stampOf?.(stored) ?? '')
  }

  lock(path: string): { release(): void } {
    return this.inner.lock(path)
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

  /** Translates a caller's path. Null if it is taken on disk by something that the caller has renamed or deleted. */
  private find(path: string): string | null {
    const parent = dirname(path)
    if (this.delayed.size === 0 || parent === path) return path
    const directory = this.find(parent)
    if (directory === null) return null
    const names = this.delayed.get(keyOf(directory))
    const name = names === undefined ? basename(path) : names.storedName(basename(path))
    if (name === null) return null
    return directory === parent && name === basename(path) ? path : `${directory}/${name}`
  }

  private stored(path: string): string {
    const stored = this.find(path)
    if (stored === null) throw new DiskError('ENOENT', path, 'find')
    return stored
  }

  /** Whether the path can be changed without regard to any journal. */
  private isDirect(path: string, stored: string): boolean {
    return basename(path) === basename(stored) && !this.containsJournal(stored)
  }

  private containsJournal(stored: string): boolean {
    const key = keyOf(stored)
    return [...this.delayed.keys()].some((it) => it.startsWith(key))
  }

  private create<T>(path: string, createAt: (stored: string) => T, release?: (created: T) => void): T {
    const directory = this.stored(dirname(path))
    this.delayed.get(keyOf(directory))?.save()
    const stored = this.find(path)
    try {
      if (stored !== null) return createAt(stored)
    } catch (error) {
      // Outside NTFS, a deleted file keeps its name until its last reader closes it.
      if (!isBusy(error)) throw error
    }
    const names = this.namesIn(directory)
    const spare = names.spareName()
    const created = createAt(`${directory}/${spare}`)
    try {
      names.add([[spare, basename(path)]])
      return created
    } catch (error) {
      release?.(created)
      throw error
    }
  }

  private removeWith(path: string, removeAt: (stored: string) => void): void {
    const stored = this.find(path)
    if (stored === null) return
    // A deleted file can stay visible until its last reader closes it. Anything written to it meanwhile would be lost.
    if (this.isDirect(path, stored) && unlessBusy(() => removeAt(stored)) && isGone(this.inner, stored)) return
    this.namesIn(dirname(stored)).add([[basename(stored), null]])
  }

  private namesIn(directory: string): DelayedNames {
    const names = this.delayed.get(keyOf(directory)) ?? new DelayedNames(this.inner, directory, this.writer, this.lastNumber)
    this.delayed.set(keyOf(directory), names)
    this.scheduleRetry()
    return names
  }

  private scheduleRetry(): void {
    if (this.isRetryScheduled) return
    this.isRetryScheduled = true
    const delayMs = this.waitedMs < longDelayMs ? busyRetryMs : slowRetryMs
    this.ports.clock.after(delayMs, () => {
      this.isRetryScheduled = false
      if (this.isClosed) return
      this.retry()
      const [busy] = [...Array.from(this.delayed.values(), (it) => it.directory), ...this.discarded]
      this.waitedMs = busy === undefined ? 0 : this.waitedMs + delayMs
      if (busy === undefined) return
      if (this.waitedMs === longDelayMs)
        this.ports.log.write(
          'warn',
          'file-busy',
          `A file in ${busy} is in use, so its rename or deletion is delayed. The node keeps working. Exclude the directory from scanners and sync clients.`,
        )
      this.scheduleRetry()
    })
  }

  private retry(): void {
    for (const path of this.discarded) if (!this.erasing.has(path) && this.erase(path)) this.discarded.delete(path)
    // A directory keeps its stored path while it contains a journal, so the deepest ones go first.
    for (const [key, names] of [...this.delayed].sort(([a], [b]) => b.length - a.length)) {
      try {
        names.retry(
          (path) => this.erasing.has(path) || this.containsJournal(path),
          (path) => this.erase(path),
        )
      } catch (error) {
        ignoreDiskError(error)
      }
      this.lastNumber = Math.max(this.lastNumber, names.highestNumber)
      if (names.isFinished) this.delayed.delete(key)
    }
  }

  /** Starts to delete a tree in the thread pool. Returns true if it is gone. */
  private erase(stored: string): boolean {
    try {
      if (this.isClosed) this.inner.removeTree(stored)
      if (!this.inner.exists(stored)) return true
    } catch (error) {
      ignoreDiskError(error)
      return false
    }
    if (this.isClosed) return false
    this.erasing.add(stored)
    void this.inner
      .discardTree(stored)
      .catch(ignoreDiskError)
      .finally(() => this.erasing.delete(stored))
    return false
  }
}

/** The change stays queued. A failing disk shows in the node's next read or write. */
function ignoreDiskError(error: unknown): void {
  if (!(error instanceof DiskError)) throw error
}
