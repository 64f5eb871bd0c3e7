// Decides whether a queue can honour the time headers of a record that a client sends.
//
// The promise: an accepted job does not start early, and its timer partition does not make it late by more than `dueSlackMs`.
// The leader's clock never causes a refusal that the sender's clock does not cause too, so neither latency nor a retry changes the result.
// Beyond it: a record with the marks of a copy is not checked. A refusal would strand a job that was accepted, and movers
// choose slower partitions on purpose.
import type { Millis, Timestamp } from '../../base/units.ts'
import { isDeadLetterMark, isNamed, isRecoveryMark, type JobHeader, readJobHeader } from './job-headers.ts'
import { isOrigin } from './job-origin.ts'
import { jobDelayMsMax, jobHeaders, timerPartitionFor, timerTopicOf } from './job-timers.ts'

export interface SentJob {
  readonly queue: string
  /** Null for the queue's own topic. */
  readonly timerPartition: number | null
  readonly headers: readonly JobHeader[]
  /** The record's timestamp as the sender has set it, or -1. */
  readonly sentAt: Timestamp
  /** The leader's time. */
  readonly now: Timestamp
}

export type TimeHeader = 'delay' | 'due'

/** Released clients choose the partition for a due time, and then wait up to their send timeout before they stamp the record. */
export const dueSlackMs: Millis = 120_000
const timeHeaders: readonly TimeHeader[] = ['delay', 'due']
const units: Record<TimeHeader, string> = { delay: 'milliseconds', due: 'milliseconds since 1970' }

/** The time headers that are present, but are no numbers. */
export function unreadableTimesOf(headers: readonly JobHeader[]): TimeHeader[] {
  return timeHeaders.filter((name) => headers.some((it) => isNamed(it, name)) && readJobHeader(headers, name) === null)
}

/** Null if every time header is readable. */
export function unreadableTimeProblem(headers: readonly JobHeader[]): string | null {
  const [name] = unreadableTimesOf(headers)
  return name === undefined ? null : `The header ${jobHeaders[name]} must be ${units[name]}, as text of 1 to 15 digits.`
}

/** Null if the record is accepted. Otherwise the reason, and how to send the job. */
export function jobTimeRefusal(job: SentJob): string | null {
  if (job.headers.some((it) => isOrigin(it) || isDeadLetterMark(it) || isRecoveryMark(it))) return null
  const problem = unreadableTimeProblem(job.headers) ?? waitProblem(job)
  if (problem === null) return null
  return `${problem} To delay a job, send it to partition 0 of ${timerTopicOf(job.queue)}, with a header such as ${jobHeaders.delay}=60000.`
}

function waitProblem({ queue, timerPartition, headers, sentAt, now }: SentJob): string | null {
  const delayMs = readJobHeader(headers, 'delay') ?? 0
  const dueAt = readJobHeader(headers, 'due')
  const waitFrom = (time: Timestamp): Millis => Math.max(delayMs, (dueAt ?? 0) - time)
  const leastWaitMs = waitFrom(Math.max(sentAt, now))
  if (timerPartition === null) return leastWaitMs > 0 ? `The topic ${queue} does not delay jobs, so this job would start early.` : null
  if (delayMs > jobDelayMsMax || leastWaitMs > jobDelayMsMax + dueSlackMs) return 'A job can be delayed by at most 366 days.'
  if (timerPartition === 0) return null
  // A faster partition would do no harm. It is refused too, so that a sender that leaves the choice to a partitioner fails in its first
  // test, and not only with its first short delay. The Node client rounds a delay up after it has chosen the partition.
  const waitMs = waitFrom(sentAt < 0 ? now : sentAt)
  const [first, last] = [timerPartitionFor(waitMs - 1), timerPartitionFor(waitMs + (dueAt === null ? 0 : dueSlackMs))]
  return timerPartition >= first && timerPartition <= last ? null : `Timer partition ${timerPartition} is for jobs with another delay.`
}

/** With a delay and a due time, the later one counts. A record without either is due at once. */
export function dueTimeOf({ headers }: { readonly headers: readonly JobHeader[] }, appendedAt: Timestamp): Timestamp {
  const [due, delayMs] = [readJobHeader(headers, 'due'), readJobHeader(headers, 'delay')]
  // The broker rounds the append time down.
  return delayMs === null && due !== null ? due : Math.max(due ?? 0, appendedAt + 1 + (delayMs ?? 0))
}
