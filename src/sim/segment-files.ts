import type { Disk } from '../base/ports.ts'
import type { Offset } from '../base/units.ts'

/** Concatenates the files of the segments that hold offset `from` and later ones. Empty if the directory is missing. */
export function readSegmentFiles(disk: Disk, directory: string, suffix = '.log', from: Offset = 0): Buffer {
  const names = disk.exists(directory) ? disk.list(directory).filter((name) => name.endsWith(suffix)) : []
  const needed = names.filter((_unused, at) => !(Number.parseInt(names[at + 1] ?? '', 10) <= from))
  return Buffer.concat(needed.map((name) => disk.readSmall(`${directory}/${name}`)))
}
