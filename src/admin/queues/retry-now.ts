// Ends the back-offs of a queue's retrying jobs. Brokers do the work; this only stores the request.
import type { Millis, Timestamp } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { latestTimestamp } from '../../network/client/offsets.ts'
import { type RetryNow, retryNowKey, retryNowText } from '../../protocol/queues/retry-now.ts'
import { abbreviated } from '../abbreviated.ts'
import { liveBrokers } from '../broker-settings.ts'
import { readBrokerTime } from '../broker-time.ts'
import { describeSharePartitions } from '../groups/share-partitions.ts'
import { offsetsAt } from '../loss/stored-records.ts'
import { changeConfigs } from '../propagation.ts'
import { nameOf } from '../topics.ts'
import { describeQueue } from './describe-queue.ts'
import { findTimerTopic } from './timer-topic.ts'

export interface RetriedNow {
  /** The jobs that were in a back-off. Null if a broker could not count them. */
  readonly retrying: number | null
  /** Why the jobs may not start at once. */
  readonly warnings: readonly string[]
}

/** A copy or a move that began before the request is in the timer topic after this time. */
const inFlightMs: Millis = 1_000

export async function previewRetryNow(client: AdminClient, name: string): Promise<RetriedNow> {
  const { retrying, paused, workers, rateLimit } = await describeQueue(client, name)
  const warnings = [
    paused && 'The queue is paused, so the jobs wait until it is resumed.',
    workers === 0 && 'The queue has no workers, so the jobs wait for one.',
    rateLimit !== null && "The queue's rate limit still applies.",
  ]
  return { retrying, warnings: warnings.filter((it) => it !== false) }
}

/** Each job uses its next attempt. One that fails again gets its normal back-off. */
export async function retryNow(client: AdminClient, name: string): Promise<RetriedNow> {
  const result = await previewRetryNow(client, name)
  const store = (request: RetryNow): Promise<void> =>
    changeConfigs(client, { type: 'group', name, changes: [{ name: retryNowKey, operation: 'set', value: retryNowText(request) }] })
  const at = await clusterTime(client)
  // From here on, no retrying job moves to another timer partition, so the offsets below cover all of them.
  await store({ at, ends: [] })
  await client.sleep(inFlightMs)
  const timers = await findTimerTopic(client, name)
  const counts = timers === null ? [] : await describeSharePartitions(client, name, timers.name)
  // The mover rewrites every delayed job below these offsets, so the end of the log is only the fallback.
  const unindexed = counts.filter((it) => it.recent === undefined)
  const logEnds = await offsetsAt(client, unindexed, latestTimestamp)
  const ends = counts.map(({ partition, recent }) => recent?.retryingEnd ?? logEnds.find((it) => it.partition === partition)?.offset ?? 0)
  if (ends.some((it) => it > 0)) await store({ at, ends })
  const missed = [...logEnds, ...(await describeSharePartitions(client, name, name))].filter((it) => it.error !== null).map(nameOf)
  if (missed.length === 0) return result
  throw new AdminError(
    'LEADER_NOT_AVAILABLE',
    `The retrying jobs in ${abbreviated(missed)} may keep their back-off, because no leader responded. The others run now. Run "odradek health".`,
  )
}

/** The lower median, as in `ClusterClock.earliest`, which dates failures and releases jobs. The caller's clock may be wrong. */
async function clusterTime(client: AdminClient): Promise<Timestamp> {
  const brokers = await liveBrokers(client)
  const outcomes = await Promise.allSettled(brokers.map((id) => readBrokerTime(client, id)))
  const times = outcomes.flatMap((it) => (it.status === 'fulfilled' && it.value) || []).sort((a, b) => a - b)
  const median = times[(times.length - 1) >> 1]
  if (median !== undefined) return median
  for (const it of outcomes) if (it.status === 'rejected') throw it.reason
  throw new AdminError('UNSUPPORTED_VERSION', 'The brokers cannot end back-offs, because they run Kafka.')
}
