import type { Epoch, Offset, Timestamp } from '../../base/units.ts'
import type { HostedPartition } from '../../broker/replicas/hosted-partition.ts'
import { type BatchHeader, batchHeaders } from '../../protocol/records/batch-header.ts'
import { copyBatch, type LoggedBatch } from '../mirroring/committed-log.ts'
import { checkRule } from '../violation.ts'
import type { TieringOptions } from './options.ts'

export interface KnownBatch extends LoggedBatch {
  readonly previous: KnownBatch | null
  /** Size retention or DeleteRecords allows its deletion. */
  isDeletable: boolean
  /** A later leader lacked it. */
  isLost: boolean
}

/**
 * The checker's copy of every batch that any replica of one partition has had. Truncations and unclean elections make it a tree, in which
 * a replica's log is the path to its last batch.
 */
export class BatchTree {
  /** The highest leader epoch that has had a leader. */
  leaderEpoch: Epoch = -1
  /** The offsets of the DeleteRecords requests that a broker may still execute. */
  readonly pendingDeletions: Offset[] = []
  private readonly options: TieringOptions
  /** By last offset and leader epoch. */
  private readonly batches = new Map<Offset, Map<Epoch, KnownBatch>>()
  private readonly leaders = new Map<Epoch, { readonly last: KnownBatch | null; readonly logStart: Offset }>()

  constructor(options: TieringOptions) {
    this.options = options
  }

  /** A remote segment keeps the outcome of a lost marker, although the new history may end that transaction differently. */
  get hasLostMarker(): boolean {
    return this.all().some((it) => it.isLost && it.header.isControl)
  }

  find({ lastOffset, leaderEpoch }: Pick<BatchHeader, 'lastOffset' | 'leaderEpoch'>): KnownBatch | undefined {
    return this.batches.get(lastOffset)?.get(leaderEpoch)
  }

  /** The batches of a replica from offset 0, including deleted ones. */
  logOf(hosted: HostedPartition): KnownBatch[] {
    return pathTo(this.batchBefore(hosted, hosted.log.logEndOffset))
  }

  /** The last known state of the leader of an epoch. */
  leaderLog(epoch = this.leaderEpoch): { readonly batches: KnownBatch[]; readonly logStart: Offset } {
    const { last = null, logStart = 0 } = this.leaders.get(epoch) ?? {}
    return { batches: pathTo(last), logStart }
  }

  isRetained({ header, isDeletable, isLost }: KnownBatch, now: Timestamp): boolean {
    const { retentionMs } = this.options
    const isExpired = retentionMs >= 0 && Number(header.maxTimestamp) + retentionMs <= now
    return !isDeletable && !isLost && !isExpired && !this.pendingDeletions.some((it) => header.baseOffset < it)
  }

  onRecordsDeleted(offset: Offset): void {
    this.pendingDeletions.splice(this.pendingDeletions.indexOf(offset), 1)
    for (const batch of this.all()) batch.isDeletable ||= batch.header.baseOffset < offset
  }

  /** @throws Violation */
  observe(hosted: HostedPartition, readLocalLog: () => Buffer): void {
    const { log, replica } = hosted
    const lastOffset = log.logEndOffset - 1
    if (log.sizeBytes > 0 && this.find({ lastOffset, leaderEpoch: log.epochForOffset(lastOffset) }) === undefined)
      this.add(hosted, readLocalLog())
    if (!hosted.isLeader) return
    const known = this.leaders.get(replica.leaderEpoch)?.last
    const last = known?.header.lastOffset === lastOffset ? known : this.batchBefore(hosted, log.logEndOffset)
    this.leaders.set(replica.leaderEpoch, { last, logStart: log.logStartOffset })
    if (replica.leaderEpoch <= this.leaderEpoch) return
    this.leaderEpoch = replica.leaderEpoch
    const kept = new Set(pathTo(last))
    for (const batch of this.all()) batch.isLost ||= !kept.has(batch)
  }

  private all(): KnownBatch[] {
    return [...this.batches.values()].flatMap((it) => [...it.values()])
  }

  private add(hosted: HostedPartition, bytes: Buffer): void {
    let last: KnownBatch | null = null
    for (const { at, header } of batchHeaders(bytes)) {
      const previous: KnownBatch | null = last ?? this.batchBefore(hosted, header.baseOffset)
      const expected = (previous?.header.lastOffset ?? -1) + 1
      checkRule(header.baseOffset === expected, 'TS-1', () => `${hosted.name} continues at offset ${header.baseOffset}, not ${expected}`)
      last = this.find(header) ?? { ...copyBatch(bytes, at, header), previous, isDeletable: false, isLost: false }
      const byEpoch = this.batches.get(header.lastOffset) ?? new Map<Epoch, KnownBatch>()
      this.batches.set(header.lastOffset, byEpoch.set(header.leaderEpoch, last))
    }
    const { retentionBytes } = this.options
    if (retentionBytes < 0) return
    for (let batch = last, laterBytes = 0; batch !== null; laterBytes += batch.bytes.length, batch = batch.previous)
      batch.isDeletable ||= laterBytes >= retentionBytes
  }

  /** A log has no epochs below its start. The newest batch at that offset then stands in. */
  private batchBefore({ log }: HostedPartition, offset: Offset): KnownBatch | null {
    const byEpoch = this.batches.get(offset - 1)
    return byEpoch?.get(log.epochForOffset(offset - 1)) ?? byEpoch?.get(Math.max(...byEpoch.keys())) ?? null
  }
}

function pathTo(last: KnownBatch | null): KnownBatch[] {
  const path: KnownBatch[] = []
  for (let batch = last; batch !== null; batch = batch.previous) path.push(batch)
  return path.reverse()
}
