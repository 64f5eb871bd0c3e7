import { StoreError } from '../../base/object-store.ts'
import type { Millis, Timestamp, Uuid } from '../../base/units.ts'
import { overlaps } from '../../log/remote/damage.ts'
import { dataKey, type RemoteSegment } from '../../log/remote/object-names.ts'
import type { TieredReplica } from './context.ts'
import type { ListedSegment } from './partition-listing.ts'
import { impliedLogStart } from './tiering-rules.ts'

/** An idle replica sends one LIST request in this many task intervals, whatever the size of its folder. */
const intervalsPerListRequest = 20
const segmentsPerListRequest = 333
/** Limits the request rate for small segments. */
const chargedBytesMin = 1024 * 1024

/**
 * Finds damage without a consumer. Listings show removed and rewritten objects, and a slow download of all segments shows the corruption
 * of the store's disks. A changed ETag is only a reason to read a segment, so a copied bucket raises no alarm.
 */
export class RemoteScrubber {
  private readonly tiered: TieredReplica
  private readonly suspects = new Set<Uuid>()
  private readonly checkedAt = new Map<Uuid, Timestamp>()
  private seen: readonly ListedSegment[] = []
  private listedMarkers = '[]'
  private listedAt: Millis
  private recheckedAt: Millis = -Infinity
  /** The next routine check, with its place in the broker's schedule. */
  private scheduled: { readonly id: Uuid; readonly at: Millis } | null = null

  constructor(tiered: TieredReplica) {
    this.tiered = tiered
    this.listedAt = this.now
  }

  /** The time until the next check. */
  get delayMs(): Millis {
    return this.suspects.size > 0 ? 0 : Math.ceil((this.scheduled?.at ?? Infinity) - this.now)
  }

  /** A read of the segment has failed. */
  suspect({ id }: RemoteSegment): void {
    if (!this.tiered.damage.view.corrupt.some((it) => it.segment.id === id)) this.suspects.add(id)
  }

  /** Checks at most one segment. Rejects with StoreError. */
  async step(): Promise<void> {
    const { listing, damage, context } = this.tiered
    if (!listing.isComplete) return
    this.noteChanges()
    await this.maybeList()
    this.noteChanges()
    this.suspectDue()
    const [id] = this.suspects
    if (id === undefined) return
    const segment = listing.contents.segments.find((it) => it.id === id)
    this.suspects.delete(id)
    if (segment === undefined) return
    try {
      await context.scrubs.run(async () => (this.tiered.isActive ? damage.check(segment) : undefined))
    } catch (error) {
      if (!(error instanceof StoreError && error.problem === 'archived')) {
        this.suspects.add(id)
        throw error
      }
    }
    this.checkedAt.set(id, context.ports.clock.wall())
    this.suspectDue()
  }

  private get now(): Millis {
    return this.tiered.context.ports.clock.mono()
  }

  /** A follower lists only the markers, until one asks for a repair. */
  private async maybeList(): Promise<void> {
    const { listing, damage, hosted, context } = this.tiered
    const markers = () => JSON.stringify(listing.contents.damages)
    const isRepairing = () => damage.view.wanted.length > 0 || markers() !== this.listedMarkers
    const listsAll = () => hosted.isLeader || isRepairing()
    const requests = listsAll() ? 1 + Math.floor(listing.contents.segments.length / segmentsPerListRequest) : 1
    if (this.now - this.listedAt < requests * (isRepairing() ? 1 : intervalsPerListRequest) * context.settings().taskIntervalMs) return
    await context.maintenance.run(async () => {
      if (!listsAll()) await listing.refreshMarkers()
      if (listsAll()) await listing.refresh()
    })
    this.listedAt = this.now
    this.listedMarkers = markers()
  }

  private noteChanges(): void {
    const { listing, damage, hosted, isReadyLeader } = this.tiered
    const { segments, logStarts } = listing.contents
    if (segments === this.seen) return
    const before = new Map(this.seen.map((it) => [it.id, it]))
    this.seen = segments
    for (const { id, etags } of segments) {
      if (hosted.isLeader && (before.get(id)?.etags ?? etags) !== etags) this.suspects.add(id)
      before.delete(id)
    }
    const logStart = Math.max(hosted.log.logStartOffset, impliedLogStart(logStarts, hosted.log))
    for (const [id, gone] of before) {
      this.checkedAt.delete(id)
      if (isReadyLeader && !listing.hasConflict && gone.endOffset > logStart)
        damage.report(`An object of the remote segment ${dataKey(gone)} was removed, or has changed its size`)
    }
  }

  private suspectDue(): void {
    const { damage, context, isReadyLeader } = this.tiered
    if (!isReadyLeader) {
      this.scheduled = null
      return
    }
    // An operator may have repaired the store without changing an ETag.
    if (this.now - this.recheckedAt >= intervalsPerListRequest * context.settings().taskIntervalMs) {
      this.recheckedAt = this.now
      for (const { segment } of damage.view.unrepaired) this.suspects.add(segment.id)
    }
    this.scheduled ??= this.scheduleNext()
    if (this.scheduled === null || this.scheduled.at > this.now) return
    this.suspects.add(this.scheduled.id)
    this.scheduled = null
  }

  private scheduleNext(): RemoteScrubber['scheduled'] {
    const { listing, damage, hosted, context } = this.tiered
    const { scrubBytesPerSecond, scrubIntervalMs } = context.settings()
    if (scrubBytesPerSecond === 0) return null
    const wall = context.ports.clock.wall()
    const { corrupt } = damage.view
    const retained = listing.contents.segments.filter((it) => it.endOffset > hosted.log.logStartOffset && !this.suspects.has(it.id))
    const doubtful = retained.filter((it) => !this.checkedAt.has(it.id) && (it.isRewritten || corrupt.some((other) => overlaps(it, other))))
    const due =
      doubtful.length > 0 ? doubtful : retained.filter((it) => wall - (this.checkedAt.get(it.id) ?? it.modifiedAt) >= scrubIntervalMs)
    // Progress is not stored. An arbitrary order lets frequent restarts reach every segment.
    const segment = due[Math.floor(wall) % due.length]
    if (segment === undefined) return null
    const at = Math.max(this.now, context.nextScrubAt)
    context.nextScrubAt = at + (1000 * Math.max(segment.sizeBytes, chargedBytesMin)) / scrubBytesPerSecond
    return { id: segment.id, at }
  }
}
