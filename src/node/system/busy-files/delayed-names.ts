import { createHash } from 'node:crypto'
import { type Disk, DiskError } from '../../../base/ports.ts'
import { withFile } from '../../../base/with-file.ts'

/** Each thread of a node has its own journal. The threads share a directory, but none of its data files. */
export const journalWriters = ['main', 'controller'] as const
export type JournalWriter = (typeof journalWriters)[number]
export const journalPrefix = '.odradek-busy.'

/**
 * A name on disk, and the name that the node has given to that file or directory. Null means that the node has deleted it. If files have
 * exchanged their names, one is first renamed to the spare name `detour`.
 */
export type Change = readonly [stored: string, wanted: string | null, detour?: string]

export const busyCodes: ReadonlySet<string> = new Set(['EPERM', 'EACCES', 'EBUSY', 'ENOTEMPTY', 'ESHARING'])

/** Windows uses the same codes for missing permissions. In a read-only directory, the journal's write then fails too. */
export function isBusy(error: unknown): boolean {
  return error instanceof DiskError && busyCodes.has(error.code)
}

/** Returns false if `change` fails because a file is in use. */
export function unlessBusy(change: () => void): boolean {
  try {
    change()
    return true
  } catch (error) {
    if (!isBusy(error)) throw error
    return false
  }
}

/** Windows refuses the lookup of a deleted file that is still open. Its name is not free yet. */
export function isGone(disk: Disk, path: string): boolean {
  let exists = true
  unlessBusy(() => void (exists = disk.exists(path)))
  return !exists
}

/** Windows ignores the case of names. */
const keyOf = (name: string): string => name.toLowerCase()

/** Not CRC-32C, because every command loads this file, and that checksum needs an add-on. */
const withDigest = (line: string): Buffer => Buffer.from(`${line}\n${createHash('sha256').update(line).digest('hex')}\n`)

/** Empty if a crash has interrupted the write. */
function completeLine(bytes: Buffer): string {
  const [line = ''] = bytes.toString().split('\n', 1)
  return withDigest(line).equals(bytes) ? line : ''
}

/**
 * The delayed renames and deletions of one directory, and their journal. Any existing file may be busy, so each version of the journal is a
 * new file, and the highest complete version counts.
 *
 * A stored name exists before the journal lists it, and is not reused while the journal lists it. So after a crash, a missing stored name
 * proves that its change was carried out. All methods throw DiskError.
 */
export class DelayedNames {
  readonly directory: string
  private readonly disk: Disk
  private readonly prefix: string
  private changes = new Map<string, Change>()
  /** The journal's files, oldest first. */
  private versions: number[] = []
  private lastNumber: number
  private isSaved = true

  /** New files get numbers above `lastNumber`. */
  constructor(disk: Disk, directory: string, writer: JournalWriter, lastNumber = 0) {
    this.disk = disk
    this.directory = directory
    this.prefix = `${journalPrefix}${writer}.`
    this.lastNumber = lastNumber
  }

  /** Reads the journal of an earlier run. `names` is the directory's listing. */
  load(names: readonly string[]): void {
    const numbers = names.filter((it) => it.startsWith(this.prefix)).map((it) => it.slice(this.prefix.length))
    this.versions = numbers
      .map(Number)
      .filter(Number.isInteger)
      .sort((a, b) => a - b)
    this.lastNumber = Math.max(0, ...numbers.map((it) => Number.parseInt(it, 10) || 0))
    const lines = this.versions.map((it) => completeLine(this.disk.readSmall(this.pathOf(this.prefix + it))))
    const changes = JSON.parse(lines.findLast((it) => it !== '') ?? '[]') as Change[]
    this.changes = new Map(changes.map((it) => [keyOf(it[0]), it]))
    const present = new Set(names.map(keyOf))
    for (const change of changes) {
      const [stored, wanted, detour] = change
      if (present.has(keyOf(stored))) continue
      if (detour !== undefined && present.has(detour)) this.onDetour(stored, [detour, wanted])
      else this.onDone(change)
    }
  }

  get isFinished(): boolean {
    return this.changes.size === 0 && this.versions.length === 0
  }

  get highestNumber(): number {
    return this.lastNumber
  }

  /** Null if the node has no such file, although the name is taken on disk. */
  storedName(name: string): string | null {
    const key = keyOf(name)
    for (const [stored, wanted] of this.changes.values()) if (wanted !== null && keyOf(wanted) === key) return stored
    return this.changes.has(key) ? null : name
  }

  /** Null for a deleted file. */
  wantedName(stored: string): string | null {
    const change = this.changes.get(keyOf(stored))
    return change === undefined ? stored : change[1]
  }

  /** A stored name for a new file whose own name is still taken. */
  spareName(): string {
    this.lastNumber += 1
    return `${this.prefix}${this.lastNumber}.new`
  }

  /** Records the changes atomically and durably. */
  add(added: readonly Change[]): void {
    const changes = new Map(this.changes)
    for (const change of added) {
      if (change[0] === change[1]) changes.delete(keyOf(change[0]))
      else changes.set(keyOf(change[0]), change)
    }
    this.write(changes)
  }

  /** Updates the journal, if it is behind. Call it before a name in the directory is created or renamed. */
  save(): void {
    if (this.isSaved) return
    // An empty journal needs no disk space.
    if (this.changes.size === 0) this.removeVersions(0)
    if (this.changes.size > 0 || this.versions.length > 0) this.write(this.changes)
    this.isSaved = true
  }

  /** Carries out the changes that are possible now, except those of paths that `mustWait`. `erase` returns whether a directory is gone. */
  retry(mustWait: (path: string) => boolean, erase: (path: string) => boolean): void {
    do {
      this.save()
      const saved = new Map(this.changes)
      for (const change of saved.values()) {
        const isDue = this.changes.has(keyOf(change[0])) && !mustWait(this.pathOf(change[0]))
        if (isDue && this.tryChange(change, saved, erase)) this.onDone(change)
      }
      if (this.isSaved) this.maybeBreakCycle(mustWait)
    } while (!this.isSaved)
    this.removeVersions(this.changes.size === 0 ? 0 : 1)
  }

  private tryChange([stored, wanted]: Change, saved: ReadonlyMap<string, Change>, erase: (path: string) => boolean): boolean {
    const { disk } = this
    const path = this.pathOf(stored)
    if (wanted === null) {
      if (!unlessBusy(() => disk.exists(path))) return false
      if (!disk.exists(path)) return unlessBusy(() => disk.remove(path))
      if (disk.isDirectory(path)) return erase(path)
      // A rename replaces the file, so that other programs never find it missing.
      return this.storedName(stored) === null && unlessBusy(() => disk.remove(path)) && isGone(disk, path)
    }
    const occupant = keyOf(wanted) === keyOf(stored) ? undefined : saved.get(keyOf(wanted))
    if (occupant !== undefined && (occupant[1] !== null || disk.isDirectory(path))) return false
    return unlessBusy(() => disk.rename(path, this.pathOf(wanted)))
  }

  private maybeBreakCycle(mustWait: (path: string) => boolean): void {
    const change = [...this.changes.values()].find((it) => this.isInCycle(it) && !mustWait(this.pathOf(it[0])))
    if (change === undefined) return
    const [stored, wanted, detour = this.spareName()] = change
    if (change[2] === undefined) this.add([[stored, wanted, detour]])
    if (unlessBusy(() => this.disk.rename(this.pathOf(stored), this.pathOf(detour)))) this.onDetour(stored, [detour, wanted])
  }

  /** No two files want the same name, so the chain either ends or returns to its start. */
  private isInCycle(first: Change): boolean {
    const after = ([, wanted]: Change): Change | undefined => (wanted === null ? undefined : this.changes.get(keyOf(wanted)))
    let next = after(first)
    while (next !== undefined && next !== first) next = after(next)
    return next === first
  }

  private onDetour(stored: string, moved: Change): void {
    this.changes.delete(keyOf(stored))
    this.changes.set(moved[0], moved)
    this.isSaved = false
  }

  private onDone([stored, wanted]: Change): void {
    this.changes.delete(keyOf(stored))
    if (wanted !== null && this.wantedName(wanted) === null) this.changes.delete(keyOf(wanted))
    this.isSaved = false
  }

  private write(changes: Map<string, Change>): void {
    const { disk } = this
    this.isSaved = false
    this.lastNumber += 1
    disk.descriptors.waitingIfShort(() =>
      withFile(disk, this.pathOf(this.prefix + this.lastNumber), { create: true }, (file) => {
        this.versions.push(this.lastNumber)
        file.write(0, [withDigest(JSON.stringify([...changes.values()]))])
        file.syncNow()
      }),
    )
    this.changes = changes
    this.isSaved = true
    this.removeVersions(1)
  }

  /** Oldest first, so that an outdated version never becomes the highest. */
  private removeVersions(kept: number): void {
    for (const version of this.versions.slice(0, this.versions.length - kept)) {
      if (!unlessBusy(() => this.disk.remove(this.pathOf(this.prefix + version)))) return
      // A deletion that waits for a reader would be undone by a power failure.
      if (this.disk.descriptors.waitingIfShort(() => this.disk.list(this.directory)).includes(this.prefix + version)) return
      this.versions.shift()
    }
  }

  private pathOf(name: string): string {
    return `${this.directory}/${name}`
  }
}
