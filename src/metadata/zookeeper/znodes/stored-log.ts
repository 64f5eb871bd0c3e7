import type { Epoch, Offset, Timestamp } from '../../../base/units.ts'
import { type JsonObject, numberIn, objectOf, parseObject, stringIn, ZnodeError } from './json.ts'
import { paths } from './paths.ts'
import type { Znode, ZnodeChange } from './znode-tree.ts'

/**
 * The content of `/odradek/log`: the position in the metadata log that the znodes reflect. Every multi writes it, on condition of the
 * version that the previous multi produced. Multis are therefore executed in order, at most once, and never after a failed predecessor.
 */
export interface StoredLog {
  /** The znodes reflect all records below this offset. */
  readonly endOffset: Offset
  /** The epoch of the last record; 0 if there is none. */
  readonly epoch: Epoch
  /** Append time of the last record; -1 when there is none. */
  readonly timestamp: Timestamp
  /**
   * The number of znodes in `/odradek/journal` that are in effect. They hold a batch that was too large for one multi. Its changes are part
   * of the state, but may be only partly applied.
   */
  readonly journal: number
  /** `ZnodeTree.checksum` of the metadata znodes. Older releases write none. */
  readonly checksum?: number | undefined
  /** The number of partitions, which shows whether a salvage has lost any. Older releases write none. */
  readonly partitions?: number | undefined
  /** The number of znodes in each list whose loss a salvage must notice, by the list's path. Older releases write none. */
  readonly counts?: Readonly<Record<string, number>> | undefined
}

export const EMPTY_STORED_LOG: StoredLog = { endOffset: 0, epoch: 0, timestamp: -1, journal: 0 }

export function storedLogText({ endOffset, epoch, timestamp, journal, checksum, partitions, counts }: StoredLog): string {
  return JSON.stringify({ version: 1, end_offset: endOffset, epoch, timestamp: String(timestamp), journal, checksum, partitions, counts })
}

/** @throws ZnodeError */
export function storedLogIn(text: string): StoredLog {
  const found = parseObject(paths.log, text)
  return {
    endOffset: numberIn(paths.log, found, 'end_offset'),
    epoch: numberIn(paths.log, found, 'epoch'),
    timestamp: Number(stringIn(paths.log, found, 'timestamp')),
    journal: numberIn(paths.log, found, 'journal'),
    ...('checksum' in found && { checksum: numberIn(paths.log, found, 'checksum') }),
    ...('partitions' in found && { partitions: numberIn(paths.log, found, 'partitions') }),
    ...('counts' in found && { counts: countsIn(objectOf(paths.log, found['counts'])) }),
  }
}

function countsIn(counts: JsonObject): Record<string, number> {
  return Object.fromEntries(Object.keys(counts).map((key) => [key, numberIn(paths.log, counts, key)]))
}

export function journalPath(at: number): string {
  return `${paths.journal}/${String(at).padStart(10, '0')}`
}

export function journalZnode(at: number, changes: readonly ZnodeChange[]): Znode {
  return [journalPath(at), JSON.stringify({ version: 1, changes: changes.map(({ path, text }) => [path, text]) })]
}

/** The changes in a journal znode, in order. @throws ZnodeError */
export function journalledIn(path: string, text: string): readonly { readonly path: string; readonly text: string | null }[] {
  const { changes } = parseObject(path, text)
  if (!Array.isArray(changes)) throw new ZnodeError(path, "'changes' must be a list")
  return changes.map((change: unknown) => {
    const [at, value] = Array.isArray(change) ? (change as readonly unknown[]) : []
    if (typeof at !== 'string' || (value !== null && typeof value !== 'string')) throw new ZnodeError(path, 'a journal entry is malformed')
    return { path: at, text: value }
  })
}

/** An upper bound on an operation's size in a request, without its path and text. */
const operationOverheadBytes = 96

export function bytesOf({ path, text }: { readonly path: string; readonly text: string | null }): number {
  return Buffer.byteLength(path) + (text === null ? 0 : Buffer.byteLength(text)) + operationOverheadBytes
}
