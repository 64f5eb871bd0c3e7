import { quoted } from '../../base/log-text.ts'
import type { StallReason } from '../../protocol/share-status-fields.ts'

/** Completes the sentence "… is stalled: " with the cause, and adds the remedy. */
export function stallText(reason: StallReason, producerId: number | null, transactionalId: string | null): string {
  switch (reason) {
    case 'incomplete-records':
      return 'it has reached the limit of jobs in a back-off, so new jobs wait. If the queue has no timer topic, add one with "odradek queue create NAME", so that failed jobs wait there. Otherwise fix or reject the failing jobs, or lower odradek.share.retry.backoff.max.ms. Give a plain share group a dead-letter topic.'
    case 'record-locks':
      return 'it has reached share.partition.max.record.locks, so new jobs wait. Look for jobs that do not end and for held dead letters, or raise the limit.'
    case 'state-writes':
      return 'its leader cannot store the outcomes of jobs, or the use of its rate limit. Restore the replicas of __share_group_state, and search the log for share-state-write-failed.'
    case 'timers-overdue':
      return 'no broker moves its delayed jobs in time. Search the broker logs for queue-mover-failed. On release 0.8.0, remove odradek.queue.timers.enable=false. After an interrupted purge, run "odradek queue resume".'
    case 'open-transaction':
      return transactionalId === null
        ? `jobs wait behind the open transaction of producer ${producerId}. Find it with "odradek cluster transaction list", and end or abort it.`
        : `jobs wait behind the open transaction ${quoted(transactionalId)}. End it, or abort it with "odradek cluster transaction abort".`
  }
}
