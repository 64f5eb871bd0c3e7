// The files of a backup in progress. They keep `prune` from deleting the objects that it needs, in this order:
//
//   .run         Written once, before the run reads a manifest or writes an object. `prune` deletes it to fence an abandoned run.
//   .reused      The earlier objects that the run may use. Until it exists, `prune` deletes no object at all.
//   .checkpoint  The progress, which a later run may continue. Its time shows that the run is alive.
//   .manifest    The backup. Afterwards the run checks that .run still exists, and then deletes its three other files.
//
// `prune` deletes .run before it lists the manifests. So either it sees the manifest, or the run sees that it was fenced.
import { assert } from '../../base/assert.ts'
import { StoreError } from '../../base/object-store.ts'
import type { Offset, Timestamp } from '../../base/units.ts'
import { AdminError, hasCode } from '../../network/client/admin-error.ts'
import { abbreviated } from '../abbreviated.ts'
import { findArchived } from './damage.ts'
import { readStoredEvidence } from './drop-evidence.ts'
import { DropReader, folded, unfolded, withHolders, withTopicsOf } from './drop-list.ts'
import { dropSummaries } from './drop-text.ts'
import { type DropHistory, type EarlierTopic, newDrops, nextDrops, undatedRanges, unmeasuredRanges } from './drops.ts'
import { TopicNames } from './hidden-names.ts'
import { catalogFolder, catalogKey, newBackupId, objectKey, startOf } from './keys.ts'
import type { Evidence } from './losses.ts'
import {
  type BackupObject,
  type BackupPartition,
  type BackupSummary,
  type BackupTopic,
  encodeManifest,
  encodeReusedKeys,
  encryptManifest,
  formatVersion,
  type Manifest,
  type ManifestKind,
  objectsOf,
  plainFormatVersion,
  type StoredDrop,
} from './manifest.ts'
import type { PieceContent } from './packs.ts'
import { chooseKeys, hasKey, hasOnlyPlainObjects, ignoredText, type PassphraseOptions } from './passphrase.ts'
import { type Catalog, isUsable, type Repository, type StoredObjects } from './repository.ts'
import { judge, previousOf, readBackups, readIfIntact, seriesOf, standardsFor, withDurations } from './series.ts'
import { noSettings } from './settings-format.ts'
import { readSummaries } from './summaries.ts'
import { continueTopics, type ReadingOptions, readTopicIndex } from './topic-copies.ts'
import { bestCopy } from './unreadable.ts'

/** Limits the manifests and checkpoints that a run reads whole. */
const sourcesMax = 8

export interface RunOptions extends Pick<Manifest, 'clusterId' | 'selection' | 'excluded'>, PassphraseOptions, ReadingOptions {
  /** Uses no earlier objects, except those of an interrupted full run. */
  readonly isFull?: boolean | undefined
  /** Makes the backup a good one, whatever it lacks. */
  readonly acceptsLosses?: boolean | undefined
}

type TopicIdentity = Pick<BackupTopic, 'name' | 'topicId'>

interface Source {
  readonly id: string
  readonly kind: ManifestKind
  /** Sorts the sources from the oldest to the newest. */
  readonly place: string
  /** The topics to continue. Default: all. */
  readonly names?: ReadonlySet<string>
}

export class BackupRun {
  readonly id: string
  readonly startedAt: Timestamp
  /** The backups that this one is compared with, the last good one first. */
  standards: readonly Manifest[] = []
  usersSalt: string | undefined
  private isPlainByChoice = false
  /** After `finish`, the store's message if an object of this backup is archived already. */
  archived: string | null = null
  private hasSkippedArchived = false
  private followsId = ''
  /** The backups at the start of the run, oldest first. */
  private listedIds: readonly string[] = []
  /** The last copies of the topics that the previous backup has excluded. */
  private excludedTopics: readonly EarlierTopic[] = []
  /** The backups whose objects the run's key can read. */
  private readonly decryptable = new Set<string>()
  private predecessor: BackupSummary | undefined
  readonly repository: Repository
  private readonly options: RunOptions
  private readonly earlier = new Map<string, BackupPartition>()
  private readonly fallbacks = new Map<string, BackupPartition>()
  private objectCount = 0
  /** A checkpoint exists, or a manifest may exist although its upload has failed. */
  private hasProgress = false

  private constructor(repository: Repository, options: RunOptions, id: string, startedAt: Timestamp) {
    this.id = id
    this.startedAt = startedAt
    this.repository = repository
    this.options = options
  }

  static async start(repository: Repository, options: RunOptions): Promise<BackupRun> {
    const { clock, entropy } = repository.deps.ports
    const startedAt = Math.floor(clock.wall())
    const later = await repository.lastBackupIdFrom(newBackupId(startedAt, 0))
    const id = newBackupId(later === undefined ? startedAt : startOf(later) + 1_000, entropy.uint32())
    const run = new BackupRun(repository, options, id, startedAt)
    await repository.put(catalogKey(run.id, 'run'), Buffer.from(`odradek-backup ${plainFormatVersion}\n${startedAt}\n`))
    try {
      await run.readEarlier()
      const keys = [...run.earlier.values(), ...run.fallbacks.values()].flatMap(({ objects }) => objects.map((it) => it.key))
      await repository.put(catalogKey(run.id, 'reused'), encodeReusedKeys(run.id, keys))
      return run
    } catch (error) {
      await run.abandon()
      throw error
    }
  }

  /** The newest copy of a partition, in a backup or a checkpoint, whose objects are all usable. The log may no longer continue it. */
  previous(topic: TopicIdentity, partition: number): BackupPartition | undefined {
    return this.earlier.get(partitionKey(topic, partition))
  }

  /** The copy for a partition that is unreadable. It is older than `previous` if that is only the start of a new copy. */
  fallback(topic: TopicIdentity, partition: number): BackupPartition | undefined {
    return this.fallbacks.get(partitionKey(topic, partition))
  }

  /** The caller may reuse `batches` after the call has ended. */
  async putObject(batches: Buffer, baseOffset: Offset, nextOffset: Offset): Promise<BackupObject> {
    const [stored] = await this.putPieces([{ bytes: batches, baseOffset, nextOffset }])
    assert(stored !== undefined, 'each piece is stored')
    return stored[1]
  }

  /** Writes one object, which is a pack if there are several pieces. */
  async putPieces<P extends PieceContent>(pieces: readonly P[]): Promise<(readonly [P, BackupObject])[]> {
    const { repository, startedAt: storedAt } = this
    const key = objectKey(this.id, this.objectCount++)
    let sizeBytes = 0
    const parts = pieces.map((piece) => {
      const bytes = repository.cipher?.encrypt(piece.bytes, piece, repository.deps.ports.entropy) ?? piece.bytes
      sizeBytes += bytes.length
      return { piece, bytes, start: sizeBytes - bytes.length }
    })
    const isPack = parts.length > 1
    const buffers = parts.map((it) => it.bytes)
    // Only a streamed body gets the configured storage class.
    const upload = repository.put(key, {
      sizeBytes,
      async *chunks() {
        yield* isPack ? [Buffer.concat(buffers)] : buffers
      },
    })
    const described = parts.map(async ({ piece, bytes, start }) => {
      const { baseOffset, nextOffset } = piece
      const object = { key, sizeBytes: bytes.length, sha256: await repository.checksumOf(bytes), baseOffset, nextOffset, storedAt }
      return [piece, isPack ? { ...object, pack: { start, sizeBytes } } : object] as const
    })
    const [objects] = await Promise.all([Promise.all(described), upload])
    return objects
  }

  /** Call it about once a minute. For a partition without objects, a later run uses an earlier copy. */
  async checkpoint(topics: readonly BackupTopic[]): Promise<void> {
    const cutAt = this.repository.deps.ports.clock.wall()
    const progress = this.manifestOf({ cutAt, copiedBytes: 0, topics, groupOffsets: [], settings: noSettings, omissions: [] })
    const bytes = this.encode(progress, 'checkpoint')
    await this.checkNotFenced()
    await this.repository.put(catalogKey(this.id, 'checkpoint'), bytes)
    this.hasProgress = true
  }

  /** Publishes the backup, if all its objects exist. */
  async finish(content: Content, evidence?: Evidence): Promise<Manifest> {
    const names = new TopicNames(content.topics)
    const standards = this.standards.map((it) => names.unify(it))
    const continued = continueTopics(standards, content.topics, evidence?.restores, this.listedIds[0] ?? '')
    const copied = { ...this.manifestOf(content), ...continued }
    const drops = await this.findDrops(copied, standards, evidence)
    const unjudged = { ...copied, drops: folded(drops) }
    const losses = this.options.acceptsLosses === true ? [] : await judge(this.repository, standards, unjudged, evidence)
    const manifest = { ...unjudged, worseThan: withDurations(losses, this.predecessor, unjudged.cutAt) }
    const bytes = this.encode(manifest, 'manifest')
    const stored = await this.repository.storedObjects(objectsOf(manifest.topics))
    await this.checkNotFenced()
    const lost = [...objectsOf(manifest.topics)].filter((it) => !isUsable(stored, it)).map((it) => it.key)
    if (lost.length > 0) throw this.failure(`these objects are missing or damaged: ${abbreviated(lost)}`)
    this.archived = await findArchived(this.repository, stored, manifest.topics)
    this.hasProgress = true
    await this.repository.put(catalogKey(this.id, 'manifest'), bytes)
    await this.checkNotFenced()
    await this.removeFiles()
    const added = new Set(newDrops(manifest, drops))
    for (const { drop, text } of dropSummaries(drops))
      if (added.has(drop)) this.options.onWarning?.(`${text} "odradek backup list ${drop.name}" shows how to restore them.`)
    return manifest
  }

  /** Call it after a failure. A run with a checkpoint keeps its files, so that the next run can continue it. */
  async abandon(): Promise<void> {
    if (this.hasProgress) return
    try {
      const { run, checkpoint } = await this.repository.catalog(this.id)
      // An upload that has failed may still have stored the checkpoint.
      if (run.has(this.id) && checkpoint.has(this.id)) return
      // Without a checkpoint no other run knows the objects, and they may have filled the target. A fenced run may have had one.
      const keys = Array.from({ length: run.has(this.id) ? this.objectCount : 0 }, (_, index) => objectKey(this.id, index))
      await this.repository.delete(keys)
    } catch (error) {
      if (!(error instanceof StoreError) && !hasCode(error, 'CANCELLED')) throw error
    }
    await this.removeFiles()
  }

  private encode(manifest: Manifest, kind: ManifestKind): Buffer {
    const { cipher, deps } = this.repository
    return cipher === null ? encodeManifest(manifest) : encryptManifest(manifest, cipher, deps.ports.entropy, kind)
  }

  private async findDrops(backup: Manifest, standards: readonly Manifest[], seen: Evidence = {}): Promise<StoredDrop[]> {
    const { hidden = [], restoring = [], diverged = new Set(), finishedFrom = new Map() } = seen
    const history = await this.historyBefore(backup, standards)
    const ranges = undatedRanges(history, backup).filter((it) => this.decryptable.has(it.topic.backupId))
    const stored = await readStoredEvidence(this.repository, ranges, unmeasuredRanges(history, backup))
    const evidence = { ...stored, unseen: [...hidden, ...restoring], diverged, finishedFrom }
    return withHolders(nextDrops(history, backup, evidence), [...this.listedIds, this.id])
  }

  /** Only the first run of a series, or the first after a run of an older release, reads all manifests. */
  private async historyBefore(backup: Manifest, standards: readonly Manifest[]): Promise<DropHistory> {
    const { repository } = this
    const drops = standards.at(-1)?.drops
    if (drops !== undefined) {
      const inOrder = standards.toSorted((a, b) => (a.id < b.id ? -1 : 1))
      return { drops: unfolded(drops), topics: inOrder.reduce<readonly EarlierTopic[]>(withTopicsOf, this.excludedTopics) }
    }
    const reader = new DropReader()
    const { backups } = this.listedIds.length === 0 ? { backups: [] } : await readBackups(repository, await repository.catalog())
    const reading = { onReading: this.options.onReading, names: new TopicNames(backup.topics) }
    await readTopicIndex(repository, backups, reading, (manifest) => reader.add(this.noteKey(manifest)))
    return reader.historyBefore(backup)
  }

  private noteKey(manifest: Manifest): Manifest {
    if (manifest.encryption?.salt === this.repository.cipher?.encryption.salt) this.decryptable.add(manifest.id)
    return manifest
  }

  private manifestOf(content: Content): Manifest {
    const { clusterId, selection } = this.options
    return {
      ...content,
      ...(this.repository.cipher ? { encryption: this.repository.cipher.encryption } : { isPlainByChoice: this.isPlainByChoice }),
      version: this.repository.cipher ? formatVersion : plainFormatVersion,
      id: this.id,
      clusterId,
      selection,
      startedAt: this.startedAt,
      followsId: this.followsId,
      ...(this.options.isFull && { isFull: true }),
      cutAt: Math.floor(content.cutAt),
    }
  }

  private async readEarlier(): Promise<void> {
    const { repository, options } = this
    const { catalog, backups, checkpoints, usersSalt, isPlainByChoice } = await openLocation(repository, options)
    this.usersSalt = usersSalt
    this.isPlainByChoice = isPlainByChoice ?? false
    this.listedIds = [...catalog.manifest.keys()]
    this.followsId = this.listedIds.at(-1) ?? ''
    this.predecessor = previousOf(backups, options)
    this.standards = (await standardsFor(repository, backups, options)).map((it) => this.noteKey(it))
    const closed = this.standards.find((it) => it.isOutline)
    if (closed !== undefined)
      options.onWarning?.(`This run cannot decrypt backup ${closed.id}, so it detects no loss of records, users or settings since then.`)
    for (const { id, kind, names } of this.chooseSources(backups, checkpoints, await this.findExcluded(catalog))) {
      const source = this.standards.find((it) => it.id === id) ?? (await readIfIntact(repository, id, kind))
      if (source === null) continue
      const topics = source.topics.filter((it) => names?.has(it.name) ?? true)
      const stored = await repository.storedObjects(objectsOf(topics))
      for (const topic of topics)
        for (const [index, partition] of topic.partitions.entries())
          if (partition.objects.length > 0 && partition.objects.every((it) => this.mayReuse(stored, it)))
            this.addEarlier(partitionKey(topic, index), partition, kind === 'manifest' && partition.isUnreadable !== true)
    }
  }

  /** A thawed object is not reused either, because its readable copy expires. */
  private mayReuse(stored: StoredObjects, object: BackupObject): boolean {
    if (!stored.archived.has(object.key)) return isUsable(stored, object)
    if (!this.hasSkippedArchived)
      this.options.onWarning?.(
        "Earlier backups have archived objects, which this run cannot reuse. Exclude the location from the bucket's archiving rules.",
      )
    this.hasSkippedArchived = true
    return false
  }

  private addEarlier(key: string, copy: BackupPartition, isComplete: boolean): void {
    this.earlier.set(key, copy)
    this.fallbacks.set(key, isComplete ? copy : bestCopy(copy, this.fallbacks.get(key)))
  }

  /** The last copies of the topics that the previous backup has excluded, and this run does not. */
  private async findExcluded(catalog: Catalog): Promise<Source[]> {
    const { options, repository } = this
    const previous = this.standards.at(-1)
    const stillExcluded = new Set(options.excluded)
    /** The id of the newest backup that may hold each topic. */
    const wanted = new Map(previous?.excluded?.filter((it) => !stillExcluded.has(it)).map((it) => [it, previous.id]))
    if (wanted.size === 0) return []
    const sources: Source[] = []
    const { backups } = await readBackups(repository, catalog)
    for (const [index, backup] of backups.reverse().entries()) {
      const { id } = backup
      const due = [...wanted].filter(([, lastId]) => id <= lastId).map(([name]) => name)
      const mayHold = due.length > 0 && seriesOf(backup) === seriesOf(options) && backup.keyId === repository.cipher?.encryption.salt
      const manifest = mayHold ? await readIfIntact(repository, id) : null
      if (manifest === null) continue
      options.onReading?.(index + 1, backups.length)
      const excluded = new Set(manifest.excluded)
      const lastIds = new Map(manifest.formerTopics?.map((it) => [it.name, it.backupId]))
      const names = new Set(due.filter((it) => !excluded.has(it)))
      for (const name of due) wanted.set(name, names.has(name) ? '' : (lastIds.get(name) ?? id))
      if (names.size === 0) continue
      const topics = this.noteKey(manifest).topics.filter((it) => names.has(it.name))
      this.excludedTopics = withTopicsOf(this.excludedTopics, { ...manifest, topics })
      sources.push({ id, kind: 'manifest', place: id, names })
    }
    return sources
  }

  /** Oldest first. Includes recent backups of other selections, so that backups of different topics can share objects. */
  private chooseSources(backups: readonly BackupSummary[], checkpoints: readonly BackupSummary[], older: readonly Source[]): Source[] {
    const { options, standards } = this
    const newest = new Map(backups.map((it) => [seriesOf(it), it]))
    const previousId = newest.get(seriesOf(options))?.id ?? ''
    const isStandard = ({ id }: BackupSummary): boolean => standards.some((it) => it.id === id)
    // A checkpoint is newer than the backup that it follows, and older than the next.
    const progress = checkpoints.map((it) => ({ ...it, kind: 'checkpoint' as const, place: `${it.followsId ?? it.id}+${it.id}` }))
    const finished = backups
      .filter((it) => newest.get(seriesOf(it)) === it || isStandard(it))
      .map((it) => ({ ...it, kind: 'manifest' as const, place: it.id }))
    const sources =
      options.isFull === true ? progress.filter((it) => it.isFull === true && it.place > previousId) : [...finished, ...progress]
    const byPlace = (a: Source, b: Source): number => (a.place < b.place ? -1 : 1)
    const recent = sources
      .filter((it) => it.clusterId === options.clusterId && it.keyId === this.repository.cipher?.encryption.salt)
      .sort(byPlace)
      .filter((it, index, all) => isStandard(it) || index >= all.length - sourcesMax)
    return [...(options.isFull === true ? [] : older), ...recent].sort(byPlace)
  }

  private async checkNotFenced(): Promise<void> {
    const catalog = await this.repository.catalog(this.id)
    if (catalog.run.has(this.id)) return
    if (catalog.manifest.has(this.id)) await this.repository.delete([catalogKey(this.id, 'manifest')])
    this.hasProgress = false
    throw this.failure(
      'its run marker was deleted, which "odradek backup prune" does if a run makes no progress for too long, or the clocks differ',
    )
  }

  private failure(cause: string): AdminError {
    return new AdminError('RESOURCE_NOT_FOUND', `Backup ${this.id} was not written, because ${cause}. Run the command again.`)
  }

  /** `prune` removes the files if this fails. */
  private async removeFiles(): Promise<void> {
    try {
      await this.repository.delete([catalogKey(this.id, 'run')])
      await this.repository.delete([catalogKey(this.id, 'reused'), catalogKey(this.id, 'checkpoint')])
    } catch (error) {
      if (hasCode(error, 'CANCELLED')) return
      if (!(error instanceof StoreError)) throw error
      this.options.onWarning?.(`Run ${this.id} cannot delete its files in ${catalogFolder}, so "prune" frees space later. ${error.message}`)
    }
  }
}

/** Reads the headers that a run needs, and gives the repository the run's key, which authenticates later reads. Writes nothing. */
export async function openLocation(repository: Repository, options: RunOptions) {
  const { encrypts, passphrase } = options
  const catalog = await repository.catalog()
  const isOwn = (it: BackupSummary): boolean => seriesOf(it) === seriesOf(options)
  // 0.6.0 wrote plain backups into encrypted locations, so the key may be before any number of them.
  const decidesKey = (it: BackupSummary): boolean => hasKey(it) || it.isPlainByChoice !== undefined
  const { backups, unreadable } = await readBackups(repository, catalog, (it) => isOwn(it) && decidesKey(it))
  for (const backup of unreadable) options.onWarning?.(ignoredText(backup))
  // A header that denies the encryption is not authenticated, so a run that can encrypt also reads the older ones.
  const unread = new Map(passphrase && encrypts !== false && !backups.filter(isOwn).some(hasKey) ? catalog.manifest : [])
  for (const { id } of [...backups, ...unreadable]) unread.delete(id)
  const { summaries: older, unreadable: olderUnreadable } = await readSummaries(repository, unread, 'manifest')
  const unfinished = new Map([...catalog.checkpoint].filter(([id]) => catalog.run.has(id)))
  const { summaries: checkpoints } = await readSummaries(repository, unfinished, 'checkpoint')
  repository.passphrase = passphrase
  const { cipher, ...keys } = await chooseKeys(repository, options, [...older, ...backups], checkpoints, [
    ...olderUnreadable,
    ...unreadable,
  ])
  const newest = unreadable.at(-1)?.id
  const mayHideKey = newest !== undefined && backups.length === 0
  if (mayHideKey && cipher === null && encrypts === undefined && !(await hasOnlyPlainObjects(repository)))
    throw new AdminError(
      'INVALID_ARGUMENT',
      `The newest backup, ${newest}, is unreadable, and its records may be encrypted. ` +
        'Pass --passphrase-file, or pass --no-encrypt once to store readable records.',
    )
  repository.cipher = cipher
  return { catalog, backups, checkpoints, ...keys }
}

type Content = Pick<
  Manifest,
  'cutAt' | 'copiedBytes' | 'topics' | 'groupOffsets' | 'settings' | 'omissions' | 'omissionDetails' | 'excluded' | 'trimmed'
>

/** Includes the name, because the topics of an old Kafka cluster all have the same, empty id. */
function partitionKey({ name, topicId }: TopicIdentity, partition: number): string {
  return `${topicId}/${name}/${partition}`
}
