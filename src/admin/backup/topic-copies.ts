// Finds the backups that hold each topic. A topic that is deleted and created again is another topic, with another id.
import { sum } from '../../base/lists.ts'
import { shellQuoted } from '../../base/shell-quoted.ts'
import type { Offset, Uuid } from '../../base/units.ts'
import { SCHEMAS_TOPIC } from '../../protocol/internal-topics.ts'
import { type BackupSummary, type BackupTopic, type LastCopy, type Manifest, objectsOf, type RestoreSource, sha256Of } from './manifest.ts'
import { isMissing, isUnreadable, type Repository } from './repository.ts'
import type { UnreadableBackup } from './summaries.ts'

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
}

export interface TopicIndex {
  /** In the order of their first backups. */
  readonly topics: readonly TopicCopies[]
  /** The backups that exclude a topic, by its name. */
  readonly excluded: ReadonlyMap<string, BackupSet>
  readonly unreadable: readonly UnreadableBackup[]
}

function hasRecords({ partitions }: BackupTopic): boolean {
  return partitions.some((it) => it.objects.length > 0)
}

/** Reads the manifests one at a time, and passes each readable one to `onManifest`. `backups` is in order. */
export async function readTopicIndex(
  repository: Repository,
  backups: readonly BackupSummary[],
  { onReading }: ReadingOptions,
  onManifest?: (manifest: Manifest) => void,
): Promise<TopicIndex> {
  const topics = new Map<string, TopicCopies>()
  const excluded = new Map<string, BackupSet>()
  const unreadable: UnreadableBackup[] = []
  for (const [index, backup] of backups.entries()) {
    onReading?.(index + 1, backups.length)
    const newSet = () => new BackupSet(backups, index)
    const { id, clusterId } = backup
    const manifest = await repository.readManifest(id).catch((error: unknown) => {
      if (isUnreadable(error)) unreadable.push({ id, code: error.code, message: error.message })
      else if (!isMissing(error)) throw error
      return null
    })
    if (manifest === null) continue
    onManifest?.(manifest)
    for (const name of manifest.excluded ?? []) excluded.set(name, (excluded.get(name) ?? newSet()).add(index))
    for (const topic of manifest.topics) {
      const { name, topicId } = topic
      const key = `${clusterId}/${name}/${topicId}`
      const known = topics.get(key)
      const { first = backup, holders = newSet(), copies = newSet(), restoredFrom = topic.restoredFrom } = known ?? {}
      holders.add(index)
      if (hasRecords(topic)) copies.add(index)
      else if (known !== undefined && known.sizeBytes > 0) continue
      const sizeBytes = sum(objectsOf([topic]), (it) => it.sizeBytes)
      const partitions = topic.partitions.map(({ logStartOffset, endOffset }) => ({ logStartOffset, endOffset }))
      topics.set(key, { name, topicId, clusterId, restoredFrom, holders, copies, first, last: backup, sizeBytes, partitions })
    }
  }
  return { topics: [...topics.values()], excluded, unreadable }
}

/** Two backups of a topic can differ at the same offsets, so the controller must not let the restore of one continue that of the other. */
export function sourceTopicIdOf(backupId: string, name: string): Uuid {
  return Buffer.from(sha256Of(`${backupId} ${name}`), 'hex').toString('base64url', 0, 16)
}

export function restoreCommand(url: string, name: string, backupId: string, newName: string): string {
  const rename = newName === name ? '' : ` --rename ${name}=${newName}`
  return `odradek backup restore ${shellQuoted(name)} --from ${shellQuoted(url)} --id ${backupId}${rename}`
}

/**
 * Carries the origins and the former topics of `earlier`, oldest first, into a new backup. `replaced` has the former topics whose names
 * this backup is the first to find in use again.
 */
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
  const created = new Set(topics.filter((it) => !known.has(keyOf(it)) && !copies.has(keyOf(it)) && !it.restoredFrom).map((it) => it.name))
  for (const it of topics.filter(hasRecords)) copies.delete(keyOf(it))
  const formerTopics = [...copies.values()]
  return { topics, formerTopics, replaced: formerTopics.filter((it) => created.has(it.name) && it.name !== SCHEMAS_TOPIC) }
}
