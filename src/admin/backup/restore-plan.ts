// Compares a backup with a cluster, and changes neither.
import { sum } from '../../base/lists.ts'
import type { ObjectStore } from '../../base/object-store.ts'
import type { Millis, Timestamp, TopicPartition, Uuid } from '../../base/units.ts'
import { Slots } from '../../base/concurrency/slots.ts'
import { isRestoring } from '../../metadata/mirrors.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, hasCode } from '../../network/client/admin-error.ts'
import { describeConfigs } from '../../network/client/configs.ts'
import { withinLog, withoutDeadJobs } from '../../network/client/share-progress.ts'
import { apis } from '../../protocol/apis.ts'
import { isInternalTopic, OFFSETS_TOPIC, SCHEMAS_TOPIC, SHARE_STATE_TOPIC } from '../../protocol/internal-topics.ts'
import type { RestoredTopic } from '../../protocol/messages/mirrors.ts'
import { type QueueLayout, queueTopics } from '../../protocol/queues/layout.ts'
import { isValidTopicName } from '../../protocol/topic-names.ts'
import { abbreviated } from '../abbreviated.ts'
import { liveBrokers } from '../broker-settings.ts'
import { type CheckOptions, checkTopics } from '../restore-engine/checks.ts'
import type { Finding } from '../restore-engine/findings.ts'
import { isPending, type NewCluster, readCluster } from '../restore-engine/new-cluster.ts'
import { counted } from '../counted.ts'
import { detectingUnreadable } from './damage.ts'
import { findHoles, holesOf, holeWarnings, missingObjectFindings } from './holes.ts'
import { backupIdOfOrigin, originPrefix } from './keys.ts'
import { type BackupGroupOffset, type BackupTopic, type Manifest, objectsOf, sourceTopicIdOf } from './manifest.ts'
import { cipherOf, closedText, isEncryptedLocation, unauthenticatedText } from './passphrase.ts'
import { RecordCipher } from './record-cipher.ts'
import type { BackupHole, RestoredPartition } from './read-batches.ts'
import { Repository } from './repository.ts'
import { deletingKeys, planTopicSettings, type TopicOverrides } from './restore-configs.ts'
import { nodeRightsFindings } from './restore-node-rights.ts'
import { checkRenamedQueues, existingQueueAdvice, restoredNames } from './restore-queues.ts'
import { planSettings, type SettingsPlan } from './restore-settings.ts'
import { planTimers, queuesIn } from './restore-timers.ts'
import { noSchemas, planSchemas, type SchemasPlan } from './schemas.ts'
import { selectBackup } from './select-backup.ts'
import { followTopics } from './select-topics.ts'
import { topicSelector } from './selection.ts'
import type { ReadingOptions } from './topic-copies.ts'

export interface BackupRestoreOptions extends CheckOptions, TopicOverrides, ReadingOptions {
  /** Default: the backup of an interrupted restore, or else the newest good one. */
  readonly backupId?: string | undefined
  /** Selects the newest backup whose cut is not after this time. */
  readonly at?: Timestamp | undefined
  /** Patterns for the names in the backup. Default: all topics, and the cluster's settings. */
  readonly topics?: readonly string[] | undefined
  /** Patterns for the topics to leave out. The cluster's settings are still restored. */
  readonly exclude?: readonly string[] | undefined
  /** Reads all objects during the plan, and leaves out the damaged ones. */
  readonly skipDamaged?: boolean | undefined
  /** The new names, by the names in the backup. */
  readonly renames?: ReadonlyMap<string, string> | undefined
  readonly skipSchemas?: boolean | undefined
  readonly skipAcls?: boolean | undefined
  readonly skipUsers?: boolean | undefined
  readonly passphrase?: string | undefined
}

export interface PlannedBackupTopic extends Omit<RestoredTopic, 'leaderEpoch'> {
  /** The name in the backup. */
  readonly sourceName: string
  readonly state: 'new' | 'interrupted' | 'restored'
  readonly sizeBytes: number
  readonly expiresByAge: boolean
  /** The keys of `configs` in the options that do not apply, because they would delete a queue's jobs. */
  readonly exemptKeys: readonly string[]
  readonly partitions: readonly RestoredPartition[]
  /** With the new names of the topic and of a queue's group. */
  readonly groupOffsets: readonly BackupGroupOffset[]
  readonly warnings: readonly string[]
}

export interface BackupRestorePlan {
  /** Null for plain records. */
  readonly cipher: RecordCipher | null
  readonly backupId: string
  readonly clusterId: string
  readonly cutAt: Timestamp
  readonly topics: readonly PlannedBackupTopic[]
  /** The schemas to add to a running registry. A cluster without `_schemas` gets that topic instead. */
  readonly schemas: SchemasPlan
  readonly settings: SettingsPlan
  /** Records with lower producer ids do not move the cluster to another range of ids. */
  readonly producerIdFloor: number
  readonly findings: readonly Finding[]
  readonly warnings: readonly string[]
  /** The offsets that `skipDamaged` leaves out. */
  readonly holes: readonly (BackupHole & TopicPartition)[]
  /** The parts of the old cluster that the backup lacks. */
  readonly omissions: readonly string[]
}

interface Target {
  readonly source: BackupTopic
  readonly name: string
  readonly sourceTopicId: Uuid
  readonly state: PlannedBackupTopic['state'] | 'exists'
}

const topicsAtOnce = 8
const propagationMs: Millis = 500

/** Rejects with AdminError or StoreError, also if another topic has a name, or a schema id has another meaning. */
export function planBackupRestore(client: AdminClient, store: ObjectStore, options: BackupRestoreOptions = {}): Promise<BackupRestorePlan> {
  return planOnce(client, store, options).catch(async (error: unknown) => {
    if (!hasCode(error, 'TOPIC_ALREADY_EXISTS')) throw error
    // Another command may just have begun the same restore.
    await client.sleep(propagationMs)
    return planOnce(client, store, options)
  })
}

async function planOnce(client: AdminClient, store: ObjectStore, options: BackupRestoreOptions): Promise<BackupRestorePlan> {
  const cluster = await readCluster(client, 'a backup')
  const repository = new Repository(options.skipDamaged === true ? detectingUnreadable(store, client) : store, client)
  repository.passphrase = options.passphrase
  const targetsIn = (backup: Manifest) => matchingTargets(backup, cluster, options)
  const newest = await selectBackup(repository, cluster, options, (backup) => targetsIn(backup).some((it) => it.state === 'interrupted'))
  useKeyOf(newest.manifest, repository)
  const { manifest, warnings } = await followTopics(repository, cluster, options, newest, targetsIn)
  const { topics: patterns = [], renames = new Map<string, string>(), passphrase, skipUsers } = options
  repository.cipher = cipherOf(manifest, passphrase)
  if (manifest.encryption ? !manifest.encryption.hasMac : await isEncryptedLocation(repository))
    warnings.push(unauthenticatedText([manifest.id]))
  let selected = targetsOf(manifest, cluster, options)
  const queues = queuesIn(manifest)
  await checkNames(
    repository,
    selected.filter((it) => !isRunningRegistry(it)),
    cluster,
    queues,
  )
  if (options.skipDamaged === true) {
    selected = await withoutDamage(repository, selected)
    warnings.push(...selected.flatMap((it) => holeWarnings({ ...it.source, name: it.name })))
  }
  const registry = selected.find(isRunningRegistry)
  const targets = selected.filter((it) => it !== registry)
  const schemas = registry === undefined ? noSchemas : await planSchemas(client, repository, registry.source, patterns.length === 0)
  const newNames = new Map(targets.map((it) => [it.source.name, it.name]))
  await checkRenamedQueues(client, manifest, newNames, new Set(targets.filter((it) => it.state === 'new').map((it) => it.source.name)))
  const ofQueues = new Set(queues.flatMap(queueTopics))
  const stored = manifest.topics.map((it) => it.name)
  const leftOut = stored.filter(topicSelector(options, stored).selects).filter((it) => ofQueues.has(it) && !newNames.has(it))
  if (leftOut.length > 0) warnings.push(`These topics are excluded with their queues: ${abbreviated(leftOut)}. Name one to restore it.`)
  const timers = planTimers(manifest, targets)
  warnings.push(...timers.warnings)
  const offsets = Map.groupBy(timers.offsets, (it) => it.topic)
  const settings = await planSettings(client, manifest.settings, {
    isWhole: patterns.length === 0,
    topics: newNames,
    groupIds: [...new Set(targets.flatMap((it) => offsets.get(it.source.name) ?? []).map((it) => it.group))],
    passphrase,
    skipUsers,
    skipAcls: options.skipAcls,
  })
  const completeNames = new Set(targets.filter((it) => holesOf(it.source.partitions).length === 0).map((it) => it.source.name))
  const planTopic = async (target: Target): Promise<PlannedBackupTopic> => {
    const { source, name, sourceTopicId } = target
    const state = target.state === 'exists' ? 'restored' : target.state
    const exemptKeys = ofQueues.has(source.name) ? deletingKeys(source, options) : []
    // A retention or cleanup policy for the other topics would delete schemas.
    const overrides = { ...options, configs: options.configs?.filter((it) => !isRegistry(target) && !exemptKeys.includes(it.name)) }
    const shape =
      state === 'new'
        ? await planTopicSettings(client, cluster, name, source, overrides)
        : { replicationFactor: source.replicationFactor, configs: [], expiresByAge: false, warnings: [] }
    if (state === 'interrupted') shape.warnings.push('It keeps the settings and replicas of the first attempt.')
    if (exemptKeys.length > 0) shape.warnings.push(`It ignores -c for ${exemptKeys.join(', ')}, which would delete a queue's jobs.`)
    return {
      name,
      sourceName: source.name,
      state,
      sourceClusterId: originPrefix + manifest.id,
      sourceTopicId,
      partitionCount: source.partitions.length,
      ...shape,
      exemptKeys,
      sizeBytes: sum(objectsOf([source]), (it) => it.sizeBytes),
      partitions: source.partitions,
      groupOffsets: (offsets.get(source.name) ?? []).flatMap((it) => {
        const end = source.partitions[it.partition]?.endOffset
        const group = (it.isShare ? settings.groupRenames.get(it.group) : undefined) ?? it.group
        const kept = it.deadLetterTopic === undefined || completeNames.has(it.deadLetterTopic.name) ? it : withoutDeadJobs(it)
        return end === undefined ? [] : withinLog({ ...kept, group, topic: name }, end)
      }),
    }
  }
  const slots = new Slots(topicsAtOnce)
  const topics = await Promise.all(targets.map((it) => slots.run(() => planTopic(it))))
  await checkCoordinators(client, cluster, topics.filter(isPending))
  const sized = topics.map((topic) => ({
    ...topic,
    partitionBytes: topic.partitions.map(({ objects }) => sum(objects, (it) => it.sizeBytes)),
  }))
  const findings = [...(await checkTopics(client, sized, options)), ...(await nodeRightsFindings(client, settings.acls))]
  if (options.skipDamaged !== true) {
    const pending = targets.filter((it) => it.state !== 'restored').map((it) => it.source)
    findings.push(...(await missingObjectFindings(repository, manifest.id, pending, settings)))
  }
  if (patterns.length === 0 && manifest.selection !== null)
    warnings.push(`The backup holds only the topics that match ${manifest.selection.join(', ')}.`)
  const { excluded = [] } = manifest
  if (patterns.length === 0 && excluded.length > 0)
    warnings.push(`The backup was taken with --exclude, and lacks these topics: ${abbreviated(excluded)}.`)
  if (patterns.length === 0 && renames.size > 0 && selected.some((it) => it.name === it.source.name))
    warnings.push('The other topics are restored too. Name topics to restore only those.')
  const { id: backupId, clusterId, cutAt, omissions } = manifest
  // A new cluster can have the id of the old one, but none of its topic ids.
  const isSameCluster = clusterId === cluster.clusterId && manifest.topics.some((it) => cluster.topicIds.get(it.name) === it.topicId)
  // A cluster never repeats its own ids. A move could take it into the range of a cluster that mirrors it (decision 0086).
  const producerIdFloor = isSameCluster ? (await client.toAny(apis.describeMirrors, { topics: [] })).nextProducerId : 0
  warnings.push(...schemas.warnings, ...additionWarnings(settings, schemas, isSameCluster))
  if (!isSameCluster && topics.some(isPending) && hasOwnTopics(cluster))
    warnings.push(
      'Records of idempotent producers can move this cluster to a new range of producer ids. ' +
        'If other clusters mirror it, run "odradek mirror update LINK" on each of them afterwards.',
    )
  const holes = selected.flatMap(({ name, source }) => holesOf(source.partitions).map((it) => ({ topic: name, ...it })))
  return {
    cipher: repository.cipher,
    backupId,
    clusterId,
    cutAt,
    topics,
    holes,
    schemas,
    settings,
    producerIdFloor,
    findings,
    warnings,
    omissions,
  }
}

/** A cluster without such topics is new, so no other cluster mirrors it yet. */
function hasOwnTopics({ topicIds, restores }: NewCluster): boolean {
  const names = [...topicIds.keys()].filter((it) => it !== null)
  return names.some((it) => !isInternalTopic(it) && it !== SCHEMAS_TOPIC && !isRestoring(restores.get(it) ?? null))
}

/** A count alone would not show that revoked access or a deleted schema returns. */
function additionWarnings({ users, acls }: SettingsPlan, { missing }: SchemasPlan, isSameCluster: boolean): string[] {
  const principals = [...new Set(acls.map((it) => it.principal))]
  const versions = missing.map((it) => `${it.subject} version ${it.version}`)
  const warnings: string[] = []
  if (isSameCluster && users.length > 0)
    warnings.push(`These users were deleted after the backup, and return with their old passwords: ${users.join(', ')}.`)
  if (isSameCluster && principals.length > 0)
    warnings.push(`ACLs of these principals were deleted after the backup, and return: ${principals.join(', ')}.`)
  if (versions.length > 0)
    warnings.push(
      `The registry lacks these schemas, perhaps because they were deleted: ${abbreviated(versions)}. ` +
        'An added version can become the latest of its subject. --skip-schemas leaves them out.',
    )
  return warnings
}

function isRegistry({ name, source }: Target): boolean {
  return name === SCHEMAS_TOPIC && source.name === SCHEMAS_TOPIC
}

function isRunningRegistry(target: Target): boolean {
  return isRegistry(target) && target.state === 'exists'
}

async function withoutDamage(repository: Repository, targets: readonly Target[]): Promise<Target[]> {
  const found = await findHoles(
    repository,
    targets.filter((it) => it.state !== 'restored').map((it) => it.source),
  )
  return targets.map(({ source, ...rest }) => ({
    ...rest,
    source: { ...source, partitions: source.partitions.map((it) => found.get(it) ?? it) },
  }))
}

/** The key also opens the earlier backups that wrap it with a former passphrase. */
function useKeyOf({ id, encryption, isOutline }: Manifest, repository: Repository): void {
  if (isOutline) throw new AdminError('INVALID_ARGUMENT', closedText([id], repository.passphrase))
  repository.cipher = RecordCipher.open(repository.passphrase, encryption)
}

function targetsOf(manifest: Manifest, cluster: NewCluster, options: BackupRestoreOptions): Target[] {
  const names = manifest.topics.map((it) => it.name)
  const patterns = topicSelector(options, names).unmatched
  const [unmatched] = [...patterns.topics, ...patterns.exclude]
  if (unmatched !== undefined)
    throw new AdminError(
      'UNKNOWN_TOPIC_OR_PARTITION',
      `Backup ${manifest.id} has no topic ${unmatched}. It has ${abbreviated(names) || 'none'}. "odradek backup list TOPIC" shows its backups.`,
    )
  const targets = matchingTargets(manifest, cluster, options)
  const unused = [...(options.renames?.keys() ?? [])].find((name) => !targets.some((it) => it.source.name === name))
  if (unused !== undefined) throw new AdminError('INVALID_ARGUMENT', `Cannot rename ${unused}: it is not among the topics to restore.`)
  return targets
}

function matchingTargets(manifest: Manifest, { restores, topicIds }: NewCluster, options: BackupRestoreOptions): Target[] {
  const { id, topics } = manifest
  const names = restoredNames(manifest, options)
  const { excludes } = topicSelector(
    options,
    topics.map((it) => it.name),
  )
  return topics
    .filter(({ name }) => (name === SCHEMAS_TOPIC ? options.skipSchemas !== true && !excludes(name) : names.has(name)))
    .map((source): Target => {
      const name = names.get(source.name) ?? options.renames?.get(source.name) ?? source.name
      const sourceTopicId = sourceTopicIdOf(id, source.name)
      const earlier = restores.get(name)
      const isOwn = earlier?.sourceTopicId === sourceTopicId
      const state = isOwn ? (isRestoring(earlier) ? 'interrupted' : 'restored') : topicIds.has(name) ? 'exists' : 'new'
      return { source, name, sourceTopicId, state }
    })
}

async function checkNames(
  repository: Repository,
  targets: readonly Target[],
  { restores }: NewCluster,
  queues: readonly QueueLayout[],
): Promise<void> {
  const names = new Map(targets.map((it) => [it.source.name, it.name]))
  const restoredQueues = queues.filter((it) => names.has(it.queueTopic))
  for (const [name, same] of Map.groupBy(targets, (it) => it.name)) {
    const sources = same.map((it) => it.source.name)
    const remedy = `Pass --rename ${restoredQueues.find((it) => it.timerTopic === sources[0])?.queueTopic ?? sources[0]}=NAME with another name.`
    if (same.length > 1) throw new AdminError('INVALID_ARGUMENT', `Topics ${sources.join(' and ')} would both be named ${name}. ${remedy}`)
    if (!isValidTopicName(name) || isInternalTopic(name) || (name === SCHEMAS_TOPIC && sources[0] !== name))
      throw new AdminError('INVALID_TOPIC_EXCEPTION', `The topic name ${name} is invalid or reserved. ${remedy}`)
  }
  const existing = targets.filter((it) => it.state === 'exists')
  const [first] = existing
  if (first === undefined) return
  const earlier = existing.map((it) => backupIdOfOrigin(restores.get(it.name)?.sourceClusterId)).find((it) => it !== null)
  const taken = existing.map((it) => it.source.name)
  const queue = restoredQueues.find((it) => queueTopics(it).some((part) => taken.includes(part)))
  const remedies =
    queue === undefined
      ? `Restore them under other names with --rename ${first.source.name}=NAME, leave them out with --exclude, or delete them first.`
      : existingQueueAdvice(queue, names.get(queue.queueTopic) ?? queue.queueTopic, taken)
  const advice = async (id: string): Promise<string> =>
    (await repository.backupIds()).includes(id)
      ? ` To continue the earlier restore of backup ${id}, pass --id ${id}.`
      : ` The earlier restore cannot continue from this location, which no longer has backup ${id}.`
  throw new AdminError(
    'TOPIC_ALREADY_EXISTS',
    `These topics exist, and a restore never overwrites a topic: ${abbreviated(existing.map((it) => it.name))}. ` +
      remedies +
      (earlier === undefined ? '' : await advice(earlier)),
  )
}

/** A cluster creates the coordinators' topics on first use. With too few brokers, the offsets would time out after the whole copy. */
async function checkCoordinators(client: AdminClient, cluster: NewCluster, topics: readonly PlannedBackupTopic[]): Promise<void> {
  const offsets = topics.flatMap((it) => it.groupOffsets)
  const keys: string[] = []
  if (offsets.length > 0 && !cluster.topicIds.has(OFFSETS_TOPIC)) keys.push('offsets.topic.replication.factor')
  if (offsets.some((it) => it.isShare) && !cluster.topicIds.has(SHARE_STATE_TOPIC))
    keys.push('share.coordinator.state.topic.replication.factor')
  if (keys.length === 0) return
  const brokers = (await liveBrokers(client)).map((id) => ({ type: 'broker', name: String(id) }) as const)
  const described = await describeConfigs(client, brokers, { keys })
  const excessive = described.flatMap((it) => it.configs).find((it) => Number(it.value) > cluster.brokerCount)
  if (excessive !== undefined)
    throw new AdminError(
      'INVALID_REPLICATION_FACTOR',
      `The cluster cannot store group offsets: ${excessive.name} is ${excessive.value}, but it has ${counted(cluster.brokerCount, 'live broker')}. ` +
        'Start more brokers, or lower that setting.',
    )
}
