// Reads a node's logs and journals without the product's replay, which is under test. Decision 0189 describes the journal's format.
import { blockBytes, headerPositions, ringPosition } from '../../log/journal/format.ts'
import { parseMarkerName } from '../../log/journal/markers.ts'
import { journalFileName } from '../../log/journal/files.ts'
import { segmentName } from '../../log/segments/segment.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import type { WorldNode } from '../cluster-world.ts'
import { type DirectoryImage, imageOf } from '../disk-image.ts'
import type { MemoryDisk } from '../memory-disk.ts'

const groupHeaderBytes = 24
const entryHeaderBytes = 12

interface StoredJournal {
  readonly salt: string
  /** The live groups before the first invalid one, each with its position in the file. */
  readonly groups: readonly { readonly at: number; readonly bytes: Buffer }[]
  readonly isFull: boolean
}

const isIntact = (bytes: Buffer): boolean => bytes.length >= groupHeaderBytes && bytes.readUInt32BE(0) === crc32c(bytes.subarray(4))
const startOf = (header: Buffer): number => Number(header.readBigUInt64BE(28))

/** Null if the log directory has no readable journal. */
export function readJournal(disk: MemoryDisk, directory: string): StoredJournal | null {
  if (!disk.exists(`${directory}/${journalFileName}`)) return null
  const file = disk.readSmall(`${directory}/${journalFileName}`)
  const headers = headerPositions.map((at) => file.subarray(at, at + blockBytes)).filter(isIntact)
  const [header] = headers.sort((a, b) => startOf(b) - startOf(a))
  if (header === undefined) return null
  const salt = header.toString('hex', 12, 20)
  const capacity = Number(header.readBigUInt64BE(20))
  const ring = Buffer.concat([file.subarray(ringPosition)], capacity)
  const unwrapped = Buffer.concat([ring, ring])
  const groups = []
  for (let position = startOf(header); position < startOf(header) + capacity;) {
    const at = position % capacity
    const bytes = unwrapped.subarray(at, at + unwrapped.readUInt32BE(at + 20))
    if (!isIntact(bytes) || Number(bytes.readBigUInt64BE(12)) !== position) return { salt, groups, isFull: false }
    groups.push({ at: ringPosition + at, bytes })
    position += Math.ceil(bytes.length / blockBytes) * blockBytes
  }
  return { salt, groups, isFull: true }
}

/** The directories in a node's log directories, by name, with the journaled bytes in their segments. */
export function storedLogs({ disk, config }: WorldNode): (readonly [string, DirectoryImage])[] {
  const journals = config.logDirs.flatMap((it) => readJournal(disk, it) ?? [])
  const entries = config.logDirs.flatMap((it) => [...imageOf(disk, it)])
  return entries.flatMap(([name, log]) => (Buffer.isBuffer(log) ? [] : [[name, replayed(log, journals)] as const]))
}

function replayed(log: DirectoryImage, journals: readonly StoredJournal[]): DirectoryImage {
  const result = new Map(log)
  for (const { id, baseOffset, limitBytes } of [...log.keys()].flatMap((it) => parseMarkerName(it) ?? [])) {
    const name = `${segmentName(baseOffset)}.log`
    for (const { number, position, bytes } of journals.filter((it) => it.salt === id.salt).flatMap((it) => [...entriesOf(it)])) {
      const segment = result.get(name)
      if (number !== id.number || !Buffer.isBuffer(segment) || position > Math.min(segment.length, limitBytes)) continue
      const kept = bytes.subarray(0, limitBytes - position)
      result.set(name, Buffer.concat([segment.subarray(0, position), kept, segment.subarray(position + kept.length)]))
    }
  }
  return result
}

function* entriesOf({ groups }: StoredJournal) {
  for (const { bytes } of groups) {
    for (let at = groupHeaderBytes; at < bytes.length;) {
      const end = at + entryHeaderBytes + bytes.readUInt32BE(at + 8)
      yield { number: bytes.readUInt32BE(at), position: bytes.readUInt32BE(at + 4), bytes: bytes.subarray(at + entryHeaderBytes, end) }
      at = end
    }
  }
}
