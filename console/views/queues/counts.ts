import type { QueueList } from '../../../src/admin/http/api/queues.ts'

export type Queue = QueueList['queues'][number]

export const stateLabels = { waiting: 'Waiting', delayed: 'Delayed', running: 'Running', retrying: 'Retrying', dead: 'Dead' } as const
export type JobState = keyof typeof stateLabels

const failingRateMin = 0.5
/** The rate covers five minutes, so a busy queue reaches this one 30 s into an outage. */
const failingRateMinWithRetries = 0.1

/** The API's `delayed` includes the retrying jobs. */
export function jobCount(queue: Queue, state: JobState): number | null {
  return state === 'delayed' && queue.delayed !== null ? Math.max(0, queue.delayed - (queue.retrying ?? 0)) : queue[state]
}

/** A queue has no recent attempts, and so no rate, while all its jobs wait in a long back-off. */
export function isFailing({ failureRate, retrying }: Queue): boolean {
  return retrying ? (failureRate ?? 1) > failingRateMinWithRetries : (failureRate ?? 0) > failingRateMin
}

export function rateHint({ failureRate, failed, hasUnseenFailures }: Queue): string {
  if (hasUnseenFailures) return 'Unknown before the change of leader'
  return failureRate === null && failed !== null ? 'No recent attempts' : 'Last 5 minutes'
}

export const percent = (rate: number): string => (rate > 0 && rate < 0.01 ? '< 1%' : `${Math.round(rate * 100)}%`)
