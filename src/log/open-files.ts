import { type Disk, type File, isOutOfFiles } from '../base/ports.ts'
import { TurnoverMap } from '../base/turnover-map.ts'

interface OpenFile {
  readonly file: File
  pins: number
}

/** So many files may be held at once in one turn, by whoever reads or writes. */
const heldMax = 4

/** So many are closed to make room: what a truncation opens here again, and one more that it writes. */
const spareFiles = 8

/**
 * The files a process keeps open for its logs, at most `openFilesMax` of them, and fewer when the system has no more to give: the one unused for
 * longest is closed first.
 * A file in use across a turn is pinned; pinned files do not count as closable, so the limit may be passed by their number.
 */
export class OpenFiles {
  private readonly disk: Disk
  private readonly openFilesMax: number
  /** In order of use: a Map iterates in insertion order. */
  private readonly open = new TurnoverMap<string, OpenFile>()

  constructor(disk: Disk, openFilesMax: number) {
    this.disk = disk
    this.openFilesMax = openFilesMax
  }

  get size(): number {
    return this.open.size
  }

  /** As Disk.bufferToSend. */
  bufferToSend(bytes: number): Buffer {
    return this.disk.bufferToSend(bytes)
  }

  /** Valid in this turn only. Throws DiskError. */
  use(path: string, create = false): File {
    return this.touch(path, create).file
  }

  /** Keeps the file open while `work` runs, also when the path is renamed or removed meanwhile. */
  async pinned<T>(path: string, work: (file: File) => Promise<T>): Promise<T> {
    const entry = this.touch(path, false)
    entry.pins += 1
    try {
      return await work(entry.file)
    } finally {
      entry.pins -= 1
      if (entry.pins === 0 && this.open.get(path) !== entry) entry.file.close()
    }
  }

  /** Closes the file if it is open: before it is renamed, removed, or replaced. */
  forget(path: string): void {
    const entry = this.open.get(path)
    if (entry === undefined) return
    this.open.delete(path)
    if (entry.pins === 0) entry.file.close()
  }

  /** Others are about to open files of their own for a log: where the system has no more to give, those that are not in use here make room. */
  makeRoom(): void {
    for (let closed = 0; closed < spareFiles && this.closeOne(); closed += 1);
  }

  closeAll(): void {
    for (const path of [...this.open.keys()]) this.forget(path)
  }

  private touch(path: string, create: boolean): OpenFile {
    const known = this.open.get(path)
    if (known !== undefined) {
      this.open.delete(path)
      this.open.set(path, known)
      return known
    }
    while (this.open.size >= this.openFilesMax && this.closeOne());
    const entry = { file: this.opened(path, create), pins: 0 }
    this.open.set(path, entry)
    return entry
  }

  private opened(path: string, create: boolean): File {
    for (;;) {
      try {
        return this.disk.open(path, { create })
      } catch (error) {
        if (!isOutOfFiles(error) || this.open.size <= heldMax || !this.closeOne()) throw error
      }
    }
  }

  /** False: all are pinned. */
  private closeOne(): boolean {
    for (const [path, { pins }] of this.open) {
      if (pins > 0) continue
      this.forget(path)
      return true
    }
    return false
  }
}
