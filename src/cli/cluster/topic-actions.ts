import { checkSameTopics } from '../../admin/loss/bound.ts'
import { countTopicLoss, deletionEffect, recountDeleted } from '../../admin/loss/topic-loss.ts'
import { changeConfigs } from '../../admin/propagation.ts'
import { hasCode } from '../../network/client/admin-error.ts'
import { checkDeletable, createPartitions, createTopicOnce, deleteTopic, stateTopicsLast } from '../../admin/topic-changes.ts'
import { describeTopicDetails, type RemoteTier, isHealthyQueuePart, summarizeTopic, topicSizes } from '../../admin/topic-details.ts'
import { describeTopic, describeTopics, listTopics, type TopicDescription } from '../../admin/topics.ts'
import { type DeletedTopic, listDeletedTopics, purgeDeletedTopic } from '../../admin/restore/deleted-topics.ts'
import { SCHEMAS_TOPIC, stateTopics } from '../../protocol/internal-topics.ts'
import { changeLines, confirmSettings, deletionsOf, settingsOf } from './config-changes.ts'
import { confirmLoss, noteFinalLoss } from './confirm-loss.ts'
import { CommandError, type Context, usageError } from './context.ts'
import { counted, formatBytes, table } from './output.ts'

interface TopicFlags {
  readonly partitions?: number
  readonly replicationFactor?: number
  readonly config?: readonly string[]
  readonly dryRun: boolean
}

export interface CreateFlags extends TopicFlags {
  readonly replicaAssignment?: readonly (readonly number[])[]
  readonly ifNotExists?: boolean
}

export interface AlterFlags extends TopicFlags {
  readonly throttle?: number
  readonly deleteConfig?: readonly string[]
  readonly ifExists?: boolean
}

export interface DeleteFlags {
  readonly purge?: boolean
  readonly ifExists?: boolean
  readonly dryRun: boolean
}

export interface ListFlags {
  readonly queueParts?: boolean
  readonly unhealthy?: boolean
  readonly excludeInternal?: boolean
}

export async function create(context: Context, name: string, flags: CreateFlags): Promise<void> {
  const { partitions, replicationFactor, replicaAssignment: assignment, dryRun } = flags
  const topic = { name, partitions, replicationFactor, assignment, configs: settingsOf(context, flags.config ?? []) }
  try {
    const created = await createTopicOnce(context.client, topic, { validateOnly: dryRun })
    const size =
      created.partitions === null
        ? ''
        : ` with ${counted(created.partitions, 'partition')} and replication factor ${created.replicationFactor}`
    context.print({ ...created, created: !dryRun }, () => [`${dryRun ? 'Would create' : 'Created'} topic ${name}${size}.`])
  } catch (error) {
    if (flags.ifNotExists !== true || !hasCode(error, 'TOPIC_ALREADY_EXISTS')) throw error
    context.print({ name, partitions: null, replicationFactor: null, created: false }, () => [`Topic ${name} already exists.`])
  }
}

export async function list(context: Context, { unhealthy = false, excludeInternal = false, queueParts = false }: ListFlags): Promise<void> {
  const topics = (await listTopics(context.client))
    .map(summarizeTopic)
    .filter((it) => !(excludeInternal && it.isInternal) && (!unhealthy || it.offlinePartitions + it.underReplicatedPartitions > 0))
  const rows = topics.filter((it) => queueParts || context.flags.output !== 'table' || !isHealthyQueuePart(it))
  context.print(topics, () =>
    context.flags.output === 'name'
      ? topics.map((it) => it.name)
      : table(
          ['NAME', 'PARTITIONS', 'REPLICATION-FACTOR', 'UNDER-REPLICATED', 'OFFLINE'],
          rows.map((it) => [it.name, it.partitions, it.replicationFactor, it.underReplicatedPartitions, it.offlinePartitions]),
        ),
  )
  if (rows.length < topics.length) context.note(`Add --queue-parts to show ${counted(topics.length - rows.length, 'more topic')}.`)
}

export async function describe(context: Context, name: string): Promise<void> {
  const topic = await describeTopicDetails(context.client, name)
  const { partitions, configs } = topic
  const { sizeBytes, remoteSizeBytes } = topicSizes(partitions)
  const isTiered = remoteSizeBytes !== undefined
  const sizeColumns = isTiered ? ['LOCAL-SIZE', 'REMOTE-SIZE', 'LOCAL-START', 'UPLOAD-LAG'] : ['SIZE']
  const warnings = partitions.flatMap(({ partition, remote }) =>
    remote?.problem ? [`Warning: tiered storage fails for partition ${partition}: ${remote.problem}`] : [],
  )
  context.print(topic, () => [
    ...table(
      [],
      [
        ['Topic:', name],
        ['Id:', topic.id],
        ['Partitions:', partitions.length],
        ['Replication factor:', topic.replicationFactor],
        [isTiered ? 'Local size:' : 'Size:', sizeText(sizeBytes)],
        ...(isTiered ? [['Remote size:', sizeText(remoteSizeBytes)]] : []),
        ...(configs === null ? [['Config:', '(not authorized)']] : configs.map((it) => ['Config:', `${it.name}=${it.value ?? ''}`])),
      ],
    ),
    '',
    ...table(
      ['PARTITION', 'LEADER', 'REPLICAS', 'ISR', 'START-OFFSET', 'END-OFFSET', ...sizeColumns],
      partitions.map((it) => [
        it.partition,
        it.leader ?? 'none',
        it.replicas,
        it.isr,
        it.startOffset,
        it.endOffset,
        sizeText(it.sizeBytes),
        ...(isTiered ? remoteCells(it.remote) : []),
      ]),
    ),
    ...(warnings.length === 0 ? [] : ['', ...warnings]),
  ])
}

function sizeText(bytes: number | null): string | null {
  return bytes === null ? null : formatBytes(bytes)
}

function remoteCells(remote: RemoteTier | undefined): (string | number | null)[] {
  return remote === undefined ? [null, null, null] : [sizeText(remote.sizeBytes), remote.localStartOffset, sizeText(remote.uploadLagBytes)]
}

export async function alter(context: Context, name: string, flags: AlterFlags): Promise<void> {
  const { client } = context
  const { dryRun } = flags
  const changes = [...settingsOf(context, flags.config ?? []), ...deletionsOf(flags.deleteConfig ?? [])]
  if (flags.partitions === undefined && flags.replicationFactor === undefined && changes.length === 0)
    throw usageError('Nothing to alter. Pass --partitions, --replication-factor, --config or --delete-config.')
  const [topic] = await existingTopics(context, [name], flags)
  if (topic === undefined) return context.print({ name, altered: false }, () => [])
  const before = summarizeTopic(topic)
  const { partitions = before.partitions, replicationFactor = before.replicationFactor } = flags
  if (partitions < before.partitions)
    throw new CommandError(`Cannot alter topic ${name}: it has ${before.partitions} partitions, and partitions cannot be removed.`)
  const resource = { type: 'topic', name, changes } as const
  const apply = async (validateOnly: boolean): Promise<void> => {
    if (changes.length > 0) await changeConfigs(client, resource, { validateOnly })
    if (partitions > before.partitions) await createPartitions(client, name, partitions, { validateOnly })
  }
  // Validating first keeps a bad value from leaving the topic half changed. New partitions get the replication factor of the others.
  await apply(true)
  const loss = await confirmSettings(context, resource, dryRun)
  const isReassigned =
    flags.replicationFactor !== undefined &&
    (await (await import('./topic-replication.ts')).changeReplicationFactor(context, name, replicationFactor, flags))
  if (!dryRun) await apply(false)
  const lines = changeLines(resource, dryRun)
  if (isReassigned) lines.push(`${dryRun ? 'Would change' : 'Changed'} the replication factor of topic ${name} to ${replicationFactor}.`)
  if (partitions > before.partitions)
    lines.push(`${dryRun ? 'Would increase' : 'Increased'} the partitions of topic ${name} from ${before.partitions} to ${partitions}.`)
  context.print({ name, partitions, replicationFactor, altered: !dryRun && lines.length > 0, loss }, () =>
    lines.length > 0 ? lines : [`Topic ${name} is unchanged.`],
  )
}

export async function remove(context: Context, names: readonly string[], flags: DeleteFlags): Promise<void> {
  const kept = flags.purge === true ? await alreadyDeleted(context, names) : []
  const named = await existingTopics(
    context,
    names.filter((name) => !kept.some((it) => it.name === name)),
    flags,
  )
  const topics: TopicDescription[] = []
  const refusals: string[] = []
  for (const topic of stateTopicsLast(named)) {
    const refusal = await deletionRefusal(context, topic, flags)
    if (refusal === null) topics.push(topic)
    else refusals.push(refusal)
  }
  // A script that passes the output of `topic list` still gets its own topics deleted.
  if (refusals.length === 0 || topics.length + kept.length > 0) await removeAll(context, topics, kept, flags)
  const last = refusals.pop()
  for (const refusal of refusals) context.note(refusal)
  if (last !== undefined) throw new CommandError(last)
}

/** Kafka and a cluster without the protection would delete an internal topic, so a script must confirm that. */
async function deletionRefusal(context: Context, topic: TopicDescription, { dryRun }: DeleteFlags): Promise<string | null> {
  try {
    await checkDeletable(context.client, topic)
  } catch (error) {
    if (!hasCode(error, 'POLICY_VIOLATION')) throw error
    return error.message
  }
  if (!topic.isInternal || dryRun || context.asks || context.flags.yes === true) return null
  return `Cannot delete internal topic ${topic.name} without --yes. "odradek topic list --exclude-internal" omits such topics.`
}

async function removeAll(
  context: Context,
  topics: readonly TopicDescription[],
  kept: readonly DeletedTopic[],
  flags: DeleteFlags,
): Promise<void> {
  const { purge = false } = flags
  const found = [...new Set([...topics, ...kept].map((it) => it.name))]
  for (const { name } of topics.filter((it) => it.isInternal))
    context.note(`Warning: ${name} stores ${stateTopics.get(name)?.content ?? "the cluster's own state"}.`)
  if (topics.some((it) => it.name === SCHEMAS_TOPIC))
    context.note(`Warning: ${SCHEMAS_TOPIC} stores the schema registry. Without it, consumers cannot decode records that have a schema id.`)
  const count = () => countTopicLoss(context.client, topics, { kept, effect: purge ? 'The purge permanently erases' : deletionEffect })
  const question = `Delete ${found.length === 1 ? 'topic' : 'topics'} ${found.join(', ')} with all records?`
  let loss = await confirmLoss(context, count, {
    question,
    dryRun: flags.dryRun,
    optionalIfHarmless: true,
    onlyForLoss: found.length === 0,
  })
  if (!flags.dryRun && found.length > 0) {
    const previewedIds = topics.map((it) => it.id)
    const previewedNames = topics.map((it) => it.name)
    if (context.asks) checkSameTopics(previewedIds, await existingTopics(context, previewedNames, { ifExists: true }))
    for (const [at, topic] of topics.entries()) {
      await deleteTopic(context.client, topic, { purge }).catch((error: unknown) => {
        if (at > 0) context.note(`Deleted before the failure: ${found.slice(0, at).join(', ')}.`)
        throw error
      })
    }
    for (const topic of kept) await purgeDeletedTopic(context.client, topic)
    if (!purge) loss = noteFinalLoss(context, loss, await recountDeleted(context.client, topics, loss))
  }
  context.print({ topics: found, deleted: !flags.dryRun, loss }, () =>
    found.map((it) => `${flags.dryRun ? 'Would delete' : 'Deleted'} topic ${it}.`),
  )
}

/** A name that is in use means the existing topic, so that purging it spares an earlier topic of that name. */
async function alreadyDeleted(context: Context, names: readonly string[]): Promise<readonly DeletedTopic[]> {
  const existing = await describeTopics(context.client, null)
  const missing = names.filter((name) => !existing.some((it) => it.name === name))
  if (missing.length === 0) return []
  const { topics, unavailable } = await listDeletedTopics(context.client, { topics: missing, use: 'purge' })
  if (unavailable.length > 0) context.note(`Unavailable brokers keep their logs until they expire: ${unavailable.join(', ')}.`)
  return topics.filter((it) => missing.includes(it.name))
}

async function existingTopics(context: Context, names: readonly string[], { ifExists = false }): Promise<TopicDescription[]> {
  const topics: TopicDescription[] = []
  for (const name of new Set(names)) {
    try {
      topics.push(await describeTopic(context.client, name))
    } catch (error) {
      if (!hasCode(error, 'UNKNOWN_TOPIC_OR_PARTITION')) throw error
      if (!ifExists) throw new CommandError(`Topic ${name} does not exist (UNKNOWN_TOPIC_OR_PARTITION).`)
      context.note(`Topic ${name} does not exist.`)
    }
  }
  return topics
}
