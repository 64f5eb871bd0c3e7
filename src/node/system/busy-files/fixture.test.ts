import { DiskError } from '../../../base/ports.ts'
import type { MemoryDisk } from '../../../sim/memory-disk.ts'
import type { MemoryFile } from '../../../sim/memory-file.ts'

/** Another program that holds files. Neither they nor their directories can be renamed, replaced or deleted. */
export class Scanner {
  readonly held = new Set<MemoryFile>()
  refusals = 0
  private readonly disk: MemoryDisk

  constructor(disk: MemoryDisk) {
    this.disk = disk
    const rename = disk.rename.bind(disk)
    disk.rename = (from, to) => {
      this.refuseIfHeld(from)
      this.refuseIfHeld(to)
      rename(from, to)
    }
    disk.remove = this.unlessHeld(disk.remove.bind(disk))
    disk.removeTree = this.unlessHeld(disk.removeTree.bind(disk))
    const discardTree = this.unlessHeld(disk.discardTree.bind(disk))
    disk.discardTree = async (path) => discardTree(path)
  }

  /** Releases all files, and opens the chosen ones at or below `path`. */
  hold(path: string, isChosen = () => true): void {
    this.held.clear()
    for (const file of this.filesIn(path)) if (isChosen()) this.held.add(file)
  }

  private filesIn(path: string): readonly MemoryFile[] {
    if (this.disk.isDirectory(path)) return this.disk.list(path).flatMap((name) => this.filesIn(`${path}/${name}`))
    const file = this.disk.fileAt(path)
    return file === undefined ? [] : [file]
  }

  private unlessHeld<T>(change: (path: string) => T): (path: string) => T {
    return (path) => {
      this.refuseIfHeld(path)
      return change(path)
    }
  }

  private refuseIfHeld(path: string): void {
    if (!this.filesIn(path).some((it) => this.held.has(it))) return
    this.refusals += 1
    throw new DiskError('EPERM', path, 'change')
  }
}
