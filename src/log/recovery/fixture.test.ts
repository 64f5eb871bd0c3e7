// Random logs on an in-memory disk, whose true content is known, and the faults that a start must survive.
import type { Prng } from '../../base/prng.ts'
import type { Epoch, Offset } from '../../base/units.ts'
import { buildTestBatch, LogWorld } from '../../sim/log-world.ts'
import type { MemoryDisk } from '../../sim/memory-disk.ts'
import { formatEpochs } from '../checkpoints.ts'
import type { EpochStart } from '../leader-epoch-cache.ts'
import { segmentName } from '../segments/segment.ts'
import { epochFileName } from './epoch-file.ts'

export const directory = 'logs/t-0'
export const epochPath = `${directory}/${epochFileName}`
const baseOffsetAtByte = 0
const leaderEpochAtByte = 12

export interface TrueBatch {
  readonly baseOffset: Offset
  readonly endOffset: Offset
  readonly epoch: Epoch
  readonly segmentBase: Offset
  readonly path: string
  readonly position: number
  readonly bytes: Buffer
}

export interface TrueLog {
  readonly world: LogWorld
  readonly batches: readonly TrueBatch[]
  readonly endOffset: Offset
}

/** Writes and cleanly closes a log of 3 to 8 batches of equal size, in one or more segments. With `hasGaps`, it is compacted. */
export async function writeLog(prng: Prng, hasGaps = false): Promise<TrueLog> {
  const world = new LogWorld({ segmentBytes: 1 << 20, indexIntervalBytes: 100, cleanupCompact: hasGaps }).withoutTail()
  const log = await world.open()
  const records = 1 + prng.below(2)
  const batches: TrueBatch[] = []
  let [epoch, segmentBase, position] = [prng.below(2), 0, 0]
  for (let count = 3 + prng.below(6); count > 0; count--) {
    if (position > 0 && prng.chance(0.3)) {
      log.roll(0)
      segmentBase = log.logEndOffset
      position = 0
    }
    if (prng.chance(0.3)) epoch += 2
    const baseOffset = log.logEndOffset + (hasGaps && batches.length > 0 ? prng.below(3) : 0)
    const bytes = buildTestBatch({ baseOffset, leaderEpoch: epoch, records, producerId: 7, baseSequence: batches.length * records })
    log.appendAsFollower(Buffer.from(bytes), epoch)
    const path = `${directory}/${segmentName(segmentBase)}.log`
    batches.push({ baseOffset, endOffset: baseOffset + records, epoch, segmentBase, path, position, bytes })
    position += bytes.length
  }
  await log.close()
  return { world, batches, endOffset: log.logEndOffset }
}

export function epochsOf(batches: readonly TrueBatch[]): readonly EpochStart[] {
  return batches.filter((it, at) => it.epoch !== batches[at - 1]?.epoch).map((it) => ({ epoch: it.epoch, startOffset: it.baseOffset }))
}

export function overwrite(disk: MemoryDisk, path: string, position: number, bytes: Buffer): void {
  const file = disk.open(path, { create: true })
  file.write(position, [bytes])
  file.close()
}

export function truncateFile(disk: MemoryDisk, path: string, size: number): void {
  const file = disk.open(path, { create: false })
  file.truncate(size)
  file.close()
}

export function setBaseOffset(disk: MemoryDisk, batch: TrueBatch, baseOffset: Offset): void {
  const bytes = Buffer.alloc(8)
  bytes.writeBigInt64BE(BigInt(baseOffset))
  overwrite(disk, batch.path, batch.position + baseOffsetAtByte, bytes)
}

export function setEpoch(disk: MemoryDisk, batch: TrueBatch, epoch: Epoch): void {
  const bytes = Buffer.alloc(4)
  bytes.writeInt32BE(epoch)
  overwrite(disk, batch.path, batch.position + leaderEpochAtByte, bytes)
}

/** Flips a bit that the CRC covers. */
export function flipBit(prng: Prng, disk: MemoryDisk, batch: TrueBatch): void {
  const at = 21 + prng.below(batch.bytes.length - 21)
  overwrite(disk, batch.path, batch.position + at, Buffer.from([batch.bytes.readUInt8(at) ^ (1 << prng.below(8))]))
}

/** Damages unflushed batches as a power loss can. Returns the batches before the first damaged one. */
export function losePower(prng: Prng, { world: { disk }, batches }: TrueLog, recoveryPoint: Offset): readonly TrueBatch[] {
  const damaged = batches.filter((it) => it.baseOffset >= recoveryPoint && prng.chance(0.25))
  for (const { path, position, bytes } of damaged.toReversed()) {
    if (prng.chance(0.4)) overwrite(disk, path, position, Buffer.alloc(bytes.length))
    else truncateFile(disk, path, position + prng.pick([0, 0, 30, 70]))
  }
  // The epoch checkpoint is not fsynced.
  const flushed = batches.filter((it) => it.baseOffset < recoveryPoint)
  if (prng.chance(0.3)) disk.replaceSmallSync(epochPath, formatEpochs(epochsOf(flushed)))
  return batches.filter((it) => it.baseOffset < (damaged[0]?.baseOffset ?? Infinity))
}

/** The content of all segment files that have any. */
export function segmentFiles(disk: MemoryDisk): Buffer {
  const names = disk.list(directory).filter((it) => it.endsWith('.log'))
  return Buffer.concat(names.toSorted().map((it) => disk.readSmall(`${directory}/${it}`)))
}
