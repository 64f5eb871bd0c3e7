// Restores a deleted topic. restore-choice.ts decides whether it may, and partition-plan.ts from which of the brokers' logs.
import { assert, unreachable } from '../../base/assert.ts'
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
import type { MetadataResponse } from '../../protocol/messages/metadata.ts'
import { isRestoredFrom } from '../../protocol/restored-topic-id.ts'
import { type AllowLoss, allowLossFlag, consentOf, decideConsent, type NamedLoss } from '../loss/consent.ts'
import type { RecordLoss } from '../loss/record-loss.ts'
import { createTopic } from '../topic-changes.ts'
import { findHanging } from '../transactions/hanging.ts'
import { alterDeletedReplicas, type DeletedTopic, type DeletedTopics, listDeletedTopics } from './deleted-topics.ts'
import { type StagedGroups, stageGroupOffsets } from './group-offsets.ts'
import { endIfHanging, missingMarkers } from './open-transactions.ts'
import { type Copy, type PartitionPlan, planPartitions } from './partition-plan.ts'
import { chooseRestore, lossOfOffsets, lossOfRecords, type RestoreChoice, type RestoreLoss } from './restore-choice.ts'
import { isSwitched, parseMirror, topicMirrorKey } from '../../metadata/mirrors.ts'

type Configs = Copy['configs']
type ExistingTopic = MetadataResponse['topics'][number]
/** Throws unless the caller accepts the abort of undecided transactions in these partitions. */
type UndecidedCheck = (partitions: readonly number[]) => unknown

export interface RestoreOptions {
  /** Selects one of several deleted topics of the name. Default: the latest one that has records. */
  readonly id?: Uuid | undefined
  /** The name of the restored topic. Default: its old name. */
  readonly as?: string | undefined
  /** Deletes an existing topic of that name in the same step, so that no client can create it again in between. */
  readonly replace?: boolean
  /** The existing topic whose records the user has seen counted, or null for none. Another topic is not replaced. */
  readonly replacedId?: Uuid | null | undefined
  readonly allowLoss?: AllowLoss
  /** The records of the topic that `replace` deletes. */
  readonly replacedLoss?: RecordLoss
  /** Override the topic's own settings. */
  readonly configs?: Configs
  readonly dryRun?: boolean
}

export interface RestoredTopic {
  readonly name: string
  /** Null if the topic was restored before, and `id` was not given. */
  readonly deletedId: Uuid | null
  /** The existing topic that this run deletes. */
  readonly replacedId: Uuid | null
  /** An earlier run has restored the topic, so this one has changed nothing. The other fields describe the topic as it is now. */
  readonly alreadyRestored: boolean
  /** The other deleted topics of the same name. */
  readonly otherIds: readonly Uuid[]
  /** The classic, consumer and streams groups whose committed offsets are restored. */
  readonly groups: readonly string[]
  /** False if some group coordinators were unavailable, or run Kafka. */
  readonly hasAllGroups: boolean
  /** The partitions that had not reached their end offset when the wait for them ended. */
  readonly pendingPartitions: readonly number[]
  /** False if the settings were lost. Retention is then unlimited. */
  readonly hasSettings: boolean
  /** The value of --allow-loss that accepts the losses of this restore. */
  readonly allowLoss: readonly string[]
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
 * An interrupted restore has therefore either happened or can be repeated. The new id shows the topic's origin, so a repeat is recognized.
 */
export async function restoreTopic(client: AdminClient, deletedName: string, options: RestoreOptions = {}): Promise<RestoredTopic> {
  const { as: name = deletedName, id: wantedId, replace: mayReplace = false, replacedId: countedId } = options
  const cluster = await listDeletedTopics(client, { topics: [deletedName], use: name === deletedName ? 'restore' : 'rename' })
  const kept = cluster.topics.filter((it) => it.name === deletedName)
  const existing = await existingTopic(client, name)
  const refusal = (code: AdminError['code'], reason: string) => new AdminError(code, `Cannot restore topic ${deletedName}: ${reason}`)

  const choice = chooseRestore({ deletedName, kept, wantedId, existingId: existing?.topicId ?? NO_UUID, mayReplace, countedId })
  switch (choice.kind) {
    case 'already-restored':
      assert(existing !== undefined, 'a restored topic exists')
      return repeated(client, name, existing, kept, wantedId)
    case 'not-kept':
      throw refusal('UNKNOWN_TOPIC_OR_PARTITION', `no broker keeps such a deleted topic.${unavailableHint(cluster)}`)
    case 'name-taken':
      throw refusal(
        'TOPIC_ALREADY_EXISTS',
        `topic ${name} already exists. Pass --keep-as to move it to another name, --replace to delete it with its records, or --as to ` +
          'restore under another name.',
      )
    case 'not-counted':
      throw refusal(
        'INCONSISTENT_TOPIC_ID',
        `topic ${name} was created after its records were counted. Nothing was changed. Review the restore again.`,
      )
    case 'restore': {
      const restored = await restoreKept(client, cluster, choice, existing, options)
      const otherIds = kept.filter((it) => it !== choice.deleted).map((it) => it.id)
      return { name, deletedId: choice.deleted.id, replacedId: existing?.topicId ?? null, alreadyRestored: false, otherIds, ...restored }
    }
    default:
      return unreachable(choice)
  }
}

/** All refusals come before the topic is created. A dry run writes no marker either. */
async function restoreKept(
  client: AdminClient,
  cluster: DeletedTopics,
  { deleted, replacedId }: Extract<RestoreChoice, { kind: 'restore' }>,
  existing: ExistingTopic | undefined,
  options: RestoreOptions,
) {
  const { as: name = deleted.name, dryRun = false, configs: overrides = [] } = options
  const restore = new Restore(client, deleted, name, await openRestore(client, deleted, name), dryRun)
  const copies = await restore.reserveAll()
  const planned = planPartitions(deleted.partitions, copies, cluster)
  const stored = storedConfigs(copies)
  const configs = merged(stored ?? unlimitedRetention, overrides)
  await restore.create(planned, configs, replacedId, true)
  const staged = await restore.stageOffsets(planned, existing)
  const check = (partitions: readonly number[]) => {
    const aborts = partitions.length === 0 ? null : ({ kind: 'undecided-transactions', partitions } as const)
    return checkLosses([lossOfRecords(planned), lossOfOffsets(staged), aborts], deleted.name, cluster, options)
  }
  const undecided = await restore.undecidedPartitions(planned, configs)
  const needed = check(undecided)

  const previewed = planned.map((it, at) => (undecided.includes(at) ? { ...it, mayLoseRecords: true } : it))
  const plans = dryRun ? previewed : await restore.complete(planned, configs, replacedId, check)
  return {
    groups: staged.groups,
    hasAllGroups: staged.isComplete,
    pendingPartitions: restore.pendingPartitions,
    hasSettings: stored !== undefined,
    allowLoss: needed,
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

async function repeated(
  client: AdminClient,
  name: string,
  topic: ExistingTopic,
  named: readonly DeletedTopic[],
  id?: Uuid,
): Promise<RestoredTopic> {
  const ends = await endOffsets(client, name, topic.partitions.length)
  return {
    name,
    deletedId: id ?? null,
    replacedId: null,
    alreadyRestored: true,
    otherIds: named.filter((it) => !isRestoredFrom(topic.topicId, it.name, it.id)).map((it) => it.id),
    groups: [],
    hasAllGroups: true,
    pendingPartitions: ends.flatMap((it, at) => (it < 0 ? [at] : [])),
    hasSettings: true,
    allowLoss: [],
    abortedTransactions: 0,
    hangingPartitions: await hangingPartitionsOf(client, name, ends),
    partitions: topic.partitions
      .map(({ partitionIndex: partition, replicaNodes: replicas }) => ({
        partition,
        replicas,
        endOffset: ends[partition] ?? -1,
        mayLoseRecords: false,
      }))
      .sort((a, b) => a.partition - b.partition),
  }
}

/** A run that was interrupted after it created the topic has not looked for these. Empty if the search fails, as without the rights. */
async function hangingPartitionsOf(client: AdminClient, topic: string, ends: readonly Offset[]): Promise<number[]> {
  const withLeader = ends.flatMap((end, partition) => (end < 0 ? [] : [{ topic, partition }]))
  try {
    return [...new Set((await findHanging(client, withLeader)).map((it) => it.partition))]
  } catch (error) {
    if (error instanceof AdminError && error.code !== 'CANCELLED') return []
    throw error
  }
}

/** The source or the seal ends a mirror's open transactions. A local marker would take the offset of a source record. */
function isMirror(configs: Configs): boolean {
  return configs.some(({ name, value }) => name === topicMirrorKey && !isSwitched(parseMirror(value)))
}

/** Throws one refusal for all losses that the caller has not accepted. Returns the names that accept them all. */
function checkLosses(
  found: readonly (RestoreLoss | null)[],
  name: string,
  cluster: DeletedTopics,
  { allowLoss, replacedLoss, as: newName = name }: RestoreOptions,
): readonly string[] {
  const losses = found.filter((it) => it !== null).map((it) => describeLoss(it, name, cluster))
  const replaced =
    replacedLoss === undefined
      ? []
      : [{ subject: newName, loss: replacedLoss, isAsked: true, code: 'POLICY_VIOLATION', reason: replacedLoss.message } as const]
  const { refused, needed } = decideConsent(consentOf(allowLoss), [...losses, ...replaced])
  if (refused[0] === undefined) return needed
  const reasons = refused.map((it) => it.reason).join(' ')
  throw new AdminError(
    refused[0].code,
    `Cannot restore topic ${name} without a loss. ${reasons} Pass ${allowLossFlag(needed)} to accept that.`,
  )
}

function describeLoss(loss: RestoreLoss, name: string, cluster: DeletedTopics): NamedLoss & { code: AdminError['code']; reason: string } {
  switch (loss.kind) {
    case 'incomplete-logs':
      return {
        subject: `incomplete:${name}`,
        code: 'NOT_ENOUGH_REPLICAS',
        reason: `No available log is known to have all records of partition(s) ${loss.partitions.join(', ')}.${unavailableHint(cluster)}`,
      }
    case 'missing-offsets':
      return {
        subject: `offsets:${name}`,
        code: 'COORDINATOR_NOT_AVAILABLE',
        reason:
          'Some group coordinators are unavailable, so their groups would lose their offsets. Start the brokers of __consumer_offsets.',
      }
    case 'skipping-groups':
      return {
        subject: `offsets:${name}`,
        code: 'NON_EMPTY_GROUP',
        reason:
          `The consumers of group(s) ${loss.groups.join(', ')} would continue at their position in the replaced topic, and could skip ` +
          'records. Stop them first.',
      }
    case 'undecided-transactions':
      return {
        subject: `transactions:${name}`,
        // A forgotten outcome never returns, so a refusal would only let the whole topic expire.
        isAsked: true,
        code: 'INVALID_TXN_STATE',
        reason:
          `A transaction in partition(s) ${loss.partitions.join(', ')} has an unknown outcome. The restore would abort it, so ` +
          'read_committed consumers would miss its records even if it is committed in other topics.',
      }
    default:
      return unreachable(loss)
  }
}

function unavailableHint({ unavailable }: DeletedTopics): string {
  return unavailable.length === 0 ? '' : ` Unavailable brokers, which may have its logs: ${unavailable.join(', ')}.`
}

/** Undefined if only stray logs are left, which have no settings and no partition count. */
function storedConfigs(copies: readonly Copy[]): Configs | undefined {
  return (copies.find((it) => it.isComplete) ?? copies.find((it) => it.partitionCount > 0))?.configs
}

/** Replication throttles are left out, because their reassignment has ended. */
function merged(stored: Configs, overrides: Configs): Configs {
  const isKept = ({ name }: Configs[number]) => !name.endsWith('.throttled.replicas') && !overrides.some((it) => it.name === name)
  return [...stored.filter(isKept), ...overrides]
}

export async function existingTopic(client: AdminClient, name: string): Promise<ExistingTopic | undefined> {
  return (await client.metadata([name])).topics.find((it) => it.errorCode === ErrorCode.NONE)
}

/** By partition; -1 if the leader does not respond. It asks only once. */
async function endOffsets(client: AdminClient, topic: string, partitionCount: number): Promise<readonly Offset[]> {
  const partitions = Array.from({ length: partitionCount }, (_, partition) => ({ topic, partition }))
  const ends = partitions.map(() => -1)
  try {
    for (const it of await listOffsets(client, partitions, latestTimestamp, { retry: false })) ends[it.partition] = it.offset ?? -1
  } catch (error) {
    if (!(error instanceof AdminError)) throw error
  }
  return ends
}

/** Returns the new topic's id. */
async function openRestore(client: AdminClient, deleted: DeletedTopic, name: string): Promise<Uuid> {
  const action = `restore topic ${deleted.name}`
  const topic = { name, numPartitions: 1, replicationFactor: invalidReplicationFactor, assignments: [], configs: [] }
  const response = await client.toController(
    apis.createTopics,
    { topics: [{ ...topic, ...openRestoreField.write(deleted) }], validateOnly: true, timeoutMs: client.brokerTimeoutMs },
    { errorCodes: (it) => it.topics.map(({ errorCode }) => errorCode) },
  )
  const result = onlyResult(response.topics, action)
  // Kafka ignores the field, and validates the topic.
  const isUnsupported = result.errorCode === ErrorCode.INVALID_REPLICATION_FACTOR || result.errorCode === ErrorCode.TOPIC_ALREADY_EXISTS
  if (!isUnsupported) check(result.errorCode, action, result.errorMessage)
  const opened = restoreStateField.read(result)
  if (opened === null) throw unsupportedError(name)
  return opened.topicId
}

function unsupportedError(name: string): AdminError {
  return new AdminError('UNSUPPORTED_VERSION', `Cannot restore topic ${name}: the active controller runs Kafka.`)
}

/** The requests of one attempt. */
class Restore {
  readonly abortedProducers = new Set<number>()
  readonly hangingPartitions = new Set<number>()
  pendingPartitions: readonly number[] = []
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
    const byBroker = [...Map.groupBy(this.deleted.replicas, (it) => it.broker).values()].map(async (replicas) => {
      const own = []
      for (const { broker, partition } of replicas) own.push(await this.reserve(broker, partition))
      return own.filter((it) => it !== null)
    })
    const copies = (await Promise.all(byBroker)).flat()
    if (copies.length === 0) throw this.storageError('none of its logs is usable')
    return copies
  }

  async stageOffsets(plans: readonly PartitionPlan[], replaced: ExistingTopic | undefined): Promise<StagedGroups> {
    const { client, deleted, name } = this
    const reported = await endOffsets(client, name, replaced?.partitions.length ?? 0)
    // If a leader does not respond, its consumers may be at any offset.
    const replacedEnds = reported.map((it) => (it < 0 ? Number.MAX_SAFE_INTEGER : it))
    return stageGroupOffsets(client, {
      name: deleted.name,
      topicId: deleted.id,
      newName: name,
      newTopicId: this.isDryRun ? NO_UUID : this.newTopicId,
      replacedTopicId: replaced?.topicId ?? NO_UUID,
      partitions: plans.map(({ source }, at) => ({ endOffset: source?.logEndOffset ?? 0, replacedEndOffset: replacedEnds[at] ?? -1 })),
    })
  }

  /** The partitions in which `complete` would abort a transaction that may be committed in other partitions. */
  async undecidedPartitions(planned: readonly PartitionPlan[], configs: Configs): Promise<readonly number[]> {
    if (isMirror(configs)) return []
    const partitions: number[] = []
    for (const source of planned.flatMap((it) => it.source ?? []))
      if ((await missingMarkers(this.client, source, this.name)).some((it) => !it.isDecided)) partitions.push(source.partition)
    return partitions
  }

  /** Creates the topic. Returns the plans with the markers that the logs have got. */
  async complete(
    planned: readonly PartitionPlan[],
    configs: Configs,
    replacedTopicId: Uuid,
    check: UndecidedCheck,
  ): Promise<readonly PartitionPlan[]> {
    const endsTransactions = !isMirror(configs)
    const plans: PartitionPlan[] = []
    for (const plan of planned) plans.push(endsTransactions ? await this.endTransactions(plan, check) : plan)
    await this.create(plans, configs, replacedTopicId, false)
    await this.awaitReadable(plans)
    await this.checkAdopted(plans)
    if (endsTransactions) for (const plan of plans) await this.endHangingTransactions(plan)
    return plans
  }

  /** Only the source gets the markers, in an epoch of their own. The other replicas fetch them, so all logs stay identical. */
  private async endTransactions(plan: PartitionPlan, check: UndecidedCheck): Promise<PartitionPlan> {
    if (plan.source === undefined) return plan
    const { broker, partition, openTransactions } = plan.source
    const markers = await missingMarkers(this.client, plan.source, this.name)
    if (markers.length === 0) return plan
    // A coordinator forgets an outcome as soon as the producer begins its next transaction.
    const isDecided = markers.every((it) => it.isDecided)
    if (!isDecided) check([partition])
    const source = await this.reserve(broker, partition, markers, plan.leaderEpoch)
    if (source === null || source.openTransactions.length > openTransactions.length - markers.length)
      throw this.storageError(`broker ${broker} failed to end the open transactions of partition ${partition}`)
    for (const it of markers) if (!it.committed) this.abortedProducers.add(it.producerId)
    return { ...plan, mayLoseRecords: plan.mayLoseRecords || !isDecided, source, isr: [broker], leaderEpoch: plan.leaderEpoch + 1 }
  }

  private async endHangingTransactions({ source }: PartitionPlan): Promise<void> {
    if (source === undefined) return
    for (const open of source.openTransactions)
      if (!(await endIfHanging(this.client, source, open))) this.hangingPartitions.add(source.partition)
  }

  async create(partitions: readonly PartitionPlan[], configs: Configs, replacedTopicId: Uuid, validateOnly: boolean): Promise<void> {
    const { client, name, newTopicId: topicId } = this
    try {
      await createTopic(client, { name, configs, restore: { topicId, replacedTopicId, partitions } }, { validateOnly })
    } catch (error) {
      if (hasCode(error, 'INVALID_REPLICATION_FACTOR')) throw unsupportedError(name)
      // The request was sent again after its response was lost.
      if (!hasCode(error, 'TOPIC_ALREADY_EXISTS') || (await existingTopic(client, name))?.topicId !== topicId) throw error
    }
  }

  /** The high watermarks reach the log ends when the followers have fetched. The restore has succeeded, so a timeout is no error. */
  private async awaitReadable(plans: readonly PartitionPlan[]): Promise<void> {
    const { client, name } = this
    const pending = async () => {
      const ends = await endOffsets(client, name, plans.length)
      return ends.flatMap((end, at) => (end < (plans[at]?.source?.logEndOffset ?? 0) ? [at] : []))
    }
    this.pendingPartitions = await client.retrying({}, pending, (it) => it.length > 0)
  }

  /** A reservation does not protect a log from a replaced disk, or from a removal by hand. */
  private async checkAdopted(plans: readonly PartitionPlan[]): Promise<void> {
    const sources = this.pendingPartitions.flatMap((at) => plans[at]?.source ?? []).filter((it) => it.sizeBytes > 0)
    const lost = []
    for (const [broker, own] of Map.groupBy(sources, (it) => it.broker)) lost.push(...(await this.emptyReplicas(broker, own)))
    if (lost.length === 0) return
    throw new AdminError(
      'KAFKA_STORAGE_ERROR',
      `Topic ${this.name} was created, but partition(s) ${lost.join(', ')} are empty, because their logs disappeared during the restore. ` +
        'Check the disks of their brokers, and list the deleted topics for other copies.',
    )
  }

  /** Empty if the broker is unavailable, or has not seen the new topic yet. */
  private async emptyReplicas(broker: NodeId, sources: readonly Copy[]): Promise<readonly number[]> {
    const { client, name } = this
    const once = { retry: false }
    try {
      const { topics } = await client.toBroker(broker, apis.metadata, { topics: [{ name }], allowAutoTopicCreation: false }, once)
      if (topics[0]?.topicId !== this.newTopicId) return []
      const request = { topics: [{ topic: name, partitions: sources.map((it) => it.partition) }] }
      const { results } = await client.toBroker(broker, apis.describeLogDirs, request, once)
      const replicas = results.flatMap((it) => it.topics).flatMap((it) => it.partitions)
      return replicas.filter((it) => !it.isFutureKey && it.partitionSize === 0).map((it) => it.partitionIndex)
    } catch (error) {
      if (error instanceof AdminError) return []
      throw error
    }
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
