// A job that runs again much later leaves the share group's state, and waits as a copy in the timer topic (decision 0188).
import type { Millis } from '../../base/units.ts'
import { jobHeaders, timerPartitionFor } from '../../protocol/queues/job-timers.ts'
import { backoffOf, type RetryBackoff } from '../../protocol/retry-backoff.ts'
import { timerHeader } from '../records/timer-record.ts'
import type { ConsumedRecord, RawHeader, RecordToProduce } from '../records/topic-record.ts'
import { originOf } from './job-origin.ts'

/** Longer back-offs would fill the share-partition's limit of incomplete records, and stall the other jobs. */
const brokerBackoffMsMax: Millis = 60_000
const attemptsKey = Buffer.from(jobHeaders.attempts)
const ownKeys = Object.values(jobHeaders).map((it) => Buffer.from(it))

function isOwn({ key }: RawHeader): boolean {
  return ownKeys.some((it) => it.length === key.length && it.equals(key))
}

/** The attempts of the job's earlier copies. An invalid header counts as none. */
export function usedAttemptsOf({ headers }: ConsumedRecord): number {
  const text = headers.findLast((it) => attemptsKey.equals(it.key))?.value?.toString()
  return text !== undefined && /^\d{1,4}$/.test(text) ? Number(text) : 0
}

export function withoutJobHeaders(record: ConsumedRecord): ConsumedRecord {
  return record.headers.some(isOwn) ? { ...record, headers: record.headers.filter((it) => !isOwn(it)) } : record
}

/** Null leaves the back-off to the broker. The broker does not know the attempts of earlier copies, so a copy never waits there. */
export function timerBackoffMs(
  job: { readonly attempt: number; readonly deliveryCount: number },
  backoff: RetryBackoff,
  jitter: number,
): Millis | null {
  const limitMs = job.attempt > job.deliveryCount ? 0 : brokerBackoffMsMax
  return backoffOf(job.attempt, backoff, 0) > limitMs ? backoffOf(job.attempt, backoff, jitter) : null
}

/** The copy keeps the sender's headers, and so its trace context. */
export function delayedCopyOf(record: ConsumedRecord, delayMs: Millis, usedAttempts: number): RecordToProduce {
  const { key, value, headers, partition } = withoutJobHeaders(record)
  const attempts = { key: attemptsKey, value: Buffer.from(String(usedAttempts)) }
  const added = [timerHeader('delay', Math.ceil(delayMs)), timerHeader('partition', partition), attempts, originOf(record)]
  return { key, value, headers: [...headers, ...added], partition: timerPartitionFor(delayMs) }
}
