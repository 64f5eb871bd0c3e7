// The confirmations of the changes to a queue.
import type { VNode } from 'preact'
import type { DiscardPreview, DiscardResult, JobSelection, QueueRetry, RetryResult } from '../../../src/admin/http/api/dead-jobs.ts'
import type { QueuePurge, RetryNowPreview } from '../../../src/admin/http/api/queues.ts'
import { api, apiPath } from '../../lib/api.ts'
import { plural, visible } from '../../lib/format.ts'
import { ConfirmDialog, Notice, Text, Warnings } from '../../ui/index.ts'
import { LossNotice } from '../lists/loss-notice.tsx'

export type QueueAction =
  | { readonly verb: 'pause' | 'resume' | 'purge' | 'retry-now'; readonly selection?: undefined }
  | { readonly verb: 'retry' | 'discard'; readonly selection: JobSelection }

interface ActionProps {
  readonly name: string
  readonly action: QueueAction
  /** `outcome` is a notice for the page. */
  readonly onDone: (outcome: VNode | null) => void
  readonly onClose: () => void
}

const retryingJobs = (jobs: number | null) => (jobs === null ? 'the retrying jobs' : plural(jobs, 'retrying job'))

export function ActionDialog({ name, action: { verb, selection: body }, onDone, onClose }: ActionProps) {
  const path = apiPath('queues', name, verb)
  const common = { onClose, preview: <T,>() => api<T>('POST', path, { body, query: { dryRun: true } }) }
  const applyWith =
    <T,>(outcomeOf: (result: T) => VNode | null) =>
    async ({ bound }: { readonly command: string; readonly bound?: string }) =>
      onDone(outcomeOf(await api<T>('POST', path, { body, query: { bound } })))
  const isSingle = body !== undefined && 'ids' in body && body.ids.length === 1
  const jobs = isSingle ? 'job' : 'jobs'
  if (verb === 'retry')
    return (
      <ConfirmDialog<QueueRetry>
        {...common}
        title={`Retry the dead ${jobs} of ${name}`}
        confirmLabel={`Retry the ${jobs}`}
        impact={(it) => (
          <p>
            This moves up to {plural(it.dead, 'dead job')} from <Text value={it.deadLetterTopic} /> back to the queue. Each job gets all its
            attempts again.
          </p>
        )}
        apply={applyWith<RetryResult>(({ retried, withoutCopy }) => (
          <Notice tone={withoutCopy > 0 ? 'warn' : 'info'} title={`Retried ${plural(retried, 'dead job')} of queue ${name}.`}>
            {withoutCopy > 0 && `Cannot retry ${plural(withoutCopy, 'dead letter')} without a copy of the job.`}
          </Notice>
        ))}
      />
    )
  if (verb === 'retry-now')
    return (
      <ConfirmDialog<RetryNowPreview>
        {...common}
        title={`Run all retrying jobs of ${name} now`}
        confirmLabel="Run the jobs"
        impact={(it) => (
          <>
            <p>This ends the back-off of {retryingJobs(it.retrying)}. Delayed jobs keep their due time.</p>
            <p>Each job uses one attempt, and is dead if its last attempt fails. Fix the cause first.</p>
            <Warnings warnings={it.warnings} />
          </>
        )}
        apply={applyWith<Omit<RetryNowPreview, 'command'>>((it) => (
          <>
            <Notice tone="info">{`Requested a run of ${retryingJobs(it.retrying)} of queue ${name}.`}</Notice>
            <Warnings warnings={it.warnings} />
          </>
        ))}
      />
    )
  if (verb === 'discard')
    return (
      <ConfirmDialog<DiscardPreview>
        {...common}
        title={`Discard the dead ${jobs} of ${name}`}
        confirmLabel={`Discard the ${jobs}`}
        danger
        typeToConfirm={isSingle ? undefined : name}
        impact={(it) => (
          <>
            <p>A discarded job is deleted, and cannot be retried.{isSingle ? '' : ' Jobs that die after this count stay.'}</p>
            <LossNotice loss={it.loss} />
          </>
        )}
        apply={applyWith<DiscardResult>((it) => (
          <Notice tone="info">{`Discarded ${plural(it.discarded, 'dead job')} of queue ${name}.`}</Notice>
        ))}
      />
    )
  if (verb === 'purge')
    return (
      <ConfirmDialog<QueuePurge>
        {...common}
        title={`Purge ${name}`}
        confirmLabel="Purge the queue"
        danger
        typeToConfirm={name}
        impact={(it) => (
          <>
            <p>This deletes the waiting and delayed jobs, and can take several seconds. Running jobs continue, and dead jobs stay.</p>
            <p>Jobs that are sent after this count stay. So do jobs that move into or out of a delay meanwhile.</p>
            <LossNotice loss={it.loss} />
          </>
        )}
        apply={applyWith<Pick<QueuePurge, 'loss'>>((it) => (
          <Notice tone="info" title={`Purged up to ${plural(it.loss.records, 'job')} of queue ${name}.`}>
            {visible(it.loss.message)}
          </Notice>
        ))}
      />
    )
  const [label, effect] =
    verb === 'pause'
      ? ['Pause', 'Workers get no further jobs. Running jobs continue, and applications can still send jobs.']
      : ['Resume', 'Workers get the waiting jobs again.']
  return (
    <ConfirmDialog<{ readonly command: string }>
      {...common}
      title={`${label} ${name}`}
      confirmLabel={`${label} the queue`}
      impact={() => <p>{effect}</p>}
      apply={applyWith(() => null)}
    />
  )
}
