// Merges the brokers' views, because only a partition's leader knows its lag, and only a link's coordinator knows its problems.
import type { Millis, NodeId, Offset } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, check } from '../../network/client/admin-error.ts'
import { apis } from '../../protocol/apis.ts'
import type { describeMirrorsResponse, MirrorReplicaStatus } from '../../protocol/messages/mirrors.ts'
import type { Message } from '../../protocol/schema.ts'
import { briefWait, isUnavailable } from '../brief-wait.ts'
import { linkProblems, type ListedProblem } from './link-problems.ts'
import type { Redirect } from '../../protocol/messages/redirects.ts'

export type MirrorsView = Pick<Message<typeof describeMirrorsResponse>, 'links' | 'topics'> & { readonly redirect?: Redirect | null }
type BrokerView = MirrorsView & { readonly broker: NodeId }
type TopicView = MirrorsView['topics'][number] & { readonly broker: NodeId }

/** The sum and the maximum over the partitions whose lag is known; null if there is none. */
interface Lag {
  readonly lagRecords: number | null
  readonly lagMs: Millis | null
}

/** Null means unknown. */
export interface MirrorPartition extends Lag, Pick<MirrorReplicaStatus, 'partition' | 'isReady' | 'aborted' | 'problem' | 'detail'> {
  /** Null unless a leader has responded and has applied the topic's latest state. */
  readonly leader: NodeId | null
  readonly logStartOffset: Offset | null
  readonly logEndOffset: Offset | null
  readonly highWatermark: Offset | null
  readonly lastStableOffset: Offset | null
  readonly sourceLogStartOffset: Offset | null
  readonly sourceHighWatermark: Offset | null
  /** The end of the mirrored records of a stopped topic. Requires `includeEpochs`. */
  readonly switchOffset: Offset | null
}

export interface MirrorTopic extends Lag, Omit<TopicView, 'replicas' | 'broker'> {
  readonly partitions: readonly MirrorPartition[]
}

export interface LinkDescription extends Lag, Omit<MirrorsView['links'][number], 'coordinator'> {
  readonly coordinator: NodeId | null
  readonly contactAgeMs: Millis | null
  readonly offsetsAgeMs: Millis | null
  /** Everything that the link skips or cannot copy. */
  readonly problems: readonly ListedProblem[]
}

/** Links and topics are ordered by name. */
export interface MirrorsDescription {
  readonly links: readonly LinkDescription[]
  readonly topics: readonly MirrorTopic[]
  /** Present while this cluster redirects its clients. */
  readonly redirect?: Redirect
  readonly unavailableBrokers: readonly NodeId[]
}

export interface DescribeOptions {
  /** Default: all that have a mirror state. An ordinary topic has the empty state. */
  readonly topics?: readonly string[] | null
  readonly includeEpochs?: boolean
}

export async function describeMirrors(
  client: AdminClient,
  { topics = null, includeEpochs = false }: DescribeOptions = {},
): Promise<MirrorsDescription> {
  if ((await client.version(apis.describeMirrors)) === undefined)
    throw new AdminError('UNSUPPORTED_VERSION', 'This cluster does not support mirroring. Connect to the brokers of the destination.')
  const body = { topics, includeEpochs, includeReplicas: true }
  const readView = async (broker: NodeId): Promise<BrokerView[]> => {
    try {
      const response = await client.toBroker(broker, apis.describeMirrors, body, { ...briefWait(client), retry: false })
      check(response.errorCode, 'describe the mirrors', response.errorMessage)
      return [{ ...response, broker }]
    } catch (error) {
      if (isUnavailable(error)) return []
      throw error
    }
  }
  return client.retrying({}, async () => {
    const brokers = (await client.metadata([])).brokers.map((it) => it.nodeId)
    const views = (await Promise.all(brokers.map(readView))).flat()
    if (views.length === 0) throw new AdminError('UNREACHABLE', 'Cannot describe the mirrors: no broker responded.')
    return { ...mergeViews(views), unavailableBrokers: brokers.filter((id) => !views.some((it) => it.broker === id)) }
  })
}

/** The link with all its topics, or with the named ones. Throws if any of them does not exist. */
export function selectLink(
  all: MirrorsDescription,
  name: string,
  names: readonly string[] = [],
): { link: LinkDescription; topics: MirrorTopic[] } {
  const link = all.links.find((it) => it.name === name)
  if (link === undefined)
    throw new AdminError('RESOURCE_NOT_FOUND', `Link ${name} does not exist on this cluster. A link is stored on its destination.`)
  const topics = all.topics.filter((it) => it.link === name && (names.length === 0 || names.includes(it.name)))
  const missing = names.find((wanted) => !topics.some((it) => it.name === wanted))
  if (missing !== undefined) throw new AdminError('UNKNOWN_TOPIC_OR_PARTITION', `Link ${name} has no topic ${missing}.`)
  return { link, topics }
}

export function mergeViews(views: readonly BrokerView[]): Omit<MirrorsDescription, 'unavailableBrokers'> {
  const topics = byName(views.flatMap((view) => view.topics.map((it) => ({ ...it, broker: view.broker })))).map(mergeTopic)
  const links = byName(views.flatMap((view) => view.links.map((it) => ({ ...it, broker: view.broker })))).map((copies) => {
    const { broker, coordinator, ...link } = copies.reduce((a, b) => (a.coordinator === null ? b : a))
    const own = topics.filter((it) => it.link === link.name)
    return {
      ...link,
      coordinator: coordinator === null ? null : broker,
      contactAgeMs: known(coordinator?.contactAgeMs),
      offsetsAgeMs: known(coordinator?.offsetsAgeMs),
      problems: linkProblems(coordinator?.problems ?? [], own),
      ...totalLag(own),
    }
  })
  const redirect = views.find((it) => it.redirect)?.redirect
  return { links, topics, ...(redirect && { redirect }) }
}

function byName<T extends { readonly name: string }>(items: readonly T[]): (readonly T[])[] {
  return [...Map.groupBy(items, (it) => it.name)].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, copies]) => copies)
}

function mergeTopic(copies: readonly TopicView[]): MirrorTopic {
  const latest = copies.reduce((a, b) => ((b.version - a.version || b.partitionCount - a.partitionCount) > 0 ? b : a))
  const { broker: _broker, replicas: _replicas, ...topic } = latest
  const current = copies.filter((it) => it.version === topic.version && it.topicId === topic.topicId)
  const replicas = Map.groupBy(
    current.flatMap((view) => view.replicas.map((it) => ({ ...it, broker: view.broker }))),
    (it) => it.partition,
  )
  const partitions = Array.from({ length: topic.partitionCount }, (_, partition): MirrorPartition => {
    const own = replicas.get(partition) ?? []
    const leader = own.find((it) => it.isLeader && own.every((other) => other.leaderEpoch <= it.leaderEpoch))
    const switchEpoch = topic.state === 'stopped' ? leader?.epochs.find((it) => it.epoch >= topic.promotionEpoch) : undefined
    return {
      partition,
      leader: leader?.broker ?? null,
      logStartOffset: known(leader?.logStartOffset),
      logEndOffset: known(leader?.logEndOffset),
      highWatermark: known(leader?.highWatermark),
      lastStableOffset: known(leader?.lastStableOffset),
      sourceLogStartOffset: known(leader?.sourceLogStartOffset),
      sourceHighWatermark: known(leader?.sourceHighWatermark),
      switchOffset: known(switchEpoch?.startOffset),
      ...lagOf(topic.state, leader),
      isReady: leader?.isReady ?? false,
      aborted: own.find((it) => it.aborted.length > 0)?.aborted ?? [],
      problem: leader?.problem ?? '',
      detail: leader?.detail ?? '',
    }
  })
  return { ...topic, ...totalLag(partitions), partitions }
}

function lagOf(state: string, leader: MirrorReplicaStatus | undefined): Lag {
  if (leader === undefined || state === 'stopped' || state === 'fenced') return { lagRecords: null, lagMs: null }
  const { sourceHighWatermark, sourceLogStartOffset, highWatermark, lagMs } = leader
  const lagRecords = Math.max(0, sourceHighWatermark - Math.max(highWatermark, sourceLogStartOffset))
  return { lagRecords: sourceHighWatermark < 0 ? null : lagRecords, lagMs: known(lagMs) }
}

function totalLag(parts: readonly Lag[]): Lag {
  const [records, times] = [parts.flatMap((it) => it.lagRecords ?? []), parts.flatMap((it) => it.lagMs ?? [])]
  return {
    lagRecords: records.length === 0 ? null : records.reduce((a, b) => a + b),
    lagMs: times.length === 0 ? null : times.reduce((a, b) => Math.max(a, b)),
  }
}

function known(value: number | undefined): number | null {
  return value === undefined || value < 0 ? null : value
}
