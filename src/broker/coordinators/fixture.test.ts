import assert from 'node:assert/strict'
import type { DiskError } from '../../base/ports.ts'
import type { Offset } from '../../base/units.ts'
import type { AppendOutcome, ReadOutcome } from '../../log/outcomes.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import { batchHeaders, stampBatch } from '../../protocol/records/batch-header.ts'
import type { PartitionRole } from '../replication/partition-replica.ts'
import type { CoordinatedReplica } from './coordinated-partition.ts'

/** A fake replica whose leadership, ISR health and high watermark the test controls. */
export class FakeReplica implements CoordinatedReplica {
  readonly name = 'groups-0'
  isLeader = false
  inSync = true
  disk: DiskError | null = null
  readonly replica = {
    leaderEpoch: 0,
    highWatermark: 0,
    role: 'follower' as PartitionRole,
    isInSyncFollower: true,
    appendError: () => (!this.isLeader ? ErrorCode.NOT_LEADER_OR_FOLLOWER : this.inSync ? ErrorCode.NONE : ErrorCode.NOT_ENOUGH_REPLICAS),
  }
  private batches: { readonly bytes: Buffer; readonly epoch: number; readonly last: Offset }[] = []
  log = {
    topic: 'groups',
    partition: 0,
    logStartOffset: 0,
    logEndOffset: 0,
    sizeBytes: 0,
    tombstoneRemovals: { count: 0, endOffset: 0 },
    epochForOffset: (offset: Offset): number => this.batches.find(({ last }) => last >= offset)?.epoch ?? -1,
    read: (offset: Offset): ReadOutcome => {
      const batch = this.batches.find(({ last }) => last >= offset)
      const records = batch === undefined ? [] : [batch.bytes]
      return { kind: 'read', records, sizeBytes: records[0]?.length ?? 0, startOffset: offset, endOffset: (batch?.last ?? offset - 1) + 1 }
    },
  }

  appendAsLeader(bytes: Buffer): AppendOutcome {
    if (this.disk !== null) throw this.disk
    const baseOffset = this.log.logEndOffset
    stampBatch(bytes, 0, baseOffset, this.replica.leaderEpoch)
    const { lastOffset, recordCount } = [...batchHeaders(bytes)][0]?.header ?? assert.fail('no batch')
    this.batches.push({ bytes, epoch: this.replica.leaderEpoch, last: lastOffset })
    this.log.sizeBytes += bytes.length
    this.log.logEndOffset = lastOffset + 1
    return { kind: 'appended', baseOffset, lastOffset, logAppendTime: -1, bytes: bytes.length, recordCount }
  }

  /** Removes all batches below `endOffset`, as if they were values and their expired tombstones. */
  removeTombstones(endOffset: Offset): void {
    this.batches = this.batches.filter(({ last }) => last >= endOffset)
    this.log.tombstoneRemovals = { count: this.log.tombstoneRemovals.count + 1, endOffset }
  }

  truncateTo(offset: Offset): void {
    this.batches = this.batches.filter(({ last }) => last < offset)
    this.log.logEndOffset = offset
    this.replica.highWatermark = Math.min(this.replica.highWatermark, offset)
  }

  /** Appends one batch per number, as an earlier leader would have. */
  holds(...records: readonly number[]): void {
    for (const record of records) this.appendAsLeader(batch([record]))
  }
}

export function batch(records: readonly number[]): Buffer {
  return buildBatch(
    {},
    records.map((record) => ({ value: Buffer.from(String(record)) })),
  )
}
