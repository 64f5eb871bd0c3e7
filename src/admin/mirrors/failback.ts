// Makes diverged topics follow a source. See "Failback" in docs/internals/mirroring.md.
import { chunked } from '../../base/grouped.ts'
import { partitionName } from '../../base/units.ts'
import { matchesTopic, mayMirrorTopic } from '../../metadata/mirror-patterns.ts'
import { partitionFailures } from '../../metadata/mirrors.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { timerTopicOf } from '../../protocol/queues/job-timers.ts'
import { describeCluster } from '../cluster.ts'
import { abortOpenTransactions } from './abort-transactions.ts'
import { awaitMirrors, type WaitOptions } from './await-mirrors.ts'
import { describeMirrors, type MirrorTopic, selectLink } from './describe-mirrors.ts'
import { findDivergence, type TopicDivergence } from './divergence.ts'
import type { DivergingJobs } from './diverging-jobs.ts'
import { changeLink, checkSameSource, createLink, type Link, type LinkChanges, linkSettings, updateLink } from './links.ts'
import { alterMirror, inspectSource, named } from './requests.ts'
import { divergingJobsOf, setAside, type SetAsideTopic } from './set-aside.ts'
import { pendingReason } from './switch-over.ts'
import { queuePartsOf, selectedTopics } from './selected-topics.ts'

export interface TruncationPlan {
  readonly link: Link
  /** The topics that do not follow yet. Their offsets are a preview, because clients can still write. */
  readonly topics: readonly TopicDivergence[]
}

export interface TruncationOptions extends WaitOptions {
  /** Deletes the diverging records without a copy. */
  readonly discard?: boolean | undefined
  /** Gets the final offsets, once no client can write. A rejection ends the truncation before it has begun. */
  readonly onCompared?: (topics: readonly TopicDivergence[]) => Promise<void>
  readonly onSetAside?: (topic: SetAsideTopic) => void
}

/** A link has a limited number of patterns. */
const namesPerPattern = 16
/** In these states, a topic follows no source. */
const independentStates: readonly string[] = ['', 'stopped', 'fenced']

/** Changes nothing. Without patterns, it selects every topic that was switched from this cluster to the source. */
export async function planFailback(
  client: AdminClient,
  name: string,
  changes: LinkChanges,
  options: WaitOptions = {},
): Promise<TruncationPlan> {
  const mirrors = await describeMirrors(client)
  const existing = mirrors.links.find((it) => it.name === name)
  const settings = linkSettings(changes, existing)
  const [source, { clusterId }] = await Promise.all([inspectSource(client, settings), describeCluster(client)])
  if (existing !== undefined) checkSameSource(existing, source)
  const filter = { ...settings, topics: changes.topics ?? ['.*'] }
  const candidates = source.topics.filter((it) => it.mirror?.state === 'stopped' && it.mirror.sourceClusterId === clusterId)
  const taken = mirrors.topics.filter((it) => it.link !== name && !independentStates.includes(it.state))
  const selected = await selectedTopics(client, filter, candidates, taken)
  const parts = await queuePartsOf(client, changes.topics === undefined ? [] : selected.map((it) => it.name))
  const implied = candidates.filter((it) => parts.has(it.name) && mayMirrorTopic(filter, it.name, { isPartOfQueue: true }))
  const switched = [...selected, ...implied]
  if (!switched.some((it) => matchesTopic(filter, it.name)))
    throw new AdminError(
      'INVALID_REQUEST',
      `No matching topic was switched from this cluster to ${settings.bootstrapServers.join()}. Run failback on the old source, after a promotion or a failover.`,
    )
  const epochs = new Map(switched.map((it) => [it.name, it.mirror?.promotionEpoch ?? -1]))
  // Each site may have created the timer topic on its own first use. The queue's epoch decides the direction for it.
  const mirrored = new Set([...source.topics.filter((it) => it.mirror !== null), ...taken].map((it) => it.name))
  const unswitched = new Set((await client.metadata(null)).topics.map((it) => it.name ?? '').filter((it) => !mirrored.has(it)))
  const queues = [...epochs.keys()].filter((it) => unswitched.has(timerTopicOf(it)))
  const localParts = await queuePartsOf(client, queues)
  for (const queue of queues) {
    const timers = timerTopicOf(queue)
    if (!localParts.has(timers) || !mayMirrorTopic(filter, timers, { isPartOfQueue: true })) continue
    if (!source.topics.some((it) => it.name === timers)) throw missingTimersError(queue)
    epochs.set(timers, Infinity)
  }
  const names = [...epochs.keys()].sort()
  const local = await awaitMirrors(client, { ...options, topics: names }, (all) => all.topics.flatMap(leaderlessPartitions))
  for (const topic of local.topics) checkCanFollow(topic, name, epochs.get(topic.name) ?? -1)
  const patterns = { ...settings, topics: [...new Set([...(existing?.topics ?? []), ...settings.topics])] }
  const literals = names.filter((it) => !matchesTopic(patterns, it)).map((it) => it.replaceAll('.', '\\.'))
  const alternatives = [...chunked(literals, namesPerPattern)].map((it) => it.join('|'))
  const link = { name, ...settings, topics: [...patterns.topics, ...alternatives], sourceClusterId: source.clusterId, state: 'active' }
  return {
    link,
    topics: await findDivergence(
      client,
      link,
      local.topics.filter((it) => independentStates.includes(it.state)),
    ),
  }
}

/** The local timer topic would keep its jobs unsaved, and would block the mirror of the source's later one. */
function missingTimersError(queue: string): AdminError {
  const timers = timerTopicOf(queue)
  return new AdminError(
    'UNKNOWN_TOPIC_OR_PARTITION',
    `Cannot fail back queue ${queue}: the other cluster lacks its timer topic ${timers}, or hides it from the link's user. ` +
      `Run "odradek queue create ${queue} --job-delays" there and repeat the failback, or exclude ${timers}.`,
  )
}

function checkCanFollow(
  topic: Pick<MirrorTopic, 'name' | 'state' | 'link' | 'promotionEpoch'>,
  link: string,
  sourcePromotionEpoch: number,
): void {
  const refusal = (reason: string) =>
    new AdminError('INVALID_REQUEST', `Cannot fail back topic ${topic.name}: ${reason}, or exclude the topic.`)
  if (!independentStates.includes(topic.state)) {
    if (topic.link !== link) throw refusal(`it is a mirror of link ${topic.link}. Use that link`)
  } else if (topic.promotionEpoch > sourcePromotionEpoch)
    throw refusal('its latest switch was to this cluster. Run failback on the other cluster')
}

export async function failback(client: AdminClient, plan: TruncationPlan, options: TruncationOptions = {}): Promise<SetAsideTopic[]> {
  const { link } = plan
  const { links, topics } = await describeMirrors(client, { topics: plan.topics.map((it) => it.name) })
  // The link comes first, so that refused settings leave no topic fenced.
  const { state } = await (links.some((it) => it.name === link.name) ? updateLink : createLink)(client, link.name, link)
  // The link may not have noticed yet that the switch back has ended its redirect.
  if (state === 'stopped' && plan.topics.length > 0 && links.some((it) => it.name === link.name && it.redirects))
    await alterMirror(client, { operation: 'release-source', link: link.name, topics: [] })
  if (state === 'stopped') await changeLink(client, 'resume', link.name)
  const unfenced = topics.filter((it) => it.state !== 'fenced').map((it) => it.name)
  if (unfenced.length > 0)
    await alterMirror(client, { operation: 'fence', link: '', fencedBy: `failback:${link.name}`, topics: named(unfenced) })
  return truncate(client, plan, 'fenced', options)
}

/** Changes nothing. It selects the failed ones among the named topics, or among all of the link. */
export async function planTruncation(
  client: AdminClient,
  name: string,
  names: readonly string[] = [],
  options: WaitOptions = {},
): Promise<TruncationPlan> {
  const mirrors = await awaitMirrors(client, options, (all) => selectLink(all, name, names).topics.flatMap(unrecordedFailures))
  const { link, topics } = selectLink(mirrors, name, names)
  const failed = topics.filter((it) => it.state === 'failed')
  return { link, topics: await findDivergence(client, link, failed) }
}

/** A leader shows its failure before the controller has recorded it. The topic must not pass for a healthy one meanwhile. */
function unrecordedFailures({ name, state, partitions }: MirrorTopic): string[] {
  const isFailing = state !== 'failed' && partitions.some((it) => partitionFailures.some((problem) => problem === it.problem))
  return isFailing ? [`The controller has yet to record the failure of topic ${name}.`] : []
}

export function truncateFailed(client: AdminClient, plan: TruncationPlan, options: TruncationOptions = {}): Promise<SetAsideTopic[]> {
  return truncate(client, plan, 'failed', options)
}

/** The controller refuses the truncation of a topic whose state has changed since its offsets were read. */
async function truncate(
  client: AdminClient,
  plan: TruncationPlan,
  state: 'fenced' | 'failed',
  options: TruncationOptions,
): Promise<SetAsideTopic[]> {
  const { link } = plan
  const local = await awaitMirrors(client, { ...options, topics: plan.topics.map((it) => it.name) }, async (all) => {
    if (state === 'fenced') await abortOpenTransactions(client, all.topics)
    return all.topics.flatMap((it) => unfinishedWrites(it, state))
  })
  const diverged = await findDivergence(client, link, local.topics)
  await options.onCompared?.(diverged)
  const results: SetAsideTopic[] = []
  // A queue sorts before its timer topic, so a job that has come due is saved with the queue's records.
  const jobsByTimerTopic = new Map<string, DivergingJobs>()
  for (const topic of diverged) {
    // The source of a failed mirror has lost records, so its movers may have passed a job without its successor.
    const own = state === 'fenced' && options.discard !== true ? await divergingJobsOf(client, topic, diverged) : null
    if (own !== null) jobsByTimerTopic.set(timerTopicOf(topic.name), own)
    const jobs = own ?? jobsByTimerTopic.get(topic.name)
    jobsByTimerTopic.delete(topic.name)
    const result = options.discard === true ? { name: topic.name, records: 0, savedTo: null } : await setAside(client, topic, options, jobs)
    if (result.savedTo !== null) options.onSetAside?.(result)
    results.push(result)
  }
  const topics = diverged.map(({ name, version, source, partitions }) => ({
    name,
    version,
    source: { ...source, truncateTo: partitions.map((it) => it.truncateTo) },
  }))
  if (topics.length > 0) await alterMirror(client, { operation: 'truncate', link: link.name, topics })
  const versions = new Map(diverged.map((it) => [it.name, it.version]))
  const isPending = (it: MirrorTopic) => it.version <= (versions.get(it.name) ?? -1) || (it.link === link.name && it.state === 'truncating')
  await awaitMirrors(client, { ...options, topics: null }, (all) => {
    const current = selectLink(all, link.name).link
    return all.topics.filter(isPending).map((it) => pendingReason(current, it))
  })
  return results
}

function leaderlessPartitions({ name, partitions }: MirrorTopic): string[] {
  return partitions.filter((it) => it.leader === null).map((it) => `Partition ${partitionName(name, it.partition)} has no leader.`)
}

export function unfinishedWrites(topic: MirrorTopic, state: 'fenced' | 'failed'): string[] {
  if (topic.state !== state) return [`Topic ${topic.name} is not ${state}.`]
  const unfinished = topic.partitions.flatMap(({ partition, logEndOffset, highWatermark, lastStableOffset }) => {
    const name = partitionName(topic.name, partition)
    if (highWatermark !== logEndOffset) return `Partition ${name} has records that are not replicated yet.`
    return state === 'fenced' && lastStableOffset !== logEndOffset
      ? `Partition ${name} has an open transaction at offset ${lastStableOffset}.`
      : []
  })
  return [...leaderlessPartitions(topic), ...unfinished]
}
