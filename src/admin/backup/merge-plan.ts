// Chooses the pieces that a run rewrites. Pure. merge.ts states the invariants.
import { sum } from '../../base/lists.ts'
import type { Millis, Timestamp } from '../../base/units.ts'
import { runOfObject } from './keys.ts'
import type { BackupObject, BackupPartition } from './manifest.ts'
import { chunkedBySize } from './packs.ts'

/** The ratio of two size tiers, and the least number of pieces that start a merge. */
const tierFactor = 4
/** A piece of this size is not merged again. */
const finalBytesMin = 1_000_000
const mergedBytesMax = 3_000_000
/** The age from which an object is rewritten for its dead bytes. So no byte is rewritten for that reason more often than this. */
const deadBytesKeptMs: Millis = 24 * 3_600_000
/** Limits the merges of one run, so that a long series of format 1 does not delay one backup by hours. */
const budget = { pieces: 20_000, piecesPerPartition: 16, bytes: 256_000_000, bytesPerNewByte: 8 }

type Partition = Pick<BackupPartition, 'logStartOffset' | 'objects'>

/** Consecutive pieces that become one. A `move` leaves a pack with dead bytes, and a `trim` only drops expired batches. */
export interface Rewrite<P> {
  readonly reason: 'merge' | 'move' | 'trim'
  readonly partition: P
  readonly sources: readonly BackupObject[]
}

export function sizeOf(objects: readonly BackupObject[]): number {
  return sum(objects, (it) => it.sizeBytes)
}

/** The packs in `urgentKeys` are left at any age if they have dead bytes. */
export function planRewrites<P extends Partition>(
  partitions: readonly P[],
  run: { readonly id: string; readonly startedAt: Timestamp },
  urgentKeys: ReadonlySet<string>,
): Rewrite<P>[] {
  // An object from the future counts as old, or a wrong clock could keep its dead bytes for years.
  const isOld = ({ storedAt = -Infinity }: BackupObject): boolean => Math.abs(run.startedAt - storedAt) >= deadBytesKeptMs
  const rewrites = planMerges(partitions, run.id)
  const merged = new Set(rewrites.flatMap((it) => it.sources))
  const others = partitions.flatMap((partition) =>
    partition.objects.filter((it) => !merged.has(it)).map((object) => ({ partition, object })),
  )
  const liveBytes = new Map<string, number>()
  for (const { partition, object } of others)
    if (object.baseOffset >= partition.logStartOffset) liveBytes.set(object.key, (liveBytes.get(object.key) ?? 0) + object.sizeBytes)
  for (const { partition, object } of others) {
    const { key, sizeBytes, pack } = object
    if (liveBytes.get(key) === (pack?.sizeBytes ?? sizeBytes) || !(urgentKeys.has(key) || isOld(object))) continue
    if (pack !== undefined) rewrites.push({ reason: 'move', partition, sources: [object] })
    else if (sizeBytes <= mergedBytesMax) rewrites.push({ reason: 'trim', partition, sources: [object] })
  }
  return rewrites
}

/** The run's own pieces wait for the next run, so that it does not upload an object only to abandon it. */
function planMerges<P extends Partition>(partitions: readonly P[], runId: string): Rewrite<P>[] {
  const isNew = (it: BackupObject): boolean => runOfObject(it.key) === runId
  let piecesLeft = budget.pieces + budget.piecesPerPartition * partitions.length
  let bytesLeft = budget.bytes + budget.bytesPerNewByte * sum(partitions, (it) => sizeOf(it.objects.filter(isNew)))
  const merges: Rewrite<P>[] = []
  for (const partition of partitions)
    for (const stretch of stretchesOf(partition.objects, (it) => it.sizeBytes < finalBytesMin && !isNew(it)))
      for (const sources of chunkedBySize(mergeableTail(stretch), (it) => it.sizeBytes, mergedBytesMax)) {
        if (piecesLeft <= 0 || bytesLeft <= 0) return merges
        if (sources.length === 1) continue
        merges.push({ reason: 'merge', partition, sources })
        piecesLeft -= sources.length
        bytesLeft -= sizeOf(sources)
      }
  return merges
}

/** Starts at the first piece that the later ones outweigh by a tier. The sizes before it fall geometrically, however uneven the runs are. */
function mergeableTail(pieces: readonly BackupObject[]): readonly BackupObject[] {
  let tailBytes = sizeOf(pieces)
  for (const [at, { sizeBytes }] of pieces.entries()) {
    if (pieces.length - at >= tierFactor && tailBytes >= tierFactor * sizeBytes) return pieces.slice(at)
    tailBytes -= sizeBytes
  }
  return []
}

function stretchesOf<T>(items: readonly T[], isIncluded: (item: T) => boolean): T[][] {
  const stretches: T[][] = [[]]
  for (const item of items) {
    if (isIncluded(item)) stretches.at(-1)?.push(item)
    else if (stretches.at(-1)?.length !== 0) stretches.push([])
  }
  return stretches
}
