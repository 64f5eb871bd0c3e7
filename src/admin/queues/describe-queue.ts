import { chunked } from '../../base/grouped.ts'
import type { Millis } from '../../base/units.ts'
import { groupConfigs, keyOf } from '../../config/topic-configs.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { hasCode } from '../../network/client/admin-error.ts'
import { briefWait, isUnavailable } from '../brief-wait.ts'
import { findGroup } from '../groups/describe-group.ts'
import { describeSharePartitions } from '../groups/share-partitions.ts'
import { countOf, deadRanges } from './dead-jobs.ts'
import { findQueue, findQueues, type Queue, queueKeys, Settings } from './queue.ts'

/** A number is null if a broker does not respond, or if it cannot report that number. */
export interface QueueSummary extends Queue {
  readonly partitions: number
  readonly waiting: number | null
  readonly delayed: number | null
  readonly running: number | null
  readonly dead: number | null
  /** Failed for good, but not yet in the dead-letter topic. */
  readonly archiving: number | null
  /** Unfinished jobs that retention or a deletion of records has removed. */
  readonly lost: number | null
  /** If false, `waiting` and `delayed` are upper bounds. */
  readonly isExact: boolean
  /** Of the oldest unfinished job. Also null without such a job. */
  readonly oldestAgeMs: Millis | null
  readonly workers: number | null
}

export interface QueueDescription extends QueueSummary {
  /** Null for a setting that is off, or that the cluster does not report. */
  readonly settings: Readonly<Record<keyof typeof queueKeys, number | null>>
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
    summaries.push(...(await Promise.all(queues.map((it) => summarize(client, it).catch(omit)))).flat())
  return summaries
}

export async function describeQueue(client: AdminClient, name: string): Promise<QueueDescription> {
  const { group, ...queue } = await findQueue(client, name)
  const [summary, topic] = await Promise.all([summarize(client, queue), Settings.of(client, 'topic', name)])
  const read = (from: Settings, option: keyof typeof queueKeys): number | null => {
    const value = Number(from.get(queueKeys[option]) ?? -1)
    return value >= 0 ? value : null
  }
  const settings = {
    attempts: read(group, 'attempts'),
    backoffMs: read(group, 'backoffMs'),
    maxBackoffMs: read(group, 'maxBackoffMs') ?? (read(group, 'backoffMs') ? maxBackoffMsDefault : null),
    delayMs: read(topic, 'delayMs'),
    lockDurationMs: read(group, 'lockDurationMs'),
    keepFinishedMs: read(topic, 'keepFinishedMs'),
  }
  return { ...summary, settings }
}

async function summarize(client: AdminClient, queue: Queue): Promise<QueueSummary> {
  const { name } = queue
  const [partitions, dead, workers] = await Promise.all([
    describeSharePartitions(client, name, name),
    orUnknown(client, deadRanges(client, queue).then(countOf)),
    orUnknown(
      client,
      findGroup(client, name).then((it) => it?.members.length ?? 0),
    ),
  ])
  const total = (key: 'waiting' | 'delayed' | 'running' | 'archiving' | 'lost'): number | null =>
    partitions.reduce<number | null>((sum, { [key]: count }) => (sum === null || count === null ? null : sum + count), 0)
  const oldest = partitions.reduce((min, it) => Math.min(min, it.oldestTimestamp ?? Infinity), Infinity)
  return {
    ...queue,
    partitions: partitions.length,
    waiting: total('waiting'),
    delayed: total('delayed'),
    running: total('running'),
    dead,
    archiving: total('archiving'),
    lost: total('lost'),
    isExact: partitions.every((it) => it.isExact),
    oldestAgeMs: oldest === Infinity ? null : Math.max(0, Math.round(client.ports.clock.wall() - oldest)),
    workers,
  }
}

/** An outage, or a missing right on the dead-letter topic, must not hide the other counts. */
function orUnknown(client: AdminClient, count: Promise<number>): Promise<number | null> {
  return new Promise((resolve, reject) => {
    const timer = client.ports.clock.after(briefWait(client).timeoutMs, () => resolve(null))
    const isExpected = (error: unknown): boolean =>
      isUnavailable(error) ||
      hasCode(error, 'LEADER_NOT_AVAILABLE', 'UNKNOWN_TOPIC_OR_PARTITION', 'TOPIC_AUTHORIZATION_FAILED', 'GROUP_AUTHORIZATION_FAILED')
    void count.then(resolve, (error: Error) => (isExpected(error) ? resolve(null) : reject(error))).finally(() => timer.cancel())
  })
}
