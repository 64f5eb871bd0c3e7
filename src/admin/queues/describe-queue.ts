import { chunked } from '../../base/grouped.ts'
import type { Millis } from '../../base/units.ts'
import { parseRateLimit, type QueueRateLimit, rateLimitKey } from '../../config/queue-rate-limit.ts'
import { groupConfigs } from '../../config/topic-configs.ts'
import { keyOf } from '../../config/config-key.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { hasCode } from '../../network/client/admin-error.ts'
import { latestTimestamp } from '../../network/client/offsets.ts'
import { apis } from '../../protocol/apis.ts'
import { pausedKey, timersPendingKey, timerTopicOf } from '../../protocol/queues/job-timers.ts'
import { disconnectedMembersField, type StallReason, stallReasons } from '../../protocol/share-status-fields.ts'
import { briefWait, isUnavailable } from '../brief-wait.ts'
import { findGroup, type GroupMember } from '../groups/describe-group.ts'
import { describeSharePartitions, type SharePartitionCounts } from '../groups/share-partitions.ts'
import { offsetsAt } from '../loss/stored-records.ts'
import { listTransactions } from '../transactions/coordinators.ts'
import { countDeadJobs } from './dead-jobs.ts'
import { deliveryDelayKey, findQueue, findQueues, type Queue, queueKeys, Settings } from './queue.ts'
import { failureRateOf, hasUnseenFailures, type QueueError, recentErrorsOf } from './recent-outcomes.ts'
import { stallText } from './stall-text.ts'
import { findVisibleTimerTopic } from './timer-topic.ts'

export interface QueueStall {
  /** Of the timer topic, if the reason is `timers-overdue`. */
  readonly partition: number
  readonly reason: StallReason
  readonly producerId: number | null
  /** Also null if the user may not describe the open transaction, or if no coordinator knows it. */
  readonly transactionalId: string | null
  readonly message: string
}

/** A number is null if a broker does not respond, or if it cannot report that number. */
export interface QueueSummary extends Queue {
  /** Null if single jobs cannot be delayed, or if the user may not describe that topic and its configuration. */
  readonly timerTopic: string | null
  /** The timer topic does not exist yet. Brokers create it when a job first has to wait there. */
  readonly isTimerTopicPending: boolean
  readonly paused: boolean
  readonly partitions: number
  readonly waiting: number | null
  readonly delayed: number | null
  readonly running: number | null
  readonly dead: number | null
  /** The part of `delayed` that is in the back-off after a failed attempt. */
  readonly retrying: number | null
  /** The jobs that have succeeded, since the queue's creation or the last reset of its group's offsets. */
  readonly completed: number | null
  /** The attempts that have failed in that time. */
  readonly failed: number | null
  /** The failed fraction of the last five minutes' attempts, from 0 to 1. Also null without attempts. */
  readonly failureRate: number | null
  /** A partition's leader changed in the last five minutes, so `failureRate` and `recentErrors` may omit recent failures. */
  readonly hasUnseenFailures: boolean
  /** Up to five distinct errors, the latest first. Also null without Read on the queue's topic. */
  readonly recentErrors: readonly QueueError[] | null
  /** Failed for good, but not yet in the dead-letter topic. */
  readonly archiving: number | null
  /** Unfinished jobs that retention has removed. */
  readonly lost: number | null
  /** If false, `waiting` and `delayed` are upper bounds. */
  readonly isExact: boolean
  /** Of the oldest unfinished job. Also null without such a job. */
  readonly oldestAgeMs: Millis | null
  readonly workers: number | null
  /** The waiting jobs that are behind an open transaction. */
  readonly blocked: number | null
  readonly stalls: readonly QueueStall[]
}

export interface QueueDescription extends QueueSummary {
  /** Null for a setting that is off, or that the cluster does not report. */
  readonly settings: Readonly<Record<keyof typeof queueKeys | 'delayMs', number | null>>
  readonly rateLimit: QueueRateLimit | null
  /** The workers. Empty if their coordinator does not respond. */
  readonly members: readonly Pick<GroupMember, 'memberId' | 'clientId' | 'host'>[]
  /**
   * Counters from which to compute rates. They count the offsets of the queue's topic, without the copies of retried jobs and the
   * markers that the current leaders have seen. `excluded` counts those. If it falls, a leader has changed, and the counters jump.
   */
  readonly totals: { readonly added: number; readonly finished: number; readonly excluded: number } | null
}

/** Brokers describe this key only if it is set. */
const maxBackoffMsDefault = Number(keyOf(groupConfigs, queueKeys.maxBackoffMs).default)
const concurrentQueuesMax = 8

/** The queues whose topic and group the user may describe, ordered by name. */
export async function listQueues(client: AdminClient): Promise<QueueSummary[]> {
  const summaries: QueueSummary[] = []
  const omit = (error: unknown): [] => {
    if (!hasCode(error, 'UNKNOWN_TOPIC_OR_PARTITION', 'GROUP_AUTHORIZATION_FAILED')) throw error
    return []
  }
  for (const queues of chunked(await findQueues(client), concurrentQueuesMax))
    summaries.push(...(await Promise.all(queues.map((it) => summarize(client, it).then(({ summary }) => summary, omit)))).flat())
  return summaries
}

export async function describeQueue(client: AdminClient, name: string): Promise<QueueDescription> {
  const { group, ...queue } = await findQueue(client, name)
  const [{ summary, partitions, workers }, topic] = await Promise.all([summarize(client, queue), Settings.of(client, 'topic', name)])
  const read = (from: Settings, key: string): number | null => {
    const value = Number(from.get(key) ?? -1)
    return value >= 0 ? value : null
  }
  const settings = {
    attempts: read(group, queueKeys.attempts),
    backoffMs: read(group, queueKeys.backoffMs),
    maxBackoffMs: read(group, queueKeys.maxBackoffMs) ?? (read(group, queueKeys.backoffMs) ? maxBackoffMsDefault : null),
    delayMs: read(topic, deliveryDelayKey),
    lockDurationMs: read(group, queueKeys.lockDurationMs),
    keepFinishedMs: read(topic, queueKeys.keepFinishedMs),
  }
  const members = (workers ?? []).map(({ memberId, clientId, host }) => ({ memberId, clientId, host }))
  const rateLimit = parseRateLimit(group.get(rateLimitKey))
  return { ...summary, settings, rateLimit, members, totals: await orUnknown(client, totalsOf(client, partitions)) }
}

async function totalsOf(client: AdminClient, partitions: readonly SharePartitionCounts[]): Promise<QueueDescription['totals']> {
  const unfinished = sumOf(partitions.flatMap((it) => [it.waiting, it.delayed ?? 0, it.running ?? 0, it.archiving ?? 0]))
  if (unfinished === null) return null
  const added = sumOf((await offsetsAt(client, partitions, latestTimestamp)).map((it) => it.offset))
  if (added === null) return null
  const surplus = (key: 'added' | 'finished'): number => partitions.reduce((sum, it) => sum + (it.surplus?.[key] ?? 0), 0)
  const excluded = surplus('finished') + partitions.reduce((sum, it) => sum + (it.outcomes?.copied ?? 0), 0)
  return { added: added - surplus('added'), finished: Math.max(0, added - unfinished - excluded), excluded }
}

function sumOf(counts: readonly (number | null)[]): number | null {
  return counts.reduce<number | null>((sum, count) => (sum === null || count === null ? null : sum + count), 0)
}

async function summarize(client: AdminClient, queue: Queue) {
  const { name } = queue
  const [partitions, timers, group, dead, workers] = await Promise.all([
    describeSharePartitions(client, name, name),
    findVisibleTimerTopic(client, name).then((it) => (it === null ? [] : describeSharePartitions(client, name, it.name))),
    Settings.of(client, 'group', name),
    orUnknown(client, countDeadJobs(client, queue)),
    orUnknown(client, findWorkers(client, name)),
  ])
  const total = (key: 'waiting' | 'running' | 'archiving' | 'lost'): number | null => sumOf(partitions.map((it) => it[key]))
  const all = [...partitions, ...timers]
  const oldest = partitions.reduce((min, it) => Math.min(min, it.oldestTimestamp ?? Infinity), Infinity)
  const isTimerTopicPending = timers.length === 0 && group.isEnabled(timersPendingKey)
  const summary: QueueSummary = {
    ...queue,
    timerTopic: timers.length > 0 || isTimerTopicPending ? timerTopicOf(name) : null,
    isTimerTopicPending,
    paused: group.isEnabled(pausedKey),
    partitions: partitions.length,
    waiting: total('waiting'),
    delayed: sumOf(all.map((it) => it.delayed)),
    running: total('running'),
    dead,
    retrying: sumOf(all.map((it) => it.recent?.retrying ?? (it.delayed === 0 ? 0 : null))),
    completed: sumOf(partitions.map((it) => it.outcomes?.completed ?? null)),
    failed: sumOf(partitions.map((it) => it.outcomes?.failed ?? null)),
    failureRate: failureRateOf(partitions),
    hasUnseenFailures: hasUnseenFailures(partitions),
    recentErrors: recentErrorsOf(partitions, timers),
    archiving: total('archiving'),
    lost: total('lost'),
    isExact: all.every((it) => it.isExact),
    oldestAgeMs: oldest === Infinity ? null : Math.max(0, Math.round(client.ports.clock.wall() - oldest)),
    workers: workers?.length ?? null,
    blocked: sumOf(partitions.map(({ status, error }) => (status && !error ? status.blocked : null))),
    stalls: await stallsOf(client, name, all),
  }
  return { summary, partitions, workers }
}

/** A killed worker stays in the group for a while. Kafka does not distinguish it from the others. */
async function findWorkers(client: AdminClient, groupId: string): Promise<readonly GroupMember[]> {
  const members = (await findGroup(client, groupId))?.members ?? []
  if (members.length === 0) return members
  try {
    const response = await client.toCoordinator(groupId, apis.describeSharePartitions, { groupId, topics: [] })
    const disconnected = new Set(disconnectedMembersField.read(response)?.memberIds)
    return members.filter((it) => !disconnected.has(it.memberId))
  } catch (error) {
    if (!hasCode(error, 'UNSUPPORTED_VERSION')) throw error
    return members
  }
}

async function stallsOf(client: AdminClient, name: string, partitions: readonly SharePartitionCounts[]): Promise<QueueStall[]> {
  const stalls = partitions.flatMap(({ topic, partition, status }) =>
    (status?.stalls ?? []).flatMap((it) => {
      const reason = stallReasons.find((known) => known === it.reason)
      return reason === undefined ? [] : [{ topic, partition, reason, producerId: it.producerId < 0 ? null : it.producerId }]
    }),
  )
  const producerIds = [...new Set(stalls.flatMap((it) => it.producerId ?? []))]
  const transactions = producerIds.length === 0 ? null : await orUnknown(client, listTransactions(client, { producerIds }))
  return stalls.map(({ topic, partition, reason, producerId }) => {
    const transactionalId = transactions?.find((it) => it.producerId === producerId)?.transactionalId ?? null
    const message = `Partition ${partition}${topic === name ? '' : ` of ${topic}`} is stalled: ${stallText(reason, producerId, transactionalId)}`
    return { partition, reason, producerId, transactionalId, message }
  })
}

/** An outage, or a missing right on the dead-letter topic, must not hide the other counts. */
function orUnknown<T>(client: AdminClient, count: Promise<T>): Promise<T | null> {
  return new Promise((resolve, reject) => {
    const timer = client.ports.clock.after(briefWait(client).timeoutMs, () => resolve(null))
    const isExpected = (error: unknown): boolean =>
      isUnavailable(error) ||
      hasCode(error, 'NOT_COORDINATOR') ||
      hasCode(error, 'LEADER_NOT_AVAILABLE', 'UNKNOWN_TOPIC_OR_PARTITION', 'TOPIC_AUTHORIZATION_FAILED', 'GROUP_AUTHORIZATION_FAILED')
    void count.then(resolve, (error: Error) => (isExpected(error) ? resolve(null) : reject(error))).finally(() => timer.cancel())
  })
}
