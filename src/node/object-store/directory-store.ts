import { randomUUID } from 'node:crypto'
import type { Stats } from 'node:fs'
import { type FileHandle, open, readdir, rename, rmdir, stat, unlink } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import {
  type Etag,
  type ObjectPage,
  type ObjectRange,
  type ObjectStore,
  StoreError,
  type StreamedBody,
  uploadMaxMs,
} from '../../base/object-store.ts'
import type { Millis } from '../../base/units.ts'
import { busyCodes } from '../system/busy-files/delayed-names.ts'
import { unsupportedCodes } from '../system/directory-sync.ts'
import { makeDirectoriesAsync } from '../system/files.ts'
import { datasyncHandle, syncHandle } from '../system/handle-sync.ts'
import { slicesOf, wholeObjectBytesMax } from './body.ts'
import { FileCalls } from './file-calls.ts'
import { createOwnedDirectory, giveToOwner, type LocationOwner } from './location-owner.ts'

/** This directory identifies a store, and holds its unfinished uploads. */
const markerName = '.odradek-store'
/** Each page reads its directories again, so pages are larger than those of S3. */
const pageObjectsMax = 10_000
/** Keeps each fsync of a large upload within the stall timeout. */
const unsyncedBytesMax = 16 * 1024 ** 2
const renameAttemptsMax = 3
const busyRetryDelaysMs: readonly Millis[] = [10, 40, 150, 300, 500, 1000, 3000]
const setgidBit = 0o2000

type Entry = ObjectPage['objects'][number]

/** Stores each object as a file. It never creates its root, so a missing mount is an error and not an empty store. */
export class DirectoryStore implements ObjectStore {
  readonly url: string
  private readonly root: string
  private readonly marker: string
  private readonly reads: FileCalls
  private readonly writes: FileCalls
  /** A read that has timed out may still fill its buffer, so it never gets the caller's. Reads run one at a time. */
  private scratch = Buffer.alloc(0)
  private readonly isForBackups: boolean
  /** The mode of new directories, before the umask. Files get it without the execute bits. */
  private mode: number | undefined
  private hasSeenMarker = false
  private nextSweepAt: Millis = 0

  constructor(url: string, stallTimeoutMs: Millis, { isForBackups = false } = {}) {
    this.isForBackups = isForBackups
    this.url = url
    this.root = resolve(fileURLToPath(url))
    this.marker = join(this.root, markerName)
    this.reads = new FileCalls(url, 'reads', stallTimeoutMs)
    this.writes = new FileCalls(url, 'writes', stallTimeoutMs)
  }

  async put(key: string, body: Buffer | StreamedBody): Promise<{ etag: Etag }> {
    const path = this.pathOf(key)
    await this.checkMounted()
    const mode = (this.mode ??= await this.readMode())
    const owner = await this.readOwner(path)
    if (owner !== null) await this.writes.run(() => createOwnedDirectory(this.marker, `${this.marker}-${randomUUID()}`, mode, owner))
    else if (!this.hasSeenMarker) await this.writes.run(() => makeDirectoriesAsync(this.marker))
    this.hasSeenMarker = true
    await this.maybeSweepDrafts()
    const draft = join(this.marker, randomUUID())
    try {
      await this.writeDraft(draft, body, mode & 0o666, owner)
      const etag = etagOf(await this.writes.run(() => stat(draft)))
      await this.publish(draft, path, mode, owner)
      return { etag }
    } catch (error) {
      this.writes.enqueue(() => unlink(draft))
      throw error
    }
  }

  async get(key: string, range?: ObjectRange): Promise<Buffer> {
    const path = this.pathOf(key)
    let into = range?.into
    const read = async (file: FileHandle): Promise<Buffer> => {
      if (range?.signal?.aborted === true) throw new StoreError('unavailable', `The read of ${path} was cancelled.`)
      const { start, length } = range ?? { start: 0, length: (await file.stat()).size }
      if (range === undefined && length > wholeObjectBytesMax) throw new StoreError('corrupt', `${path} is too large: ${length} bytes.`)
      if (into !== undefined && this.scratch.length < length) this.scratch = Buffer.allocUnsafeSlow(length)
      const bytes = into === undefined ? Buffer.allocUnsafeSlow(length) : this.scratch
      for (let at = 0; at < length;) {
        const { bytesRead } = await file.read(bytes, at, length - at, start + at)
        if (bytesRead === 0) throw new StoreError('corrupt', `${path} is shorter than ${start + length} bytes.`)
        at += bytesRead
      }
      return into?.subarray(0, bytes.copy(into, 0, 0, length)) ?? bytes
    }
    const bytes = await unlessMissing(this.reads.run(() => withFile(path, read))).finally(() => (into = undefined))
    if (bytes !== null) return bytes
    await this.checkMounted()
    throw new StoreError('no-object', `${path} does not exist.`)
  }

  async list(prefix: string, { after = '', isShallow = false }: Parameters<ObjectStore['list']>[1] = {}): Promise<ObjectPage> {
    const objects: Entry[] = []
    for await (const entry of this.walk(prefix, after, isShallow)) if (objects.push(entry) === pageObjectsMax) break
    await this.checkMounted()
    return { objects, next: objects[pageObjectsMax - 1]?.key ?? null }
  }

  async delete(keys: readonly string[]): Promise<void> {
    const paths = keys.map((key) => this.pathOf(key))
    for (const path of paths) await unlessMissing(this.changeName(() => unlink(path)))
    for (const directory of new Set(paths.map((path) => dirname(path)))) {
      await unlessMissing(this.writes.run(() => syncDirectory(directory)))
      // Only empty directories can be removed.
      for (const it of this.belowRoot(directory)) await this.writes.run(() => rmdir(it).catch(() => {}))
    }
    await this.checkMounted()
  }

  close(): void {
    this.reads.close()
    this.writes.close()
  }

  /** On Windows, waits for a file that is in use, while other writes go on. Scanners open each new draft, so a new upload would not help. */
  private async changeName(change: () => Promise<void>): Promise<void> {
    const attempt = async (): Promise<boolean> => {
      try {
        await change()
        return true
      } catch (error) {
        if (!busyCodes.has((error as NodeJS.ErrnoException).code ?? '')) throw error
        return false
      }
    }
    for (const delayMs of process.platform === 'win32' ? busyRetryDelaysMs : []) {
      if (await this.writes.run(attempt)) return
      await sleep(delayMs)
    }
    return this.writes.run(change)
  }

  private pathOf(key: string): string {
    if (key.split(/[/\\]/).includes('..')) throw new StoreError('access-denied', `The key ${key} is outside ${this.url}.`)
    return join(this.root, key)
  }

  /** The directory and its ancestors, without the root. */
  private belowRoot(directory: string): readonly string[] {
    return directory.length <= this.root.length ? [] : [directory, ...this.belowRoot(dirname(directory))]
  }

  /** Brokers that share a store may run as different users. A backup is private, unless the setgid bit marks its root as a group's. */
  private async readMode(): Promise<number> {
    if (!this.isForBackups) return 0o770
    const { mode } = await this.reads.run(() => stat(this.root))
    return (mode & setgidBit) === 0 ? 0o700 : 0o770
  }

  /** Null unless root writes a backup for another user or a group. The top folder of `path` decides once it exists, and may be a link. */
  private async readOwner(path: string): Promise<LocationOwner | null> {
    if (!this.isForBackups || process.geteuid?.() !== 0) return null
    const statOf = (it = this.root): Promise<Stats> => this.reads.run(() => stat(it))
    const owner = (await unlessMissing(statOf(this.belowRoot(dirname(path)).at(-1)))) ?? (await statOf())
    return owner.uid === 0 && (owner.mode & setgidBit) === 0 ? null : owner
  }

  private async checkMounted(): Promise<void> {
    const exists = async (path: string): Promise<boolean> => (await unlessMissing(this.reads.run(() => stat(path))))?.isDirectory() === true
    const expectsMarker = this.hasSeenMarker
    if (await exists(this.marker)) this.hasSeenMarker = true
    else if (expectsMarker)
      throw new StoreError('no-bucket', `${this.marker} has disappeared. Mount its file system, or create the directory to start again.`)
    else if (!(await exists(this.root))) throw new StoreError('no-bucket', `The directory ${this.root} does not exist. Create or mount it.`)
  }

  private async writeDraft(draft: string, body: Buffer | StreamedBody, mode: number, owner: LocationOwner | null): Promise<void> {
    const deadline = performance.now() + uploadMaxMs
    // An open that has timed out may still succeed.
    let opened: FileHandle | undefined
    try {
      const file = await this.writes.run(async () => (opened = await open(draft, 'wx', mode)))
      if (owner !== null) await this.writes.run(() => giveToOwner(file, mode, owner))
      let unsyncedBytes = 0
      for await (const slice of slicesOf(body)) {
        if (performance.now() > deadline) throw new StoreError('unavailable', `An upload to ${this.url} took over ${uploadMaxMs} ms.`)
        await this.writes.run(() => file.writeFile(slice))
        unsyncedBytes += slice.length
        if (unsyncedBytes < unsyncedBytesMax) continue
        await this.writes.run(() => datasyncHandle(file))
        unsyncedBytes = 0
      }
      await this.writes.run(() => datasyncHandle(file))
    } finally {
      this.writes.enqueue(async () => opened?.close())
    }
  }

  private async publish(draft: string, path: string, mode: number, owner: LocationOwner | null): Promise<void> {
    const createParents = async (): Promise<void> => {
      if (owner === null) await makeDirectoriesAsync(dirname(path), mode)
      else for (const it of this.belowRoot(dirname(path)).toReversed()) await createOwnedDirectory(it, `${draft}.directory`, mode, owner)
    }
    const move = (): Promise<void> => this.changeName(() => createParents().then(() => rename(draft, path)))
    await this.checkMounted()
    // Another broker's deletion may remove the directory while it is empty.
    for (let attempt = 1; (await unlessMissing(move())) === null; attempt += 1)
      if (attempt === renameAttemptsMax) throw new StoreError('unavailable', `Cannot rename ${draft} to ${path}.`)
    for (const it of [...this.belowRoot(dirname(path)), this.root]) await this.writes.run(() => syncDirectory(it))
  }

  /** Deletes the unfinished uploads of crashed brokers. */
  private async maybeSweepDrafts(): Promise<void> {
    if (performance.now() < this.nextSweepAt) return
    this.nextSweepAt = performance.now() + uploadMaxMs
    for (const name of await this.writes.run(() => readdir(this.marker))) {
      const path = join(this.marker, name)
      this.writes.enqueue(async () => {
        if ((await stat(path)).mtimeMs < Date.now() - 2 * uploadMaxMs) await unlink(path)
      })
    }
  }

  private async *walk(prefix: string, after: string, isShallow: boolean): AsyncGenerator<Entry> {
    const parent = prefix.slice(0, prefix.lastIndexOf('/') + 1)
    const found = await unlessMissing(this.reads.run(() => readdir(this.pathOf(parent), { withFileTypes: true })))
    const containsAfter = (key: string): boolean => !isShallow && key.endsWith('/') && after.startsWith(key)
    const keys = (found ?? [])
      .filter(({ name }) => name !== markerName && name !== 'lost+found')
      .map((it) => parent + it.name + (it.isDirectory() ? '/' : ''))
      .filter((key) => key.startsWith(prefix) && (key > after || containsAfter(key)))
    for (const key of keys.sort()) {
      if (!key.endsWith('/')) {
        const stats = await unlessMissing(this.reads.run(() => stat(this.pathOf(key))))
        if (stats !== null) yield { key, sizeBytes: stats.size, modifiedAt: Math.floor(stats.mtimeMs), etag: etagOf(stats) }
      } else if (!isShallow) yield* this.walk(key, after, false)
      else if ((await this.walk(key, '', false).next()).done !== true) yield { key, sizeBytes: 0, modifiedAt: 0, etag: '' }
    }
  }
}

function etagOf({ size, mtimeMs }: Stats): Etag {
  return `${size}-${mtimeMs}`
}

async function unlessMissing<T>(call: Promise<T>): Promise<T | null> {
  try {
    return await call
  } catch (error) {
    if (error instanceof StoreError && error.problem === 'no-object') return null
    throw error
  }
}

async function withFile<T>(path: string, use: (file: FileHandle) => Promise<T>): Promise<T> {
  const file = await open(path, 'r')
  try {
    return await use(file)
  } finally {
    await file.close()
  }
}

/** `DirectorySync` would share its slots with the local logs. */
async function syncDirectory(path: string): Promise<void> {
  try {
    await withFile(path, syncHandle)
  } catch (error) {
    if (!unsupportedCodes.has((error as NodeJS.ErrnoException).code ?? '')) throw error
  }
}
