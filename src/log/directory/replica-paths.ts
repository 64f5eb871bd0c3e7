import type { Disk } from '../../base/ports.ts'
import { numberedName } from '../directory-names.ts'

/**
 * Maps the partitions of one log directory to their directories. Topic names are case-sensitive, but the default file systems of macOS and
 * Windows are not: `Orders-0` opens the files of `orders-0`. A partition whose name is taken in this way gets a numbered directory,
 * `Orders-0+1`. All methods take a `topic-partition` name, and throw DiskError.
 */
export class ReplicaPaths {
  private readonly disk: Disk
  private readonly root: string
  /** The last numbered directory name of each partition that has had one. The directory may be gone. */
  private readonly numbered = new Map<string, string>()

  constructor(disk: Disk, root: string) {
    this.disk = disk
    this.root = root
  }

  onFound(name: string, path: string): void {
    const entry = path.slice(this.root.length + 1)
    if (entry === name) this.numbered.delete(name)
    else this.numbered.set(name, entry)
  }

  /** Whether the partition has a directory of its own. */
  has(name: string): boolean {
    const { disk, root } = this
    const entry = this.numbered.get(name) ?? name
    if (!disk.exists(`${root}/${entry}`)) return false
    const inOtherCase = entry === entry.toLowerCase() ? entry.toUpperCase() : entry.toLowerCase()
    if (inOtherCase === entry || !disk.exists(`${root}/${inOtherCase}`)) return true
    return disk.descriptors.waitingIfShort(() => disk.list(root)).includes(entry)
  }

  /** The path of the partition's directory. If it has none, returns a path that is free until the next `await`. */
  pathOf(name: string): string {
    if (this.has(name)) return `${this.root}/${this.numbered.get(name) ?? name}`
    let path = `${this.root}/${name}`
    for (let number = 1; this.disk.exists(path); number++) path = `${this.root}/${numberedName(name, number)}`
    this.onFound(name, path)
    return path
  }
}
