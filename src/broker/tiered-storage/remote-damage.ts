import type { Uuid } from '../../base/units.ts'
import { type Chain, coveredUntil } from '../../log/remote/chain.ts'
import { type Damage, damageKey, markerIdOf, type OffsetRange } from '../../log/remote/damage.ts'
import { dataKey, type RemoteSegment } from '../../log/remote/object-names.ts'
import { corruptRangeOf, readBack } from '../../log/remote/read-back.ts'
import { loadManifest, verifyIndexes } from '../../log/remote/segment-objects.ts'
import type { TieredReplica } from './context.ts'
import { isDamage } from './partition-listing.ts'
import { missingRange } from './remote-retention.ts'

export interface CorruptSegment extends OffsetRange {
  readonly segment: RemoteSegment
}

interface DamageView {
  /** The listed segments with a marker. They stay until they expire, because their other chunks may be the only copy. */
  readonly corrupt: readonly CorruptSegment[]
  /** The corrupt ranges that are retained, and have no intact copy. */
  readonly unrepaired: readonly CorruptSegment[]
  /** Without corrupt segments. Uploads and local retention use it. */
  readonly intactChain: Chain
  /** Without the corrupt segments that are completely replaced. */
  readonly readableChain: Chain
  /** The ranges that `intactChain` lacks because of damage. Any replica uploads its local segments in them. */
  readonly wanted: readonly OffsetRange[]
}

/** A replica's knowledge of corrupt and missing segments (TS-13). Markers in the bucket share it, so it outlasts restarts and elections. */
export class RemoteDamage {
  private readonly tiered: TieredReplica
  /** This replica's findings that the markers do not show yet. Null means intact. */
  private readonly unstored = new Map<Uuid, Damage | null>()
  private cached: { readonly chain: Chain; readonly markers: readonly Damage[]; readonly view: DamageView } | null = null

  constructor(tiered: TieredReplica) {
    this.tiered = tiered
  }

  get view(): DamageView {
    const { chain, contents } = this.tiered.listing
    if (this.cached?.chain !== chain || this.cached.markers !== contents.damages)
      this.cached = { chain, markers: contents.damages, view: this.computeView() }
    return this.cached.view
  }

  problem(): string | null {
    const [first] = this.view.unrepaired
    if (first === undefined) return null
    return (
      `${this.describe(first.segment, first)}. A replica that has these records uploads them again. If this problem stays, put back ` +
      `an earlier version of the objects, or delete the records before offset ${first.endOffset}`
    )
  }

  /** Reads the whole segment, and records the result. Rejects with StoreError. */
  async check(segment: RemoteSegment): Promise<void> {
    const { listing } = this.tiered
    const { id } = segment
    const known = this.view.corrupt.find((it) => it.segment.id === id)
    const isCorruptAt = async ({ startOffset }: OffsetRange) =>
      (await this.findCorruption(segment, { startOffset, endOffset: startOffset + 1 })) !== null
    if (known !== undefined && this.view.unrepaired.includes(known) && (await isCorruptAt(known))) return
    const suspected = await this.findCorruption(segment, segment)
    // The download, and not the object, may have been corrupt.
    const range = suspected && (await this.findCorruption(segment, suspected))
    if (range === null && known === undefined) return
    // Retention may have deleted the segment meanwhile.
    await listing.refresh(segment.startOffset)
    if (!listing.contents.segments.some((it) => it.id === id)) return
    this.unstored.set(markerIdOf(segment), range && { ...range, id: markerIdOf(segment) })
    this.cached = null
    if (range !== null && known === undefined) this.report(this.describe(segment, range))
  }

  report(problem: string): void {
    const { hosted, context } = this.tiered
    context.counters.damagedSegments += 1
    context.ports.log.write('error', 'remote-segment-damaged', `${hosted.name}: ${problem}. Run "odradek health" to see if a copy exists`)
  }

  /** Writes this replica's findings to the bucket. A leader also marks missing offsets, and deletes obsolete markers. */
  async storeMarkers(): Promise<void> {
    const { listing, context, isReadyLeader, mayRepair } = this.tiered
    if (!mayRepair) return
    const findings = [...this.unstored]
    const keysOf = (damages: readonly Damage[]) => damages.map((it) => damageKey(listing.folder, it))
    const stored = keysOf(listing.contents.damages)
    const wanted = keysOf(isReadyLeader ? this.currentMarkers() : this.markers())
    const [added, removed] = [wanted.filter((it) => !stored.includes(it)), stored.filter((it) => !wanted.includes(it))]
    if (added.length + removed.length > 0) {
      await context.maintenance.run(async () => {
        for (const key of added) await context.store.put(key, Buffer.alloc(0))
        if (removed.length > 0) await context.store.delete(removed)
        await listing.refreshMarkers()
      })
    }
    for (const [id, finding] of findings) if (this.unstored.get(id) === finding) this.unstored.delete(id)
  }

  private markers(): Damage[] {
    const others = this.tiered.listing.contents.damages.filter((it) => it.id === null || !this.unstored.has(it.id))
    return [...others, ...this.unstored.values()].filter((it) => it !== null)
  }

  /** The markers of retained offsets, and one that spans all the holes below the leader's local log. */
  private currentMarkers(): Damage[] {
    const { listing, hosted } = this.tiered
    const { logStartOffset, localLogStartOffset } = hosted.log
    const listedIds = new Set(this.view.corrupt.map((it) => markerIdOf(it.segment)))
    const corrupt = this.markers().filter((it) => it.id !== null && (listedIds.has(it.id) || it.endOffset > logStartOffset))
    const missing = missingRange(this.tiered)
    if (missing === null) return corrupt
    const endOffset = listing.chain.reduceRight(
      (end, it) => (it.endOffset >= end ? Math.min(end, it.startOffset) : end),
      localLogStartOffset,
    )
    return [...corrupt, { startOffset: missing.first, endOffset, id: null }]
  }

  private computeView(): DamageView {
    const { listing, hosted } = this.tiered
    const markers = this.markers()
    const byId = new Map(markers.length === 0 ? [] : listing.contents.segments.map((it) => [markerIdOf(it), it]))
    const corrupt = markers.flatMap(({ id, ...range }) => {
      const segment = byId.get(id ?? '')
      return segment === undefined ? [] : [{ ...range, segment }]
    })
    const without = (some: readonly CorruptSegment[]) => listing.chainWithout(new Set(some.map((it) => it.segment.id)))
    const intactChain = without(corrupt)
    const firstLacking = (range: OffsetRange) => coveredUntil(intactChain, Math.max(range.startOffset, hosted.log.logStartOffset))
    // The end of a corrupt segment may belong to another history, which needs no repair.
    const needsCopy = (range: OffsetRange): boolean => {
      const offset = firstLacking(range)
      return offset < Math.min(range.endOffset, coveredUntil(listing.chain, offset))
    }
    return {
      corrupt,
      intactChain,
      unrepaired: corrupt.filter(needsCopy),
      readableChain: without(corrupt.filter((it) => !needsCopy(it.segment))),
      wanted: [
        ...corrupt.map((it) => it.segment).filter(needsCopy),
        ...markers.filter((it) => it.id === null && firstLacking(it) < it.endOffset),
      ],
    }
  }

  private async findCorruption(segment: RemoteSegment, range: OffsetRange): Promise<OffsetRange | null> {
    const { store, ports } = this.tiered.context
    try {
      const indexes = await verifyIndexes(store, segment, await loadManifest(store, segment))
      return await corruptRangeOf(readBack(store, ports.clock, segment, indexes, range))
    } catch (error) {
      if (!isDamage(error)) throw error
      return { startOffset: segment.startOffset, endOffset: segment.endOffset }
    }
  }

  private describe(segment: RemoteSegment, { startOffset, endOffset }: OffsetRange): string {
    return `Offsets ${startOffset} to ${endOffset - 1} are corrupt in the remote segment ${dataKey(segment)}`
  }
}
