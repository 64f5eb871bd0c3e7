// kafka-topics.
import { isHarmless } from '../../admin/loss/record-loss.ts'
import { countTopicLoss } from '../../admin/loss/topic-loss.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { hasCode } from '../../network/client/admin-error.ts'
import { describeConfigs } from '../../network/client/configs.ts'
import { createPartitions, createTopic, deleteTopic, stateTopicsLast } from '../../admin/topic-changes.ts'
import { describeTopics, type TopicDescription } from '../../admin/topics.ts'
import { CommandError, type Context, usageError } from '../cluster/context.ts'
import type { TopicsFlags, TopicVerb } from './parse-tool.ts'

/** Returns the lines to print, each as its tab-separated fields. */
export async function topicsOutput(context: Context, verb: TopicVerb, flags: TopicsFlags): Promise<string[][]> {
  const { client } = context
  if (verb === 'create') return create(client, flags)
  const pattern = topicPattern(flags.topic ?? '.*')
  const all = await describeTopics(client, null)
  const topics = all.filter((it) => pattern.test(it.name) && !(it.isInternal && flags.excludeInternal === true))
  if (verb === 'list') return topics.map((it) => [it.name])
  if (topics.length === 0 && flags.topic !== undefined && flags.ifExists !== true)
    throw new CommandError(`Topic '${flags.topic}' does not exist.`)
  if (verb === 'describe') return describe(client, topics, flags)
  // Kafka's tool has no option to skip a question, so this one only reports.
  const loss = await countTopicLoss(client, verb === 'delete' ? topics : [])
  if (!isHarmless(loss)) context.note(loss.message)
  for (const topic of stateTopicsLast(topics))
    await (verb === 'delete' ? deleteTopic(client, topic) : createPartitions(client, topic.name, flags.partitions ?? 0))
  return []
}

/** As in Kafka, a comma separates alternatives, and the expression must match the whole name. */
function topicPattern(text: string): RegExp {
  try {
    return new RegExp(`^(?:${text.replaceAll(',', '|').replaceAll(' ', '')})$`)
  } catch {
    throw usageError(`--topic ${text} is not a valid regular expression.`)
  }
}

async function create(
  client: AdminClient,
  { topic: name = '', partitions, replicationFactor, config, ifNotExists }: TopicsFlags,
): Promise<string[][]> {
  try {
    const configs = Object.entries(config ?? {}).map(([key, value]) => ({ name: key, value }))
    await createTopic(client, { name, partitions, replicationFactor, configs })
    return [[`Created topic ${name}.`]]
  } catch (error) {
    if (ifNotExists === true && hasCode(error, 'TOPIC_ALREADY_EXISTS')) return []
    throw error
  }
}

async function describe(client: AdminClient, topics: readonly TopicDescription[], flags: TopicsFlags): Promise<string[][]> {
  const { underReplicatedPartitions = false, unavailablePartitions = false } = flags
  const isFiltered = underReplicatedPartitions || unavailablePartitions
  const resources = isFiltered ? [] : topics.map(({ name }) => ({ type: 'topic', name }) as const)
  const configs = new Map((await describeConfigs(client, resources, { ignoreMissing: true })).map((it) => [it.name, it.configs]))
  return topics.flatMap(({ name, id, partitions }) => {
    const lines = partitions
      .filter(
        (it) =>
          !isFiltered || (underReplicatedPartitions && it.isr.length < it.replicas.length) || (unavailablePartitions && it.leader === null),
      )
      .map((it) => [
        '',
        `Topic: ${name}`,
        `Partition: ${it.partition}`,
        `Leader: ${it.leader ?? 'none'}`,
        `Replicas: ${it.replicas.join(',')}`,
        `Isr: ${it.isr.join(',')}`,
      ])
    if (isFiltered) return lines
    const settings = (configs.get(name) ?? []).filter((it) => it.source !== 'DEFAULT_CONFIG').map((it) => `${it.name}=${it.value}`)
    const counts = [`PartitionCount: ${partitions.length}`, `ReplicationFactor: ${partitions[0]?.replicas.length ?? 0}`]
    return [[`Topic: ${name}`, `TopicId: ${id}`, ...counts, `Configs: ${settings.join(',')}`], ...lines]
  })
}
