import { type BackgroundBudget, budgetOf } from '../../base/concurrency/background-budget.ts'
import { StoreError } from '../../base/object-store.ts'
import { DiskError } from '../../base/ports.ts'
import type { Millis, Offset } from '../../base/units.ts'
import { CorruptLogError } from '../../log/outcomes.ts'
import { overlaps } from '../../log/remote/damage.ts'
import { dataKey, type Upload } from '../../log/remote/object-names.ts'
import { corruptRangeOf, readBack } from '../../log/remote/read-back.ts'
import { type Chunk, ChunkBuilder, encodeIndexes, SegmentIndexes } from '../../log/remote/segment-indexes.ts'
import { type SegmentSource, uploadSegment } from '../../log/remote/segment-objects.ts'
import type { SegmentExport } from '../../log/segment-export.ts'
import type { TieredReplica } from './context.ts'
import { UploadIds } from './ownership/upload-ids.ts'
import { isDamage } from './partition-listing.ts'
import { dueUploads, type Extent } from './tiering-rules.ts'

const readChunkBytes = 1024 * 1024
/** The store hashes or encrypts this much in under a millisecond. */
const stepBytes = 256 * 1024
/** Each follower waits this many task intervals longer than the one before, so that usually one replica repairs a segment. */
const repairStaggerIntervals = 3
const replacementIntervalsMax = 1_024

/** All attempts write the same bytes to the same keys, so they leave one copy, and a late write changes nothing. */
interface PendingUpload {
  /** Identifies the local segment and the leader epoch. */
  readonly subject: string
  /** Later attempts use new keys, because the old objects could be deleted as orphans during the upload. */
  readonly expiresAt: Millis
  readonly description: Omit<SegmentSource, 'data'>
}

/** Copies closed segments to the store, oldest first. A follower uploads only to replace damaged segments. */
export class SegmentUploader {
  private readonly tiered: TieredReplica
  private readonly ids: UploadIds
  /** When each pending upload was first seen to be due, by base offset. */
  private dueSince = new Map<Offset, Millis>()
  /** The start of an upload that no listing has followed. It may have succeeded although it failed. */
  private unlistedOffset: Offset | null = null
  private pending: PendingUpload | null = null

  constructor(tiered: TieredReplica) {
    this.tiered = tiered
    this.ids = new UploadIds(tiered)
  }

  lag(): { readonly uploadLagBytes: number; readonly uploadLagSegments: number; readonly uploadLagMs: Millis } {
    let due: Extent[] = []
    try {
      due = this.observeDue()
    } catch (error) {
      // The upload job meets the same error, and reports it.
      if (!(error instanceof DiskError || error instanceof CorruptLogError)) throw error
    }
    const now = this.tiered.context.ports.clock.mono()
    return {
      uploadLagBytes: due.reduce((sum, it) => sum + it.sizeBytes, 0),
      uploadLagSegments: due.length,
      uploadLagMs: Math.round([...this.dueSince.values()].reduce((max, since) => Math.max(max, now - since), 0)),
    }
  }

  /** Returns false if no segment can be uploaded now. */
  async uploadNext(): Promise<boolean> {
    await this.listLastUpload()
    const segment = this.next()
    if (segment === undefined) return false
    await this.uploadIf(segment, () => {
      const next = this.next()
      return next?.baseOffset === segment.baseOffset && next.endOffset === segment.endOffset && next.sizeBytes === segment.sizeBytes
    })
    return true
  }

  /** Returns false if the upload is no longer wanted or allowed after its wait for the throttle. */
  async uploadIf(segment: Extent, isWanted: () => boolean): Promise<boolean> {
    const { uploads, counters } = this.tiered.context
    const mayStart = (): boolean => isWanted() && this.ids.covers(segment.endOffset)
    let isUploaded = false
    try {
      await this.ids.prepare(segment.endOffset)
      await uploads.run(segment.sizeBytes, mayStart, async () => {
        await this.upload(segment)
        isUploaded = true
      })
    } catch (error) {
      if (error instanceof StoreError) counters.copyErrors += 1
      throw error
    }
    return isUploaded
  }

  private next(): Extent | undefined {
    const { log, replica, isLeader } = this.tiered.hosted
    const [segment] = this.observeDue()
    if (segment === undefined || !(isLeader ? this.tiered.isReadyLeader : this.tiered.mayRepair)) return undefined
    if (this.isDelayed(segment)) return undefined
    return segment.endOffset <= log.lastStableOffset(replica.highWatermark) ? segment : undefined
  }

  /** A store that corrupts every upload must not collect a copy in each task interval. */
  private isDelayed({ baseOffset, endOffset }: Extent): boolean {
    const { hosted, damage, context } = this.tiered
    const { isr, leader, options } = hosted.replica
    const rank = isr.filter((id) => id !== leader).indexOf(options.brokerId) + 1
    const copies = damage.view.corrupt.filter(({ segment }) => segment.startOffset === baseOffset && segment.endOffset === endOffset)
    const intervals = rank * repairStaggerIntervals + (copies.length < 2 ? 0 : Math.min(2 ** copies.length, replacementIntervalsMax))
    return context.ports.clock.mono() < (this.dueSince.get(baseOffset) ?? Infinity) + intervals * context.settings().taskIntervalMs
  }

  private observeDue(): Extent[] {
    const { hosted, damage, context, isActive } = this.tiered
    const { log } = hosted
    const { clock } = context.ports
    if (!isActive || !(hosted.isLeader || damage.view.wanted.length > 0) || log.config.remoteLogCopyDisable) {
      this.dueSince.clear()
      return []
    }
    const local = { closed: log.closedSegments(), sizeBytes: log.sizeBytes, logStartOffset: log.logStartOffset }
    const { intactChain, wanted } = damage.view
    const isWanted = ({ baseOffset, endOffset }: Extent) => wanted.some((it) => overlaps(it, { startOffset: baseOffset, endOffset }))
    const due = hosted.isLeader
      ? dueUploads(local, intactChain, log.config, clock.wall())
      : dueUploads(local, intactChain, { ...log.config, remoteUploadMaxDelayMs: 0 }, clock.wall()).filter(isWanted)
    this.dueSince = new Map(due.map(({ baseOffset }) => [baseOffset, this.dueSince.get(baseOffset) ?? clock.mono()]))
    return due
  }

  private async upload(segment: Extent): Promise<void> {
    const { baseOffset, endOffset, sizeBytes } = segment
    const { hosted, listing, context } = this.tiered
    const { store, ports, counters } = context
    const source = hosted.log.exportSegment(baseOffset)
    const description = await this.describe(segment, source)
    // Otherwise a power cut could leave a sole replica behind its own remote segments, whose offsets it would use again.
    if (hosted.log.flushedOffset < endOffset) await hosted.log.flushRolled()
    counters.copyRequests += 1
    this.unlistedOffset = baseOffset
    const { id } = await uploadSegment(store, {
      ...description,
      storedChunks: await this.storedChunks(description, source),
      data: { sizeBytes, chunks: () => source.chunks(readChunkBytes) },
      pace: (pieces) => withinBudget(budgetOf(ports.clock), pieces),
      beforeCommit: () => {
        if (!this.tiered.isActive) throw new StoreError('unavailable', `${hosted.name} is no longer tiered on this broker`)
      },
    })
    counters.copyBytes += sizeBytes
    await this.listLastUpload()
    const offsets = `offsets ${baseOffset} to ${endOffset - 1}`
    if (endOffset > hosted.log.logStartOffset && !listing.contents.segments.some((it) => it.id === id))
      throw new StoreError('no-object', `${store.url} acknowledged ${offsets}, but does not list their objects with the right sizes`)
    ports.log.write('info', 'remote-segment-copied', `${hosted.name}: copied ${offsets} (${sizeBytes} bytes) to remote storage`)
  }

  private async describe({ baseOffset, endOffset, sizeBytes }: Extent, source: SegmentExport): Promise<PendingUpload['description']> {
    const { hosted, listing, damage, context } = this.tiered
    const { clock } = context.ports
    const { pending } = this
    const uploaderEpoch = hosted.replica.leaderEpoch
    const subject = [uploaderEpoch, baseOffset, endOffset, sizeBytes].join()
    const isCorrupt = damage.view.corrupt.some((it) => it.segment.id === pending?.description.id)
    if (pending?.subject === subject && clock.mono() < pending.expiresAt && !isCorrupt) return pending.description
    const description = {
      folder: listing.folder,
      id: this.ids.next(),
      uploaderEpoch,
      startOffset: baseOffset,
      endOffset,
      epochs: source.epochs(),
      arrivedAt: source.arrivedAt(),
      uploadedAt: clock.wall(),
      aborted: await source.abortedTransactions(),
      producerSnapshot: await source.producerSnapshot(),
    }
    this.pending = { subject, description, expiresAt: clock.mono() + context.timing.orphanGraceMs / 3 }
    return description
  }

  /** The store may have kept the data of an attempt without confirming it in time. A download then replaces the confirmation. */
  private async storedChunks(upload: Upload, source: SegmentExport): Promise<readonly Chunk[] | undefined> {
    const { listing, context } = this.tiered
    if (!listing.contents.orphans.some((it) => it.key === dataKey(upload))) return undefined
    const builder = new ChunkBuilder()
    for await (const piece of source.chunks(readChunkBytes)) builder.add(piece)
    const chunks = builder.finish()
    const indexes = new SegmentIndexes(encodeIndexes(chunks, []))
    const stored = readBack(context.store, context.ports.clock, upload, indexes, { startOffset: upload.startOffset, endOffset: Infinity })
    try {
      return (await context.comparisons.run(() => corruptRangeOf(stored))) === null ? chunks : undefined
    } catch (error) {
      if (isDamage(error)) return undefined
      throw error
    }
  }

  private async listLastUpload(): Promise<void> {
    if (this.unlistedOffset === null) return
    await this.tiered.listing.refresh(this.unlistedOffset)
    this.unlistedOffset = null
    if (this.tiered.listing.contents.segments.some((it) => it.id === this.pending?.description.id)) this.pending = null
  }
}

async function* withinBudget(budget: BackgroundBudget, pieces: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  for await (const piece of pieces) {
    for (let at = 0; at < piece.length; at += stepBytes) {
      if (budget.mustWait('tiering')) await budget.nextSlice('tiering')
      yield piece.subarray(at, at + stepBytes)
    }
  }
}
