import { parentOf } from '../base/parent-path.ts'
import type { MemoryDisk } from './memory-disk.ts'

/** A directory tree at one instant, by entry name. Like an LVM snapshot, it includes the writes that were not flushed yet. */
export type DirectoryImage = ReadonlyMap<string, Buffer | DirectoryImage>

export function imageOf(disk: MemoryDisk, directory: string): DirectoryImage {
  return new Map(
    disk.list(directory).map((name) => {
      const path = `${directory}/${name}`
      return [name, disk.isDirectory(path) ? imageOf(disk, path) : disk.readSmall(path)]
    }),
  )
}

/** Replaces a directory of a stopped node, durably. The machine keeps its boot id. */
export function restoreImage(disk: MemoryDisk, directory: string, image: DirectoryImage): void {
  disk.removeTree(directory)
  disk.makeDirectory(directory)
  for (const [name, entry] of image) {
    const path = `${directory}/${name}`
    if (Buffer.isBuffer(entry)) writeFile(disk, path, entry)
    else restoreImage(disk, path, entry)
  }
  disk.syncDirectoryNow(directory)
  disk.syncDirectoryNow(parentOf(directory))
}

function writeFile(disk: MemoryDisk, path: string, content: Buffer): void {
  const file = disk.open(path, { create: true })
  file.write(0, [content])
  file.syncNow()
  file.close()
}
