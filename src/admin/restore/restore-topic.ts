import { grouped } from '../../base/grouped.ts'
import { NO_UUID, type NodeId, type Offset, type Uuid } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, check, hasCode, onlyResult } from '../../network/client/admin-error.ts'
import { latestTimestamp, listOffsets } from '../../network/client/offsets.ts'
import { apis } from '../../protocol/apis.ts'
import {
  invalidReplicationFactor,
  openRestoreField,
  type Reservation,
  reservedReplicaField,
  reserveReplicaField,
  restoreStateField,
} from '../../protocol/deleted-topics.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { restoredTopicId } from '../../protocol/restored-topic-id.ts'
import { createTopic } from '../topic-changes.ts'
import { alterDeletedReplicas, type DeletedTopic, listDeletedTopics } from './deleted-topics.ts'
import { endIfHanging, missingMarkers } from './open-transactions.ts'
import { type Copy, type PartitionPlan, planPartition } from './partition-plan.ts'
import { isSwitched, parseMirror, topicMirrorKey } from '../../metadata/mirrors.ts'

type Configs = Copy['configs']

export interface RestoreOptions {
  /** Selects one of several deleted topics of the name. Default: the latest one that has records. */
  readonly id?: Uuid | undefined
  /** The name of the restored topic. Default: its old name. */
  readonly as?: string | undefined
  /** Deletes an existing topic of that name in the same step, so that no client can create it again in between. */
  readonly replace?: boolean
  readonly allowDataLoss?: boolean
  /** Override the topic's own settings. */
  readonly configs?: Configs
  readonly dryRun?: boolean
}

export interface RestoredTopic {
  readonly name: string
  readonly deletedId: Uuid
  /** The other deleted topics of the same name. */
  readonly otherIds: readonly Uuid[]
  /** False if the settings were lost. Retention is then unlimited. */
  readonly hasSettings: boolean
  readonly abortedTransactions: number
  /** The partitions in which a transaction that ended during the restore may lack its marker. */
  readonly hangingPartitions: readonly number[]
  readonly partitions: readonly {
    readonly partition: number
    readonly replicas: readonly NodeId[]
    readonly endOffset: Offset
    readonly mayLoseRecords: boolean
  }[]
}

/** The brokers' default retention could delete the restored records at once. */
const unlimitedRetention: Configs = ['retention.ms', 'retention.bytes'].map((name) => ({ name, value: '-1' }))

/**
 * Restores a deleted topic (decision 0079). The brokers reserve its logs for a new topic id, and one metadata batch then creates that topic.
 * An interrupted restore has therefore either happened or can be repeated.
 */
export async function restoreTopic(client: AdminClient, deletedName: string, options: RestoreOptions = {}): Promise<RestoredTopic> {
  const { as: name = deletedName, dryRun = false } = options
  const cluster = await listDeletedTopics(client, { topics: [deletedName], use: name === deletedName ? 'restore' : 'rename' })
  const named = cluster.topics.filter((it) => it.name === deletedName)
  const hint = cluster.unavailable.length === 0 ? '' : ` Unavailable brokers, which may have its logs: ${cluster.unavailable.join(', ')}.`
  const deleted = options.id === undefined ? (named.find((it) => it.sizeBytes > 0) ?? named[0]) : named.find((it) => it.id === options.id)
  if (deleted === undefined)
    throw new AdminError('UNKNOWN_TOPIC_OR_PARTITION', `Cannot restore topic ${deletedName}: no broker keeps such a deleted topic.${hint}`)
  const replacedTopicId = await idOf(client, name)
  if (replacedTopicId !== NO_UUID && options.replace !== true) {
    const remedy = 'Pass --as with another name, or --replace to delete the existing topic.'
    throw new AdminError('TOPIC_ALREADY_EXISTS', `Cannot restore topic ${deletedName}: topic ${name} already exists. ${remedy}`)
  }
  const restore = new Restore(client, deleted, name, await openRestore(client, deleted, name), dryRun)
  const copies = await restore.reserveAll()
  const byPartition = grouped(copies, (it) => it.partition)
  const fallback = planPartition([...byPartition.values()][0] ?? [], cluster, []).replicas
  const plans = Array.from({ length: deleted.partitions }, (_, at) => planPartition(byPartition.get(at) ?? [], cluster, fallback))
  if (options.allowDataLoss !== true) refuseDataLoss(deletedName, plans, hint)
  const stored = (copies.find((it) => it.isComplete) ?? copies.find((it) => it.partitionCount > 0))?.configs
  const configs = merged(stored ?? unlimitedRetention, options.configs ?? [])
  await restore.create(plans, configs, replacedTopicId, true)
  if (!dryRun) {
    const endsTransactions = !isMirror(configs)
    if (endsTransactions) for (const [at, plan] of plans.entries()) plans[at] = await restore.endTransactions(plan)
    await restore.create(plans, configs, replacedTopicId, false)
    await restore.awaitReadable(plans)
    if (endsTransactions) for (const plan of plans) await restore.endHangingTransactions(plan)
  }
  return {
    name,
    deletedId: deleted.id,
    otherIds: named.filter((it) => it !== deleted).map((it) => it.id),
    hasSettings: stored !== undefined,
    abortedTransactions: restore.abortedProducers.size,
    hangingPartitions: [...restore.hangingPartitions],
    partitions: plans.map(({ replicas, source, mayLoseRecords }, partition) => ({
      partition,
      replicas,
      endOffset: source?.logEndOffset ?? 0,
      mayLoseRecords,
    })),
  }
}

/** The source or the seal ends a mirror's open transactions. A local marker would take the offset of a source record. */
function isMirror(configs: Configs): boolean {
  return configs.some(({ name, value }) => name === topicMirrorKey && !isSwitched(parseMirror(value)))
}

function refuseDataLoss(name: string, plans: readonly PartitionPlan[], hint: string): void {
  const partitions = plans.flatMap((it, at) => (it.mayLoseRecords ? [at] : []))
  if (partitions.length === 0) return
  throw new AdminError(
    'NOT_ENOUGH_REPLICAS',
    `Cannot restore topic ${name}: no available log is known to have all records of partition(s) ${partitions.join(', ')}.${hint} ` +
      'Pass --allow-data-loss to restore the records that are available.',
  )
}

/** Replication throttles are left out, because their reassignment has ended. */
function merged(stored: Configs, overrides: Configs): Configs {
  const isKept = ({ name }: Configs[number]) => !name.endsWith('.throttled.replicas') && !overrides.some((it) => it.name === name)
  return [...stored.filter(isKept), ...overrides]
}

async function idOf(client: AdminClient, name: string): Promise<Uuid> {
  return (await client.metadata([name])).topics.find((it) => it.errorCode === ErrorCode.NONE)?.topicId ?? NO_UUID
}

/** Returns the new topic's id. Kafka and older releases open no restore, so there a purge can still overtake it. */
async function openRestore(client: AdminClient, deleted: DeletedTopic, name: string): Promise<Uuid> {
  const action = `restore topic ${deleted.name}`
  const topic = { name, numPartitions: 1, replicationFactor: invalidReplicationFactor, assignments: [], configs: [] }
  const response = await client.toController(
    apis.createTopics,
    { topics: [{ ...topic, ...openRestoreField.write(deleted) }], validateOnly: true, timeoutMs: client.brokerTimeoutMs },
    { errorCodes: (it) => it.topics.map(({ errorCode }) => errorCode) },
  )
  const result = onlyResult(response.topics, action)
  const isUnsupported = result.errorCode === ErrorCode.INVALID_REPLICATION_FACTOR || result.errorCode === ErrorCode.TOPIC_ALREADY_EXISTS
  if (!isUnsupported) check(result.errorCode, action, result.errorMessage)
  return restoreStateField.read(result)?.topicId ?? restoredTopicId(client.randomUuid(), deleted)
}

/** The requests of one attempt. */
class Restore {
  readonly abortedProducers = new Set<number>()
  readonly hangingPartitions = new Set<number>()
  private readonly client: AdminClient
  private readonly deleted: DeletedTopic
  private readonly name: string
  private readonly newTopicId: Uuid
  private readonly isDryRun: boolean

  constructor(client: AdminClient, deleted: DeletedTopic, name: string, newTopicId: Uuid, isDryRun: boolean) {
    this.client = client
    this.deleted = deleted
    this.name = name
    this.newTopicId = newTopicId
    this.isDryRun = isDryRun
  }

  /** Each broker recovers one log at a time. */
  async reserveAll(): Promise<readonly Copy[]> {
    const byBroker = [...grouped(this.deleted.replicas, (it) => it.broker).values()].map(async (replicas) => {
      const own = []
      for (const { broker, partition } of replicas) own.push(await this.reserve(broker, partition))
      return own.filter((it) => it !== null)
    })
    const copies = (await Promise.all(byBroker)).flat()
    if (copies.length === 0) throw this.storageError('none of its logs is usable')
    return copies
  }

  /** Only the source gets the markers, in an epoch of their own. The other replicas fetch them, so all logs stay identical. */
  async endTransactions(plan: PartitionPlan): Promise<PartitionPlan> {
    if (plan.source === undefined) return plan
    const { broker, partition, openTransactions } = plan.source
    const markers = await missingMarkers(this.client, plan.source, this.name)
    if (markers.length === 0) return plan
    const source = await this.reserve(broker, partition, markers, plan.leaderEpoch)
    if (source === null || source.openTransactions.length > openTransactions.length - markers.length)
      throw this.storageError(`broker ${broker} failed to end the open transactions of partition ${partition}`)
    for (const it of markers) if (!it.committed) this.abortedProducers.add(it.producerId)
    const mayLoseRecords = plan.mayLoseRecords || markers.some((it) => !it.isDecided)
    return { ...plan, source, isr: [broker], leaderEpoch: plan.leaderEpoch + 1, mayLoseRecords }
  }

  async endHangingTransactions({ source }: PartitionPlan): Promise<void> {
    if (source === undefined) return
    for (const open of source.openTransactions)
      if (!(await endIfHanging(this.client, source, open))) this.hangingPartitions.add(source.partition)
  }

  async create(partitions: readonly PartitionPlan[], configs: Configs, replacedTopicId: Uuid, validateOnly: boolean): Promise<void> {
    const { client, name, newTopicId: topicId } = this
    try {
      await createTopic(client, { name, configs, restore: { topicId, replacedTopicId, partitions } }, { validateOnly })
    } catch (error) {
      if (hasCode(error, 'INVALID_REPLICATION_FACTOR'))
        throw new AdminError('UNSUPPORTED_VERSION', `Cannot restore topic ${name}: the active controller runs Kafka or an older release.`)
      // The request was sent again after its response was lost.
      if (!hasCode(error, 'TOPIC_ALREADY_EXISTS') || (await idOf(client, name)) !== topicId) throw error
    }
  }

  /** The high watermarks reach the log ends when the followers have fetched. The restore has succeeded, so a timeout is no error. */
  async awaitReadable(plans: readonly PartitionPlan[]): Promise<void> {
    const { client, name: topic } = this
    const partitions = plans.map((_, partition) => ({ topic, partition }))
    const isBehind = async (timeoutMs: number) => {
      const ends = await listOffsets(client, partitions, latestTimestamp, { timeoutMs })
      return ends.some((it, at) => (it.offset ?? -1) < (plans[at]?.source?.logEndOffset ?? 0))
    }
    await client.retrying({}, isBehind, Boolean).catch((error: unknown) => {
      if (!(error instanceof AdminError)) throw error
    })
  }

  private async reserve(broker: NodeId, partition: number, markers: Reservation['markers'] = [], markerEpoch = -1): Promise<Copy | null> {
    const { client, deleted } = this
    const newTopicId = this.isDryRun ? NO_UUID : this.newTopicId
    const field = reserveReplicaField.write({ topicId: deleted.id, partition, newTopicId, markers, markerEpoch })
    const reserved = reservedReplicaField.read(await alterDeletedReplicas(client, broker, `restore topic ${deleted.name}`, field))
    return reserved && { ...reserved, broker, deletedAt: deleted.deletedAt }
  }

  private storageError(reason: string): AdminError {
    return new AdminError(
      'KAFKA_STORAGE_ERROR',
      `Cannot restore topic ${this.deleted.name}: ${reason}. Search the brokers' logs for deleted-log-failed.`,
    )
  }
}
