import { StoreError } from '../../base/object-store.ts'
import { DiskError } from '../../base/ports.ts'
import type { Millis, Offset } from '../../base/units.ts'
import { CorruptLogError } from '../../log/outcomes.ts'
import { uploadSegment } from '../../log/remote/segment-objects.ts'
import type { TieredReplica } from './context.ts'
import { dueUploads, type Extent } from './tiering-rules.ts'

const readChunkBytes = 1024 * 1024

/** Copies a leader's closed segments to the store, oldest first. */
export class SegmentUploader {
  private readonly tiered: TieredReplica
  /** When each pending upload was first seen to be due, by base offset. */
  private dueSince = new Map<Offset, Millis>()
  /** The start of an upload that no listing has followed. It may have succeeded although it failed. */
  private unlistedOffset: Offset | null = null

  constructor(tiered: TieredReplica) {
    this.tiered = tiered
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
    const { uploads, counters } = this.tiered.context
    const isStillNext = (): boolean => {
      const next = this.next()
      return next?.baseOffset === segment.baseOffset && next.endOffset === segment.endOffset && next.sizeBytes === segment.sizeBytes
    }
    try {
      await uploads.run(segment.sizeBytes, isStillNext, () => this.upload(segment))
    } catch (error) {
      if (error instanceof StoreError) counters.copyErrors += 1
      throw error
    }
    return true
  }

  private next(): Extent | undefined {
    const { log, replica } = this.tiered.hosted
    const [segment] = this.observeDue()
    if (segment === undefined || !this.tiered.isReadyLeader) return undefined
    return segment.endOffset <= log.lastStableOffset(replica.highWatermark) ? segment : undefined
  }

  private observeDue(): Extent[] {
    const { hosted, listing, damagedIds, context, isActive } = this.tiered
    const { log } = hosted
    const { clock } = context.ports
    if (!isActive || !hosted.isLeader || log.config.remoteLogCopyDisable) {
      this.dueSince.clear()
      return []
    }
    const local = { closed: log.closedSegments(), sizeBytes: log.sizeBytes, logStartOffset: log.logStartOffset }
    const due = dueUploads(local, listing.chainWithout(damagedIds), log.config, clock.wall())
    this.dueSince = new Map(due.map(({ baseOffset }) => [baseOffset, this.dueSince.get(baseOffset) ?? clock.mono()]))
    return due
  }

  private async upload({ baseOffset, endOffset, sizeBytes }: Extent): Promise<void> {
    const { hosted, listing, context } = this.tiered
    const { store, ports, counters } = context
    const source = hosted.log.exportSegment(baseOffset)
    const uploaderEpoch = hosted.replica.leaderEpoch
    // Otherwise a power cut could leave a sole replica behind its own remote segments, whose offsets it would use again.
    if (hosted.log.flushedOffset < endOffset) await hosted.log.flushRolled()
    counters.copyRequests += 1
    this.unlistedOffset = baseOffset
    const { id } = await uploadSegment(store, {
      folder: listing.folder,
      id: ports.entropy.uuid(),
      uploaderEpoch,
      startOffset: baseOffset,
      endOffset,
      epochs: source.epochs(),
      aborted: await source.abortedTransactions(),
      producerSnapshot: await source.producerSnapshot(),
      data: { sizeBytes, chunks: () => source.chunks(readChunkBytes) },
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

  private async listLastUpload(): Promise<void> {
    if (this.unlistedOffset === null) return
    await this.tiered.listing.refresh(this.unlistedOffset)
    this.unlistedOffset = null
  }
}
