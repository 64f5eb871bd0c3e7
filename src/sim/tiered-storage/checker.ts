import { assert } from '../../base/assert.ts'
import type { NodeId, Offset } from '../../base/units.ts'
import type { HostedPartition } from '../../broker/replicas/hosted-partition.ts'
import { isKept, parseObjectKey, segmentKeys } from '../../log/remote/object-names.ts'
import { batchHeaders } from '../../protocol/records/batch-header.ts'
import { allPartitions, transactionalTopic } from '../campaign/transactions/context.ts'
import type { ObservedSite } from '../mirroring/observed-site.ts'
import { checkRule } from '../violation.ts'
import type { TieringOptions } from './options.ts'
import { type KnownBatch, BatchTree } from './batch-tree.ts'

interface StoredSegment {
  readonly partition: number
  readonly keys: readonly string[]
  readonly batches: readonly KnownBatch[]
  /** A fault has changed this object, so the segment counts as no copy. */
  damagedKey?: string
}

/** Compares the replicas and the bucket with the history. It reads the objects' bytes, and uses no broker's chain. Methods throw Violation. */
export class TieringChecker {
  private readonly site: ObservedSite
  private readonly histories: readonly BatchTree[]
  /** The segments whose three objects are whole, by manifest key. */
  private readonly segments = new Map<string, StoredSegment>()
  private readonly copies = new Map<KnownBatch, number>()
  private readonly damagedBatches = new Set<KnownBatch>()

  constructor(options: TieringOptions, site: ObservedSite) {
    this.site = site
    this.histories = allPartitions.map(() => new BatchTree(options))
  }

  history(partition: number): BatchTree {
    const history = this.histories[partition]
    assert(history !== undefined, 'the partition exists')
    return history
  }

  leaderOf(partition: number): HostedPartition | undefined {
    const { leaderEpoch } = this.history(partition)
    const replicas = this.site.replicas().map((it) => it.hosted)
    return replicas.find((it) => it.partition === partition && it.isLeader && it.replica.leaderEpoch === leaderEpoch)
  }

  isInBucket(batch: KnownBatch): boolean {
    return (this.copies.get(batch) ?? 0) > 0
  }

  observe(): void {
    for (const { node, hosted } of this.site.replicas())
      this.history(hosted.partition).observe(hosted, () => this.site.world.bytesOf(node, transactionalTopic, hosted.partition))
  }

  /** Call before the change takes effect. */
  onBucketChange(key: string, bytes: Buffer | null): void {
    this.observe()
    if (bytes !== null) return this.onWrite(key, bytes)
    for (const [manifest, segment] of this.segments) if (segment.keys.includes(key)) this.onSegmentDeleted(manifest, segment)
  }

  /** The objects of the segments that every replica still has, and that none has begun to compare. Their damage must lose nothing. */
  replaceableKeys(): string[] {
    const { site } = this
    const isReplaceable = ({ partition, keys, batches: [first], damagedKey }: StoredSegment): boolean =>
      damagedKey === undefined &&
      !keys.some((key) => site.world.bucket.downloadedKeys.has(key)) &&
      site
        .replicas()
        .every(({ hosted }) => hosted.partition !== partition || hosted.log.localLogStartOffset <= (first?.header.baseOffset ?? -1))
    return site.isHealthy ? [...this.segments.values()].filter(isReplaceable).flatMap((it) => it.keys) : []
  }

  onDamage(key: string): void {
    const segment = [...this.segments.values()].find((it) => it.keys.includes(key))
    assert(segment !== undefined, 'the object belongs to a segment')
    segment.damagedKey = key
    for (const batch of segment.batches) {
      this.copies.set(batch, (this.copies.get(batch) ?? 0) - 1)
      this.damagedBatches.add(batch)
    }
  }

  checkReplicas(): void {
    for (const { node, hosted } of this.site.replicas()) this.checkReplica(node, hosted)
  }

  /** The work that an idle cluster with a healthy store has yet to do, or null. */
  unfinishedWork(): string | null {
    const needed = new Set<string>()
    for (const partition of allPartitions) {
      const leader = this.leaderOf(partition)
      if (leader === undefined) return `partition ${partition} has no leader`
      const { log, replica, name } = leader
      const stable = log.lastStableOffset(replica.highWatermark)
      // An unclean election can lose a marker. Its transaction then stays open, and blocks the upload of its segment.
      const end = stable === log.logEndOffset ? stable : log.localLogStartOffset
      const kept = this.history(partition)
        .leaderLog()
        .batches.filter((it) => it.header.lastOffset >= log.logStartOffset)
      const missing = kept.find((it) => it.header.lastOffset < end && !this.isInBucket(it))
      if (missing !== undefined) return `the bucket lacks offset ${missing.header.baseOffset} of ${name}`
      const late = this.site
        .replicas()
        .find(({ hosted }) => hosted.partition === partition && hosted.log.localLogStartOffset < Math.min(end, hosted.log.activeBaseOffset))
      if (late !== undefined) return `node ${late.node} keeps closed segments of ${name}`
      for (const [manifest, it] of this.segments)
        if (
          it.partition === partition &&
          (it.batches.some(({ header }) => header.lastOffset >= log.logStartOffset) || this.isInLostHistory(manifest))
        )
          for (const key of it.keys) needed.add(key)
    }
    const orphan = this.site.world.bucket.keys().find((it) => /\.(log|indexes|manifest)$|\/conflict/.test(it) && !needed.has(it))
    return orphan === undefined ? null : `${orphan} is an orphan`
  }

  private isInLostHistory(manifest: string): boolean {
    const object = parseObjectKey(manifest)
    if (object?.kind !== 'manifest') return false
    const markers = this.site.world.bucket
      .keys(`${object.segment.folder}lost-history`)
      .map(parseObjectKey)
      .filter((it) => it?.kind === 'lost-history')
    return isKept(object.segment, markers)
  }

  /** Attempts at one segment share their keys, so any of its objects can be the last to arrive. */
  private onWrite(written: string, bytes: Buffer): void {
    const { bucket } = this.site.world
    const bytesOf = (key: string) => (key === written ? bytes : bucket.objects.get(key)?.bytes)
    const key = bucket.keys(written.replace(/(log|indexes)$/, '')).find((it) => it.endsWith('.manifest')) ?? written
    const object = parseObjectKey(key)
    if (object?.kind !== 'manifest' || (this.segments.has(key) && this.segments.get(key)?.damagedKey !== written)) return
    const { segment } = object
    const keys = segmentKeys(segment)
    const data = bytesOf(keys.data)
    if (data?.length !== segment.sizeBytes || bytesOf(keys.indexes)?.length !== segment.indexesBytes) return
    const partition = Number(key.split('/').at(-2))
    const batches = [...batchHeaders(data)].map(({ at, header }) => {
      const known = this.history(partition).find(header)
      const isEqual = known !== undefined && known.bytes.equals(data.subarray(at, at + header.sizeBytes))
      checkRule(isEqual, 'TS-1', () => `no replica had the batch at offset ${header.baseOffset} of ${keys.data}`)
      this.copies.set(known, (this.copies.get(known) ?? 0) + 1)
      return known
    })
    this.segments.set(key, { partition, keys: Object.values(keys), batches })
  }

  private onSegmentDeleted(manifest: string, { partition, batches, damagedKey }: StoredSegment): void {
    this.segments.delete(manifest)
    if (damagedKey !== undefined) return
    const logStart = this.durableLogStart(manifest.slice(0, manifest.lastIndexOf('/') + 1))
    for (const batch of batches) {
      this.copies.set(batch, (this.copies.get(batch) ?? 0) - 1)
      if (this.isInBucket(batch) || batch.isLost) continue
      const subject = `${manifest} was deleted with the last copy of offset ${batch.header.lastOffset}`
      checkRule(!this.history(partition).isRetained(batch, this.site.world.clock.wall()), 'TS-3', () => `${subject}, which is retained`)
      checkRule(batch.header.lastOffset < logStart, 'TS-3', () => `${subject}, but the bucket has the log start ${logStart}`)
    }
  }

  private durableLogStart(folder: string): Offset {
    const objects = this.site.world.bucket.keys(folder).map(parseObjectKey)
    return Math.max(0, ...objects.map((it) => (it?.kind === 'log-start' ? it.offset : 0)))
  }

  /** A rebuilt follower skips records without comparing them, so another replica may have to repair them. */
  private mayBeLocal(partition: number, offset: Offset): boolean {
    return (
      !this.site.isHealthy ||
      this.site.replicas().some(({ hosted }) => hosted.partition === partition && hosted.log.localLogStartOffset <= offset)
    )
  }

  private checkReplica(node: NodeId, hosted: HostedPartition): void {
    const { log } = hosted
    const history = this.history(hosted.partition)
    const now = this.site.world.clock.wall()
    const name = `${hosted.name} on node ${node}`
    const lastOfProducer = new Map<number, KnownBatch>()
    for (const batch of history.logOf(hosted)) {
      const { baseOffset, leaderEpoch, producerId, isControl } = batch.header
      const isRetained = history.isRetained(batch, now)
      if (baseOffset < log.logStartOffset) {
        // The history of an empty follower is unknown.
        if (hosted.isLeader || log.logStartOffset < log.logEndOffset)
          checkRule(!isRetained, 'TS-4', () => `${name} starts at offset ${log.logStartOffset}, but ${baseOffset} is retained`)
        continue
      }
      const isStored = baseOffset >= log.localLogStartOffset || this.isInBucket(batch)
      if (this.damagedBatches.has(batch))
        checkRule(
          isStored || !isRetained || this.mayBeLocal(hosted.partition, baseOffset),
          'TS-13',
          () => `${name} has deleted offset ${baseOffset}, whose only other copy is damaged`,
        )
      else checkRule(isStored || !isRetained, 'TS-2', () => `${name} has deleted offset ${baseOffset}, which the bucket lacks`)
      const epoch = log.epochForOffset(baseOffset)
      checkRule(epoch === leaderEpoch, 'TS-6', () => `${name} has epoch ${epoch} at offset ${baseOffset}, not ${leaderEpoch}`)
      if (!isControl) lastOfProducer.set(producerId, batch)
    }
    for (const [producerId, { header }] of lastOfProducer) {
      const entry = log.producerEntry(producerId)
      const isKnown = entry !== undefined && (entry.epoch > header.producerEpoch || entry.batches.at(-1)?.lastOffset === header.lastOffset)
      checkRule(isKnown, 'TS-6', () => `${name} lacks the state of producer ${producerId} at offset ${header.lastOffset}`)
    }
  }
}
