// Creates mirror topics, copies partition counts and settings, and fails the mirrors whose source topic is gone.
import { chunked, grouped } from '../../../base/grouped.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { matchesReservedTopic } from '../../../metadata/mirror-patterns.ts'
import { isFetching } from '../../../metadata/mirrors.ts'
import { brokerError } from '../../../network/client/admin-error.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { problemOf } from '../source-error.ts'
import { checkClusterId, isSourceOf, oneAttempt, type SourceTopic } from './cluster-state.ts'
import { sendUpdates, type TopicUpdate, updateOf } from './link-topics.ts'
import type { LinkProblem } from './problems.ts'
import type { SourceRound } from './round.ts'
import { planSettings } from './settings-plan.ts'
import { localSideOf, planTopic } from './topic-plan.ts'

const topicsPerRequestMax = 200
const reservedName = 'A topic whose name starts with __ is not mirrored. Exclude it from the link.'

export async function syncTopics(round: SourceRound): Promise<LinkProblem[]> {
  const { context, link, source } = round
  const problems: LinkProblem[] = []
  const selected: SourceTopic[] = []
  for (const [name, topic] of source.topics) {
    const plan = planTopic(link, topic, localSideOf(context, name))
    if (plan === 'sync') selected.push(topic)
    else if (plan !== 'ignore') problems.push({ topic: name, ...plan })
    else if (matchesReservedTopic(link, name)) problems.push({ topic: name, problem: 'topic-skipped', detail: reservedName })
  }
  for (const topics of chunked(selected, topicsPerRequestMax)) problems.push(...(await copySettings(round, topics)))
  return [...problems, ...(await failOrphans(round))]
}

/** No mirror is created without its settings, because the local retention could delete records that the source keeps. */
async function copySettings({ context, link, client, topics }: SourceRound, sources: readonly SourceTopic[]): Promise<LinkProblem[]> {
  const resources = sources.map((it) => ({ resourceType: ResourceType.TOPIC, resourceName: it.name, configurationKeys: null }))
  const results = new Map((await client.toAny(apis.describeConfigs, { resources })).results.map((it) => [it.resourceName, it]))
  const defaults = new Map([...context.view.config.staticConfig, ...context.view.image.configs.clusterDefaults()])
  const mirrors = new Map(topics.map((it) => [it.name, it]))
  const problems: LinkProblem[] = []
  const updates: TopicUpdate[] = []
  for (const { name, topicId, partitionCount } of sources) {
    const result = results.get(name)
    const local = mirrors.get(name)
    if (result === undefined || result.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) continue
    if (result.errorCode !== ErrorCode.NONE) {
      problems.push({
        topic: name,
        ...problemOf(brokerError(result.errorCode, "describe the source topic's configs", result.errorMessage)),
      })
      continue
    }
    const stored = context.view.image.configs.ofTopic(name)
    const { configs, skipped } = planSettings(result.configs, stored, defaults)
    if (skipped.length > 0)
      problems.push({ topic: name, problem: 'setting-skipped', detail: `These settings are not copied: ${skipped.join(', ')}.` })
    if (local !== undefined && local.partitionCount >= partitionCount && configs.every((it) => stored.get(it.name) === it.value)) continue
    const update = updateOf(name, local?.mirror ?? { sourceTopicId: topicId, version: -1 }, 'sync')
    const intactAt = local === undefined ? Math.floor(context.ports.clock.wall()) : -1
    updates.push({ ...update, intactAt, partitionCount: Math.max(partitionCount, local?.partitionCount ?? 0), configs })
  }
  return [...problems, ...(await sendUpdates(context, link.name, updates))]
}

/** A listing also omits a topic that the user may not see, or that one broker has yet to learn of, so every broker is asked by name. */
async function failOrphans({ context, link, client, source, topics }: SourceRound): Promise<LinkProblem[]> {
  const orphans = topics.filter((it) => isFetching(it.mirror) && !isSourceOf(it, source.topics.get(it.name)))
  if (orphans.length === 0 || source.brokers.length === 0) return []
  const request = { topics: orphans.map(({ name }) => ({ name })), allowAutoTopicCreation: false }
  const responses = await Promise.all(source.brokers.map((id) => client.toBroker(id, apis.metadata, request, oneAttempt)))
  for (const response of responses) checkClusterId(link, response)
  const views = grouped(
    responses.flatMap((it) => it.topics),
    (it) => it.name,
  )
  const problems: LinkProblem[] = []
  const updates: TopicUpdate[] = []
  for (const orphan of orphans) {
    const found = views.get(orphan.name)
    const failure = updateOf(orphan.name, orphan.mirror, 'fail')
    if (found === undefined) continue
    if (found.some((it) => it.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED)) {
      problems.push({ topic: orphan.name, problem: 'not-authorized', detail: "The link's user needs Read on the source topic." })
    } else if (found.every((it) => it.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)) {
      updates.push({ ...failure, problem: 'source-topic-deleted', detail: 'The source topic was deleted. The mirror keeps its records.' })
    } else if (found.every((it) => it.errorCode === ErrorCode.NONE && !isSourceOf(orphan, it))) {
      updates.push({
        ...failure,
        problem: 'source-topic-recreated',
        detail: 'The source topic was deleted and created again. The mirror keeps the old records.',
      })
    }
  }
  return [...problems, ...(await sendUpdates(context, link.name, updates))]
}
