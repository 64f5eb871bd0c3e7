import { type ObjectPage, type ObjectStore, StoreError } from '../../base/object-store.ts'
import type { Offset, Timestamp, Uuid } from '../../base/units.ts'
import { Slots } from '../../base/concurrency/slots.ts'
import { type Chain, chainOf, type History, needsEpochs } from '../../log/remote/chain.ts'
import { type Damage, parseDamageKey } from '../../log/remote/damage.ts'
import { type Election, electionsIn } from '../../log/remote/elections.ts'
import {
  completeSegments,
  keyBefore,
  type LostHistory,
  parseObjectKey,
  type RemoteSegment,
  segmentKeys,
  type Upload,
} from '../../log/remote/object-names.ts'
import { loadManifest } from '../../log/remote/segment-objects.ts'
import type { StoredLogStart } from './tiering-rules.ts'

type ListedObjects = ObjectPage['objects']

export interface ListedSegment extends RemoteSegment {
  readonly modifiedAt: Timestamp
  /** Changes when one of the three objects is written again. */
  readonly etags: string
  /** An object is newer than the manifest that committed it. */
  readonly isRewritten: boolean
}

/** An object that is not part of a complete segment. Its upload may still be running. */
export interface Orphan extends Upload {
  readonly key: string
  readonly modifiedAt: Timestamp
}

/** Each list is in key order. */
export interface FolderContents {
  readonly segments: readonly ListedSegment[]
  readonly damages: readonly Damage[]
  readonly orphans: readonly Orphan[]
  readonly elections: readonly Election[]
  readonly logStarts: readonly StoredLogStart[]
  readonly lostHistories: readonly LostHistory[]
  readonly hasConflictMarker: boolean
}

/** A replica's copy of the listing of its partition's folder. */
export class PartitionListing {
  readonly folder: string
  /** The whole folder has been listed at least once. */
  isComplete = false
  private current: FolderContents = {
    segments: [],
    damages: [],
    orphans: [],
    elections: [],
    logStarts: [],
    lostHistories: [],
    hasConflictMarker: false,
  }
  private endOffset: Offset = 0
  private cached: { readonly history: string; readonly chain: Chain } | null = null
  private readonly foreignIds = new Set<Uuid>()
  /** An older listing must not replace a newer one. */
  private readonly oneAtATime = new Slots(1)
  private readonly store: ObjectStore
  private readonly history: () => History

  constructor(store: ObjectStore, folder: string, history: () => History) {
    this.store = store
    this.folder = folder
    this.history = history
  }

  get contents(): FolderContents {
    return this.current
  }

  get chain(): Chain {
    const { epochs, logStartOffset, logEndOffset } = this.history()
    const last = epochs.at(-1)
    const history = [logStartOffset, Math.min(logEndOffset, this.endOffset), epochs.length, last?.epoch, last?.startOffset].join()
    if (this.cached?.history !== history) this.cached = { history, chain: chainOf(this.current.segments, this.history()) }
    return this.cached.chain
  }

  /** A copy of this cluster has written to the folder, so no object proves anything, and either cluster may need it. */
  get hasConflict(): boolean {
    return this.foreignIds.size > 0 || this.current.hasConflictMarker
  }

  chainWithout(ids: ReadonlySet<Uuid>): Chain {
    if (ids.size === 0) return this.chain
    const others = this.current.segments.filter((it) => !ids.has(it.id))
    return chainOf(others, this.history())
  }

  /** Lists the log starts, and the segments that start at or above `from`. Rejects with StoreError, with nothing changed. */
  refresh(from: Offset = 0): Promise<void> {
    return this.oneAtATime.run(async () => {
      const parts = await this.listFrom(from)
      const listed = await this.withEpochs(parts.flatMap((it) => it.segments).filter((it) => !this.foreignIds.has(it.id)))
      const isEarlier = (it: Upload): boolean => it.startOffset < from
      const hasConflictMarker = parts.some((it) => it.hasConflictMarker)
      // An operator has resolved the conflict. A foreign segment that is left is detected again.
      if (this.current.hasConflictMarker && !hasConflictMarker) this.foreignIds.clear()
      this.update({
        hasConflictMarker,
        damages: parts.flatMap((it) => it.damages),
        lostHistories: parts.flatMap((it) => it.lostHistories),
        segments: this.current.segments.filter(isEarlier).concat(listed),
        orphans: this.current.orphans.filter(isEarlier).concat(parts.flatMap((it) => it.orphans)),
        elections: parts.flatMap((it) => it.elections),
        logStarts: parts.flatMap((it) => it.logStarts),
      })
      this.isComplete ||= from === 0
    })
  }

  /** Markers follow all segments in key order. */
  refreshMarkers(): Promise<void> {
    return this.refresh(Number.MAX_SAFE_INTEGER)
  }

  /** Records this broker's own changes, without a listing. */
  update(changed: Partial<FolderContents>): void {
    const before = this.current.segments
    this.current = { ...this.current, ...changed }
    const { segments } = this.current
    if (segments.length === before.length && segments.every((it, at) => it.id === before[at]?.id && it.epochs === before[at].epochs)) return
    this.endOffset = segments.reduce((max, it) => Math.max(max, it.endOffset), 0)
    this.cached = null
  }

  forget(segments: readonly RemoteSegment[]): void {
    const ids = new Set(segments.map((it) => it.id))
    if (ids.size > 0) this.update({ segments: this.current.segments.filter((it) => !ids.has(it.id)) })
  }

  /** A copy of this cluster wrote the segment. This replica no longer reads, counts or deletes it. */
  markForeign(segment: RemoteSegment): void {
    this.foreignIds.add(segment.id)
    this.forget([segment])
  }

  /** Parses page by page, so that a long history does not block the event loop. */
  private async listFrom(from: Offset): Promise<FolderContents[]> {
    const parts: FolderContents[] = []
    const firstKey = keyBefore(this.folder, from)
    let held: ListedObjects = []
    for (let after: string | null = firstKey; after !== null;) {
      const page: ObjectPage = await this.store.list(this.folder, { after })
      const objects = [...held, ...page.objects]
      // The objects of the last start offset may continue on the next page.
      const lastStart = objects.at(-1)?.key.slice(0, firstKey.length) ?? ''
      held = objects.splice(objects.findIndex(({ key }) => key.startsWith(lastStart)))
      parts.push(contentsOf(objects))
      after = page.next
    }
    return [...parts, contentsOf(held)]
  }

  private async withEpochs(segments: ListedSegment[]): Promise<ListedSegment[]> {
    const loaded = new Map(this.current.segments.filter((it) => it.epochs !== undefined).map((it) => [it.id, it]))
    const { epochs, logStartOffset, logEndOffset } = this.history()
    for (const [at, segment] of segments.entries()) {
      if (!needsEpochs(segment, { epochs, logStartOffset, logEndOffset })) continue
      try {
        segments[at] = { ...segment, epochs: loaded.get(segment.id)?.epochs ?? (await loadManifest(this.store, segment)).epochs }
      } catch (error) {
        if (!isDamage(error)) throw error
      }
    }
    return segments
  }
}

/** The error concerns one object, not the whole store. */
export function isDamage(error: unknown): error is StoreError {
  return error instanceof StoreError && (error.problem === 'corrupt' || error.problem === 'no-object')
}

function listedSegment(segment: RemoteSegment, modifiedAt: Timestamp, byKey: ReadonlyMap<string, ListedObjects[number]>): ListedSegment {
  const objects = Object.values(segmentKeys(segment)).flatMap((key) => byKey.get(key) ?? [])
  const etags = objects.map((it) => (it.etag === '' ? it.modifiedAt : it.etag)).join()
  return { ...segment, modifiedAt, etags, isRewritten: objects.some((it) => it.modifiedAt > modifiedAt) }
}

function contentsOf(objects: ListedObjects): FolderContents {
  const completeIds = new Set(completeSegments(objects).map((it) => it.id))
  const byKey = new Map(objects.map((it) => [it.key, it]))
  const damages = objects.flatMap(({ key }) => parseDamageKey(key) ?? [])
  const segments: ListedSegment[] = []
  const orphans: Orphan[] = []
  const logStarts: StoredLogStart[] = []
  const lostHistories: LostHistory[] = []
  let hasConflictMarker = false
  for (const { key, modifiedAt } of objects) {
    const object = parseObjectKey(key)
    if (object === null) continue
    if (object.kind === 'log-start') logStarts.push(object)
    else if (object.kind === 'lost-history') lostHistories.push(object)
    else if (object.kind === 'conflict') hasConflictMarker = true
    else {
      const upload = object.kind === 'manifest' ? object.segment : object.upload
      if (!completeIds.has(upload.id)) orphans.push({ ...upload, key, modifiedAt })
      else if (object.kind === 'manifest') segments.push(listedSegment(object.segment, modifiedAt, byKey))
    }
  }
  return { segments, damages, orphans, elections: electionsIn(objects), logStarts, lostHistories, hasConflictMarker }
}
