import assert from 'node:assert/strict'
import type { Offset } from '../../base/units.ts'
import type { PartitionLog } from '../../log/partition-log.ts'
import { batchHeaders } from '../../protocol/records/batch-header.ts'
import { asRead } from '../log-world.ts'

/** A batch of one record. No two batches of a run have the same bytes. */
export interface ExpectedBatch {
  readonly bytes: Buffer
  readonly key: string
  /** Each transaction has its own producer. -1 outside transactions. */
  readonly producerId: number
  readonly type: 'data' | 'ABORT' | 'COMMIT'
}

interface Version {
  /** Indexed by offset. */
  readonly batches: ExpectedBatch[]
  acknowledged: Offset
  /** Retention, tiering and compaction may have removed records below this offset. */
  highWatermark: Offset
  deletedBelow: Offset
  /** The change that replaced this version has finished, so only a power loss can undo it. */
  isReplaced: boolean
}

const emptyVersion = (): Version => ({ batches: [], acknowledged: 0, highWatermark: 0, deletedBelow: 0, isReplaced: false })

/** The contents that a partition may have after a crash. A truncation or deletion adds a version; the next commit drops the older ones. */
export class ExpectedLog {
  current = emptyVersion()
  private older: Version[] = []

  truncate(offset: Offset, apply: () => void): void {
    for (const version of [...this.older, this.current]) version.acknowledged = Math.min(version.acknowledged, offset)
    this.replace({ ...this.current, batches: this.current.batches.slice(0, offset) }, apply)
  }

  delete(apply: () => void): void {
    this.replace(emptyVersion(), apply)
  }

  private replace(next: Version, apply: () => void): void {
    this.older.push(this.current)
    this.current = next
    apply()
    for (const version of this.older) version.isReplaced = true
  }

  /** Call this when a commit begins, and the result when it has succeeded. */
  beginCommit(log: PartitionLog): () => void {
    const version = this.current
    const target = log.logEndOffset
    return () => {
      if (this.current !== version) return
      assert.ok(log.flushedOffset >= target, `S-1: ${log.name} committed ${target}, but is flushed only to ${log.flushedOffset}`)
      version.acknowledged = Math.max(version.acknowledged, log.flushedOffset)
      if (target > 0) this.older = []
    }
  }

  /** Call this before records below `offset` are deleted. */
  allowDeletion(offset: Offset): void {
    for (const version of [...this.older, this.current]) version.deletedBelow = Math.max(version.deletedBelow, offset)
  }

  onPowerLoss(): void {
    for (const version of this.older) version.isReplaced = false
  }

  /** Throws unless the recovered log matches a version, and continues with that version. */
  async checkRecovered(log: PartitionLog): Promise<void> {
    const batches = await readBatches(log)
    const candidates = [...this.older.filter((it) => !it.isReplaced), this.current].reverse()
    const differences = candidates.map((it) => differenceOf(log, batches, it))
    const version = candidates[differences.indexOf(null)]
    assert.ok(version !== undefined, `S-11: ${log.directory} ${differences.join('; or ')}`)
    this.replace({ ...version, batches: version.batches.slice(0, log.logEndOffset) }, () => undefined)
    await checkTransactions(log, this.current.batches)
  }
}

async function readBatches(log: PartitionLog): Promise<ReadonlyMap<Offset, Buffer>> {
  const batches = new Map<Offset, Buffer>()
  for (let offset = log.localLogStartOffset; offset < log.logEndOffset;) {
    const read = asRead(await log.read(offset, 1 << 16, log.logEndOffset, true))
    const content = Buffer.concat(read.records)
    for (const { at, header } of batchHeaders(content)) {
      assert.ok(!batches.has(header.baseOffset), `S-11: ${log.name} has offset ${header.baseOffset} twice`)
      assert.equal(log.epochForOffset(header.baseOffset), header.leaderEpoch, `S-11: ${log.name} has a wrong epoch at ${header.baseOffset}`)
      // Compaction may keep a batch without its record.
      if (header.recordCount > 0) batches.set(header.baseOffset, content.subarray(at, at + header.sizeBytes))
    }
    offset = Math.max(offset + 1, read.endOffset)
  }
  return batches
}

function differenceOf(log: PartitionLog, batches: ReadonlyMap<Offset, Buffer>, version: Version): string | null {
  const { localLogStartOffset: start, logEndOffset: end } = log
  if (end < version.acknowledged) return `ends at ${end}, below the acknowledged offset ${version.acknowledged}`
  if (start > version.deletedBelow) return `starts at ${start}, above ${version.deletedBelow}`
  for (let offset = start; offset < end; offset++) {
    const expected = version.batches[offset]
    const actual = batches.get(offset)
    if (expected === undefined || actual?.equals(expected.bytes) === false) return `has a removed or foreign record at offset ${offset}`
    if (actual !== undefined) continue
    const isOverwritten = version.batches.slice(offset + 1, end).some((it) => it.key === expected.key)
    if (!log.config.cleanupCompact || !isOverwritten) return `lacks offset ${offset}`
  }
  return null
}

async function checkTransactions(log: PartitionLog, batches: readonly ExpectedBatch[]): Promise<void> {
  const stableOffset = log.lastStableOffset(log.logEndOffset)
  for (const [offset, { producerId, type }] of batches.entries()) {
    if (offset < log.localLogStartOffset || producerId < 0 || type !== 'data') continue
    const outcome = batches.findLast((it) => it.producerId === producerId)?.type
    const message = `S-3: ${log.name} has the wrong outcome for the transaction at offset ${offset}`
    assert.equal(log.hasOngoingTransaction(producerId, 0), outcome === 'data', message)
    if (offset >= stableOffset) continue
    const aborted = await log.abortedTransactions(asRead(await log.read(offset, 1, stableOffset, true)))
    assert.equal(
      aborted?.some((it) => it.producerId === producerId),
      outcome === 'ABORT',
      message,
    )
  }
}
