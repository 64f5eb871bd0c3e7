// The keys of a partition's objects. Numbers are padded where the order of a listing matters.
//
//   <partition>/<start>.<uploader epoch>.<id>.log
//   <partition>/<start>.<uploader epoch>.<id>.indexes
//   <partition>/<start>.<uploader epoch>.<id>.<end>.<last epoch>.<size>.<size of indexes>.<max timestamp>.manifest
//   <partition>/log-start.<leader epoch>.<offset>
//   <partition>/lost-history.<leader epoch>.<log start>[.released]
//   <partition>/conflict
import { type Int64, toInt64 } from '../../base/int64.ts'
import type { Epoch, Offset, Uuid } from '../../base/units.ts'
import type { EpochStart } from '../leader-epoch-cache.ts'
import { withoutStamp } from './claims.ts'

/** One attempt to upload a segment. */
export interface Upload {
  /** The partition's folder. */
  readonly folder: string
  readonly startOffset: Offset
  /** The leader epoch in which the upload began. */
  readonly uploaderEpoch: Epoch
  readonly id: Uuid
}

/** A committed segment, as the name of its manifest describes it. */
export interface RemoteSegment extends Upload {
  /** Exclusive. */
  readonly endOffset: Offset
  /** The leader epoch of the last offset. */
  readonly lastEpoch: Epoch
  readonly sizeBytes: number
  readonly indexesBytes: number
  /** -1 if no record has a timestamp. */
  readonly maxTimestamp: Int64
  /** From the manifest's content. Loaded only if `needsEpochs`. */
  readonly epochs?: readonly EpochStart[]
}

/** The segments before a leader epoch have records that the leader of that epoch lacked. */
export interface LostHistory {
  readonly beforeEpoch: Epoch
  readonly logStartOffset: Offset
  /** An operator has allowed the segments to expire. */
  readonly isReleased: boolean
}

export type PartitionObject =
  | { readonly kind: 'conflict' }
  | ({ readonly kind: 'lost-history' } & LostHistory)
  | { readonly kind: 'manifest'; readonly segment: RemoteSegment }
  | { readonly kind: 'data' | 'indexes'; readonly upload: Upload }
  | { readonly kind: 'log-start'; readonly leaderEpoch: Epoch; readonly offset: Offset }

const padded = (value: number, digits: number): string => String(value).padStart(digits, '0')

export function partitionFolder(topicFolder: string, partition: number): string {
  return `${topicFolder}${partition}/`
}

/** A listing after this key has the segments that start at or above `offset`, and then the log starts. */
export function keyBefore(folder: string, offset: Offset): string {
  return folder + padded(offset, 20)
}

function stemOf({ folder, startOffset, uploaderEpoch, id }: Upload): string {
  return `${keyBefore(folder, startOffset)}.${uploaderEpoch}.${id}`
}

export function dataKey(upload: Upload): string {
  return `${stemOf(upload)}.log`
}

export function indexesKey(upload: Upload): string {
  return `${stemOf(upload)}.indexes`
}

export function manifestKey(segment: RemoteSegment): string {
  const { endOffset, lastEpoch, sizeBytes, indexesBytes, maxTimestamp } = segment
  return [stemOf(segment), endOffset, lastEpoch, sizeBytes, indexesBytes, maxTimestamp, 'manifest'].join('.')
}

export function segmentKeys(segment: RemoteSegment): Readonly<Record<'manifest' | 'indexes' | 'data', string>> {
  return { manifest: manifestKey(segment), indexes: indexesKey(segment), data: dataKey(segment) }
}

export function logStartKey(folder: string, leaderEpoch: Epoch, offset: Offset): string {
  return `${folder}log-start.${padded(leaderEpoch, 10)}.${padded(offset, 20)}`
}

export function lostHistoryKey(folder: string, { beforeEpoch, logStartOffset }: LostHistory): string {
  return `${folder}lost-history.${padded(beforeEpoch, 10)}.${logStartOffset}`
}

export function conflictKey(folder: string): string {
  return `${folder}conflict`
}

/** Whether a lost history exempts the segment from retention. */
export function isKept({ lastEpoch, endOffset }: RemoteSegment, lostHistories: readonly LostHistory[]): boolean {
  return lostHistories.some((it) => !it.isReleased && lastEpoch < it.beforeEpoch && endOffset > it.logStartOffset)
}

const lostHistoryName = /^lost-history\.(\d{10})\.(\d{1,16})(\.released)?$/
const logStartName = /^log-start\.(\d{10})\.(\d{20})$/
const uploadName = /^(\d{20})\.(\d{1,10})\.([\w-]+)\.(.+)$/
const manifestSuffix = /^(\d{1,16})\.(-1|\d{1,10})\.(\d{1,15})\.(\d{1,15})\.(-1|\d{1,19})\.manifest$/

/** Null for a key of another program or format, which must be left alone. */
export function parseObjectKey(key: string): PartitionObject | null {
  const folder = key.slice(0, key.lastIndexOf('/') + 1)
  const name = withoutStamp(key.slice(folder.length))
  if (folder + name === conflictKey(folder)) return { kind: 'conflict' }
  const lost = lostHistoryName.exec(name)
  if (lost !== null)
    return { kind: 'lost-history', beforeEpoch: Number(lost[1]), logStartOffset: Number(lost[2]), isReleased: lost[3] !== undefined }
  const logStart = logStartName.exec(name)
  if (logStart !== null) {
    const offset = Number(logStart[2])
    return Number.isSafeInteger(offset) ? { kind: 'log-start', leaderEpoch: Number(logStart[1]), offset } : null
  }
  const [, start, uploaderEpoch, id = '', suffix = ''] = uploadName.exec(name) ?? []
  const upload = { folder, startOffset: Number(start), uploaderEpoch: Number(uploaderEpoch), id }
  if (suffix === 'log') return { kind: 'data', upload }
  if (suffix === 'indexes') return { kind: 'indexes', upload }
  const [, end, lastEpoch, size, indexesSize, maxTimestamp] = manifestSuffix.exec(suffix) ?? []
  if (maxTimestamp === undefined || Number(end) <= upload.startOffset) return null
  const segment = {
    ...upload,
    endOffset: Number(end),
    lastEpoch: Number(lastEpoch),
    sizeBytes: Number(size),
    indexesBytes: Number(indexesSize),
    maxTimestamp: toInt64(BigInt(maxTimestamp)),
  }
  return { kind: 'manifest', segment }
}

/** The segments whose three objects are listed with the right sizes. */
export function completeSegments(objects: readonly { readonly key: string; readonly sizeBytes: number }[]): RemoteSegment[] {
  const sizes = new Map(objects.map(({ key, sizeBytes }) => [key, sizeBytes]))
  return objects
    .flatMap(({ key }) => {
      const object = parseObjectKey(key)
      return object?.kind === 'manifest' ? [object.segment] : []
    })
    .filter((it) => sizes.get(dataKey(it)) === it.sizeBytes && sizes.get(indexesKey(it)) === it.indexesBytes)
}
