import { type ObjectPage, type ObjectStore, StoreError } from '../../base/object-store.ts'
import type { Epoch, Uuid } from '../../base/units.ts'
import { Slots } from '../../base/concurrency/slots.ts'
import { chainOf, type History, needsEpochs } from '../../log/remote/chain.ts'
import { listClaims, loadLineage, stampOf } from '../../log/remote/claims.ts'
import { decidingElection, type Election, electionsIn, hasWholeSegment, loadElection, newestFirst } from '../../log/remote/elections.ts'
import { historyView } from '../../log/remote/history-view.ts'
import { type Lineage, newestClaimFirst } from '../../log/remote/lineage.ts'
import { completeSegments, keyBefore, parseObjectKey, partitionFolder, type RemoteSegment } from '../../log/remote/object-names.ts'
import { loadManifest } from '../../log/remote/segment-objects.ts'
import {
  decodeTopicObject,
  deletionMarkerKey,
  newestTopicObject,
  type TopicObject,
  topicObjectKey,
  topicVersionsFolder,
} from '../../log/remote/topic-object.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { withinLog } from '../../network/client/share-progress.ts'
import { abbreviated } from '../abbreviated.ts'
import { type RetryDeps, RetryingStore } from '../store-retries.ts'
import { historyOf, type PartitionHistory } from './history.ts'

export interface BucketTopic {
  readonly clusterId: string
  readonly folder: string
  readonly name: string
  /** From the folder's name. */
  readonly id: Uuid
  /** Differs between histories, so that an interrupted restore cannot continue with another one. */
  readonly sourceId: Uuid
  readonly partitionCount: number
  /** Null if it is missing or corrupt. */
  readonly object: TopicObject | null
}

const noHistory: History = { epochs: [], logStartOffset: 0, logEndOffset: 0 }
const foldersAtOnce = 16
/** Far above the controller's limit. It keeps a damaged count from causing endless listings. */
const partitionsMax = 100_000

/** Without claims, two branches with the same offsets may be two histories. The listing is in the order of start offsets. */
function checkOneHistory(listed: ObjectPage['objects']): void {
  let furthest = { branch: '', endOffset: 0 }
  for (const { key } of listed) {
    const object = parseObjectKey(key)
    const branch = stampOf(key)?.branch
    if (object?.kind !== 'manifest' || branch === undefined) continue
    const { startOffset, endOffset } = object.segment
    if (branch !== furthest.branch && startOffset < furthest.endOffset)
      throw new AdminError(
        'INVALID_REQUEST',
        `${key} overlaps a segment of history ${furthest.branch}, and the bucket has no claims that show the owner. ` +
          'Put the claims back, or move the segments of the unwanted history out of the bucket.',
      )
    if (endOffset > furthest.endOffset) furthest = { branch, endOffset }
  }
}

/** Reads the objects of a lost cluster, with retries. It never writes. */
export class Bucket {
  /** By cluster id: the histories that `topics` has not selected. */
  readonly otherHistories = new Map<string, readonly string[]>()
  private readonly lineages = new Map<string | undefined, Lineage>()
  private readonly store: RetryingStore
  private readonly slots = new Slots(foldersAtOnce)

  constructor(store: ObjectStore, deps: RetryDeps, { hasResponded = false } = {}) {
    const view = historyView(store, (key) => this.lineages.get(key.split('/', 1)[0]))
    this.store = new RetryingStore(view, deps, { hasResponded })
  }

  /** The topics that were not deleted, of one cluster or of all. Without `history`, later calls see each cluster's latest owner. */
  async topics(clusterId: string | undefined, history?: string): Promise<BucketTopic[]> {
    const found = (await this.entries('')).filter((it) => it.endsWith('/')).map((it) => it.slice(0, -1))
    if (clusterId !== undefined && !found.includes(clusterId))
      throw new AdminError('RESOURCE_NOT_FOUND', `The bucket has no cluster ${clusterId}. It has ${abbreviated(found) || 'none'}.`)
    const candidates = clusterId === undefined ? found : [clusterId]
    await Promise.all(candidates.map((it) => this.slots.run(() => this.selectHistory(it, history))))
    const clusters = candidates.filter((it) => history === undefined || this.lineages.has(it))
    if (history !== undefined && clusters.length === 0) {
      const known = abbreviated([...this.otherHistories.values()].flat()) || 'none'
      throw new AdminError('RESOURCE_NOT_FOUND', `The bucket has no history ${history}. It has ${known}.`)
    }
    const folders = await Promise.all(clusters.map((it) => this.slots.run(() => this.entries(`${it}/`))))
    const topics = await Promise.all(folders.flat().map((it) => this.slots.run(() => this.topicIn(it))))
    return topics.filter((it) => it !== null)
  }

  histories({ folder, partitionCount: length }: BucketTopic, lostEpoch = Infinity): Promise<PartitionHistory[]> {
    return Promise.all(Array.from({ length }, (_, partition) => this.slots.run(() => this.history(folder, partition, lostEpoch))))
  }

  /**
   * The stored offsets and the lost ones. Each is at most the start of the unclean elections since it was last read from the cluster,
   * because the group has not seen their records.
   */
  async offsets({ folder, object }: BucketTopic) {
    const { groupOffsets = [], lostOffsets = [], topicUncleanEpochs = [] } = object ?? {}
    const partitions = [...new Set([...groupOffsets, ...lostOffsets].map((it) => it.partition))]
    const starts = new Map(
      await Promise.all(
        partitions.map((it) => this.slots.run(async () => [it, await this.electionStarts(partitionFolder(folder, it))] as const)),
      ),
    )
    const capped = <T extends (typeof groupOffsets)[number]>(entry: T, epoch: Epoch = Infinity): T => {
      const later = starts.get(entry.partition)?.filter((it) => it.epoch > epoch) ?? []
      return withinLog(entry, Math.min(...later.map((it) => it.startOffset)))
    }
    const keyOf = (it: (typeof groupOffsets)[number]): string => [it.group, it.partition, it.offset].join()
    const lostEpochs = new Map(lostOffsets.map((it) => [keyOf(it), it.topicUncleanEpoch]))
    return {
      groupOffsets: groupOffsets.map((it) => capped(it, lostEpochs.get(keyOf(it)) ?? topicUncleanEpochs[it.partition])),
      lostOffsets: lostOffsets.map((it) => capped(it, it.topicUncleanEpoch)),
    }
  }

  /** Null if an object is missing or corrupt. */
  read<T>(load: (store: ObjectStore) => Promise<T>): Promise<T | null> {
    return this.store.send(load).catch((error: unknown) => {
      if (error instanceof StoreError && (error.problem === 'no-object' || error.problem === 'corrupt')) return null
      throw error
    })
  }

  private async selectHistory(clusterId: string, history: string | undefined): Promise<void> {
    const claims = (await this.store.send((store) => listClaims(store, clusterId))).sort(newestClaimFirst)
    const branch = history ?? claims[0]?.branch
    this.otherHistories.set(
      clusterId,
      [...new Set(claims.map((it) => it.branch))].filter((it) => it !== branch),
    )
    const own = claims.filter((it) => it.branch === branch)
    for (const claim of own) {
      const lineage = await this.read((store) => loadLineage(store, clusterId, claim))
      if (lineage === null) continue
      // Only one history continues a branch, and it may still be running.
      this.lineages.set(clusterId, { ...lineage, sequence: Infinity })
      return
    }
    if (own.length > 0) throw new StoreError('corrupt', `No claim of history ${branch} in ${clusterId}/claims/ is readable.`)
  }

  private async topicIn(folder: string): Promise<BucketTopic | null> {
    const [, clusterId = '', name = '', id] = /^([^/]+)\/([\w.-]+)-([\w-]{22})\/$/.exec(folder) ?? []
    if (id === undefined) return null
    const entries = await this.entries(folder)
    if (entries.includes(deletionMarkerKey(folder))) return null
    const versions = entries.includes(topicVersionsFolder(folder)) ? await this.entries(topicVersionsFolder(folder)) : []
    const object = await newestTopicObject(await this.topicObject(topicObjectKey(folder)), versions, (key) => this.topicObject(key))
    // Another history created the topic.
    if (object === null && (await this.list(folder, false)).length === 0) return null
    // A new partition's first segment can precede the update of the topic object.
    const partitionCount = entries.reduce(
      (max, it) => Math.max(max, Number(/\/(\d{1,5})\/$/.exec(it)?.[1] ?? -1) + 1),
      object?.partitionCount ?? 0,
    )
    const { generation = 0, branch = '' } = this.lineages.get(clusterId) ?? {}
    const sourceId = generation === 0 ? id : branch.slice(0, 11) + id.slice(11)
    return partitionCount === 0 ? null : { clusterId, folder, name: object?.name ?? name, id, sourceId, partitionCount, object }
  }

  private async electionStarts(folder: string): Promise<History['epochs']> {
    const starts: History['epochs'][number][] = []
    for (const election of electionsIn(await this.list(folder, false, keyBefore(folder, Number.MAX_SAFE_INTEGER)))) {
      const log = await this.read((store) => loadElection(store, election))
      if (log !== null)
        starts.push({ epoch: log.uncleanEpoch, startOffset: log.epochs.find((it) => it.epoch >= log.uncleanEpoch)?.startOffset ?? 0 })
    }
    return starts
  }

  private topicObject(key: string): Promise<TopicObject | null> {
    return this.read(async (store) => {
      const decoded = decodeTopicObject(await store.get(key))
      if (decoded === null || decoded.partitionCount > partitionsMax) throw new StoreError('corrupt', `${key} is corrupt`)
      return decoded
    })
  }

  private async history(topicFolder: string, partition: number, lostEpoch: Epoch): Promise<PartitionHistory> {
    const listed = await this.list(partitionFolder(topicFolder, partition), false)
    if (!this.lineages.has(topicFolder.split('/', 1)[0])) checkOneHistory(listed)
    const objects = listed.flatMap((it) => parseObjectKey(it.key) ?? [])
    const lostHistories = objects.filter((it) => it.kind === 'lost-history')
    const lost = lostHistories.find((it) => it.beforeEpoch >= lostEpoch)
    const isSelected = (it: RemoteSegment): boolean => it.lastEpoch < (lost?.beforeEpoch ?? Infinity)
    const committed = objects
      .flatMap((it) => (it.kind === 'manifest' ? it.segment : []))
      .filter(isSelected)
      .sort(newestFirst)
    const election = lost === undefined ? decidingElection(committed[0], electionsIn(listed), lostHistories) : null
    const dropping = await this.droppingElection(election, committed[0])
    const elected = dropping === null || dropping.leaderEpoch >= lostEpoch ? null : dropping.history
    const newest = elected ?? (await this.firstReadable(committed))
    const segments: RemoteSegment[] = []
    for (const segment of completeSegments(listed).filter(isSelected)) {
      const manifest = needsEpochs(segment, newest) ? await this.read((store) => loadManifest(store, segment)) : null
      segments.push(manifest === null ? segment : { ...segment, epochs: manifest.epochs })
    }
    const logStarts =
      lost === undefined
        ? objects.filter((it) => it.kind === 'log-start')
        : [{ leaderEpoch: lost.beforeEpoch, offset: lost.logStartOffset }]
    const lostEpochs = lostHistories.map((it) => it.beforeEpoch)
    if (dropping !== null && lostEpochs.every((it) => it <= (committed[0]?.lastEpoch ?? 0))) lostEpochs.push(dropping.leaderEpoch)
    const listing = { partition, segments, logStarts, lostEpochs, listedEndOffset: committed[0]?.endOffset ?? 0 }
    if (elected === null || elected === noHistory) return historyOf(listing, newest)
    const logEndOffset = chainOf([...segments, ...committed], elected).at(-1)?.endOffset ?? 0
    return historyOf({ ...listing, listedEndOffset: logEndOffset }, { ...elected, logEndOffset })
  }

  /** Null if the elected leader kept the newest segment. If its log is unknown, every record may be dropped, and counts as a hole. */
  private async droppingElection(election: Election | 'unknown' | null, newest: RemoteSegment | undefined) {
    if (election === null || newest === undefined) return null
    if (election === 'unknown') return { leaderEpoch: newest.lastEpoch + 1, history: noHistory }
    const history = (await this.read((store) => loadElection(store, election))) ?? noHistory
    return hasWholeSegment(history, newest) ? null : { leaderEpoch: election.leaderEpoch, history }
  }

  private async firstReadable(segments: readonly RemoteSegment[]): Promise<History> {
    for (const segment of segments) {
      const manifest = await this.read((store) => loadManifest(store, segment))
      if (manifest !== null) return { epochs: manifest.epochs, logStartOffset: 0, logEndOffset: segment.endOffset }
    }
    return noHistory
  }

  private async entries(folder: string): Promise<string[]> {
    return (await this.list(folder, true)).map((it) => it.key)
  }

  private async list(prefix: string, isShallow: boolean, start?: string): Promise<ObjectPage['objects']> {
    const pages: ObjectPage[] = []
    for (let after: string | null | undefined = start; after !== null; after = pages.at(-1)?.next) {
      const options = { after, isShallow }
      pages.push(await this.store.send((store) => store.list(prefix, options)))
    }
    return pages.flatMap((it) => it.objects)
  }
}
