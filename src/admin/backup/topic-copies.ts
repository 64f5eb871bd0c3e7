// Finds the backups that hold each topic. A topic that is deleted and created again is another topic, with another id.
import { sum } from '../../base/lists.ts'
import type { Offset } from '../../base/units.ts'
import { currentDrops, DropReader, unfolded } from './drop-list.ts'
import { TopicNames } from './hidden-names.ts'
import {
  type BackupSummary,
  type BackupTopic,
  dropsTopic,
  hasRecords,
  type LastCopy,
  type Manifest,
  objectsOf,
  type RestoreSource,
  type StoredDrop,
} from './manifest.ts'
import { closedText } from './passphrase.ts'
import { isMissing, isUnreadable, type Repository } from './repository.ts'
import type { UnreadableBackup } from './summaries.ts'
import { deletesFinished } from './topics.ts'
import { retryOffsetsOf, trimmedTopicsOf } from './trimming.ts'

export interface ReadingOptions {
  /** Reports the progress of a search through the manifests. */
  readonly onReading?: ((position: number, total: number) => void) | undefined
}

/** Takes one bit for each backup from its first member to its last. Lists of ids would take gigabytes in a large location. */
class BackupSet {
  private readonly backups: readonly BackupSummary[]
  private readonly start: number
  private readonly words: number[] = []

  constructor(backups: readonly BackupSummary[], start: number) {
    this.backups = backups
    this.start = start
  }

  add(index: number): this {
    const bit = index - this.start
    this.words[bit >> 5] = (this.words[bit >> 5] ?? 0) | (1 << (bit % 32))
    return this
  }

  /** Oldest first. */
  ids(): string[] {
    const span = this.backups.slice(this.start, this.start + 32 * this.words.length)
    return span.filter((_, bit) => ((this.words[bit >> 5] ?? 0) & (1 << (bit % 32))) !== 0).map((it) => it.id)
  }
}

/** The size and the offsets are those of the last copy. */
export interface TopicCopies extends Pick<BackupTopic, 'name' | 'topicId' | 'restoredFrom'> {
  readonly clusterId: string
  readonly holders: BackupSet
  /** The backups that have records of the topic. */
  readonly copies: BackupSet
  readonly first: BackupSummary
  /** The last backup with records, if there is one. */
  readonly last: BackupSummary
  readonly sizeBytes: number
  readonly partitions: readonly { readonly logStartOffset: Offset; readonly endOffset: Offset }[]
  /** The backups before this one may have the last copy of deleted records that no drop in the index covers. */
  readonly trimmedIn?: string | undefined
}

export interface TopicIndex {
  /** In the order of their first backups. */
  readonly topics: readonly TopicCopies[]
  /** The backups that exclude a topic, by its name. */
  readonly excluded: ReadonlyMap<string, BackupSet>
  readonly unreadable: readonly UnreadableBackup[]
  /** With `needsNames`: the backups that are left out because their key is missing. */
  readonly closed: readonly UnreadableBackup[]
  readonly drops: readonly StoredDrop[]
}

interface IndexOptions extends ReadingOptions {
  /** The ids of all backups, if the index covers only some. */
  readonly listedIds?: readonly string[]
  /** The caller looks topics up by their names, so an outline is of no use. */
  readonly needsNames?: boolean
  /** Otherwise, these names replace hidden ones. */
  readonly names?: TopicNames
}

/** Limits the search for drops in a quick command, if a manifest has no list of them. */
export const manifestsSearchedMax = 16

/** Reads the manifests one at a time, and passes each readable one to `onManifest`. `backups` is in order. */
export async function readTopicIndex(
  repository: Repository,
  backups: readonly BackupSummary[],
  { listedIds = backups.map((it) => it.id), ...options }: IndexOptions,
  onManifest?: (manifest: Manifest) => void,
): Promise<TopicIndex> {
  const topics = new Map<string, TopicCopies>()
  const excluded = new Map<string, BackupSet>()
  const unreadable: UnreadableBackup[] = []
  const closed: UnreadableBackup[] = []
  const reader = new DropReader()
  for await (const { index, backup, manifest } of readableManifests(repository, backups, options, { unreadable, closed })) {
    const newSet = () => new BackupSet(backups, index)
    const { id, clusterId } = backup
    onManifest?.(manifest)
    reader.add(manifest)
    for (const name of manifest.excluded ?? []) excluded.set(name, (excluded.get(name) ?? newSet()).add(index))
    const uncovered = uncoveredTopics(manifest, unreadable)
    for (const topic of manifest.topics) {
      const { name, topicId } = topic
      const key = `${clusterId}/${name}/${topicId}`
      const known = topics.get(key)
      const trimmedIn = wasTrimmed(known, topic, uncovered, manifest) ? id : known?.trimmedIn
      const { first = backup, holders = newSet(), copies = newSet(), restoredFrom = topic.restoredFrom } = known ?? {}
      holders.add(index)
      if (hasRecords(topic)) copies.add(index)
      else if (known !== undefined && known.sizeBytes > 0) {
        topics.set(key, { ...known, trimmedIn })
        continue
      }
      const sizeBytes = sum(objectsOf([topic]), (it) => it.sizeBytes)
      const partitions = topic.partitions.map(({ logStartOffset, endOffset }) => ({ logStartOffset, endOffset }))
      topics.set(key, { name, topicId, clusterId, restoredFrom, holders, copies, first, last: backup, sizeBytes, partitions, trimmedIn })
    }
  }
  const all = [...topics.values()]
  const unreadableIds = new Set([...unreadable, ...closed].map((it) => it.id))
  const readableIds = listedIds.filter((it) => !unreadableIds.has(it))
  return { topics: all, excluded, unreadable, closed, drops: currentDrops(reader.drops, all, readableIds) }
}

/** Adds the other backups to `skipped`, unless they have been removed. */
async function* readableManifests(
  repository: Repository,
  backups: readonly BackupSummary[],
  { onReading, needsNames = false, names = new TopicNames() }: IndexOptions,
  skipped: Record<'unreadable' | 'closed', UnreadableBackup[]>,
) {
  for (const [index, backup] of backups.entries()) {
    onReading?.(index + 1, backups.length)
    const { id } = backup
    const manifest = await repository.readManifest(id).catch((error: unknown) => {
      if (isUnreadable(error)) skipped.unreadable.push({ id, code: error.code, message: error.message })
      else if (!isMissing(error)) throw error
      return null
    })
    if (manifest === null) continue
    if (!needsNames) yield { index, backup, manifest: names.unify(manifest) }
    else if (manifest.isOutline) skipped.closed.push({ id, code: 'INVALID_ARGUMENT', message: closedText([id], repository.passphrase) })
    else yield { index, backup, manifest }
  }
}

/** The names of the topics whose deleted records no drop keeps. A manifest without drops does not show the purge of a queue. */
function uncoveredTopics(manifest: Manifest, unreadable: readonly UnreadableBackup[]): ReadonlySet<string> {
  const { topics, drops } = manifest
  const isUnusable = (drop: StoredDrop): boolean => !dropsTopic(drop) && unreadable.some(({ id }) => id === drop.holderId)
  const uncovered = drops === undefined ? topics.filter(deletesFinished) : unfolded(drops).filter(isUnusable)
  return new Set([...trimmedTopicsOf(manifest), ...retryOffsetsOf(manifest).map((it) => it.topic), ...uncovered.map((it) => it.name)])
}

/** An outline has no offsets, so any of its uncovered topics may have been trimmed. */
function wasTrimmed(
  earlier: TopicCopies | undefined,
  topic: BackupTopic,
  uncovered: ReadonlySet<string>,
  { isOutline }: Manifest,
): boolean {
  if (!uncovered.has(topic.name)) return false
  if (isOutline) return earlier !== undefined
  return topic.partitions.some((it, index) => it.logStartOffset > (earlier?.partitions[index]?.logStartOffset ?? Infinity))
}

/** Carries the origins and the former topics of `earlier`, oldest first, into a new backup. */
export function continueTopics(
  earlier: readonly Manifest[],
  present: readonly BackupTopic[],
  restores: ReadonlyMap<string, RestoreSource> | undefined,
  oldestBackupId: string,
) {
  const keyOf = ({ name, topicId }: Omit<LastCopy, 'backupId'>): string => `${name}/${topicId}`
  const known = new Map(earlier.flatMap((it) => it.topics).map((it) => [keyOf(it), it]))
  const copies = new Map<string, LastCopy>()
  for (const { id, topics, formerTopics = [] } of earlier) {
    for (const it of formerTopics) if (it.backupId >= oldestBackupId) copies.set(keyOf(it), it)
    for (const it of topics.filter(hasRecords)) copies.set(keyOf(it), { name: it.name, topicId: it.topicId, backupId: id })
  }
  const topics = present.map((topic) => {
    const restoredFrom = restores?.get(topic.name) ?? known.get(keyOf(topic))?.restoredFrom
    return restoredFrom ? { ...topic, restoredFrom } : topic
  })
  for (const it of topics.filter(hasRecords)) copies.delete(keyOf(it))
  return { topics, formerTopics: [...copies.values()] }
}
