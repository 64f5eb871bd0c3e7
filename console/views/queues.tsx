import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { QueueList } from '../../src/admin/http/api/queues.ts'
import { useData } from '../lib/data.ts'
import { count, duration } from '../lib/format.ts'
import { rights } from '../lib/rights.ts'
import { href } from '../lib/router.ts'
import { Badge, Button, Card, Command, Empty, Loaded, Page, Table, Text } from '../ui/index.ts'
import { known } from './lists/known.tsx'
import { ActionDialog } from './queues/actions.tsx'
import { isFailing, jobCount, type JobState, percent, type Queue, stateLabels } from './queues/counts.ts'
import { QueueNotices } from './queues/notices.tsx'

const refreshMs = 3_000

export function QueuesView() {
  const list = useData<QueueList>('/queues', { refreshOn: ['metadata'], everyMs: refreshMs })
  const [retrying, setRetrying] = useState<string>()
  const [outcome, setOutcome] = useState<VNode | null>(null)
  const onDone = (notice: VNode | null) => {
    setOutcome(notice)
    list.reload()
  }
  return (
    <Page title="Queues" subtitle="Topics whose share group retries failed jobs, and keeps the dead ones">
      {outcome}
      <Loaded of={list}>
        {({ queues }) => (
          <>
            {queues.map((it) => (
              <QueueNotices key={it.name} queue={it} />
            ))}
            <Card flush={queues.length > 0}>
              {queues.length > 0 ? (
                <QueueTable queues={queues} onRetry={setRetrying} />
              ) : (
                <Empty title="No queues" action={<Command command="odradek queue create jobs" />}>
                  A queue gives each job to one worker, and retries the jobs that fail.
                </Empty>
              )}
            </Card>
          </>
        )}
      </Loaded>
      {retrying !== undefined && (
        <ActionDialog
          name={retrying}
          action={{ verb: 'retry', selection: { all: true } }}
          onDone={onDone}
          onClose={() => setRetrying(undefined)}
        />
      )}
    </Page>
  )
}

function QueueTable({ queues, onRetry }: QueueList & { readonly onRetry: (name: string) => void }) {
  const counted = (state: JobState) => ({
    header: stateLabels[state],
    numeric: true,
    sort: (it: Queue) => jobCount(it, state) ?? -1,
    cell: (it: Queue) => {
      const jobs = jobCount(it, state)
      return jobs ? <a href={href(['queues', it.name], { state })}>{count(jobs)}</a> : known(jobs, count)
    },
  })
  return (
    <Table
      label="Queues"
      rows={queues}
      rowKey={(it) => it.name}
      columns={[
        {
          header: 'Queue',
          sort: (it) => it.name,
          cell: (it) => (
            <>
              <a href={href(['queues', it.name])}>
                <Text value={it.name} />
              </a>{' '}
              {isFailing(it) ? <Badge tone="bad">Failing</Badge> : it.hasUnseenFailures && <Badge>Failures unknown</Badge>}{' '}
              {it.paused && <Badge tone="warn">Paused</Badge>}
            </>
          ),
        },
        counted('waiting'),
        { ...counted('delayed'), wide: true },
        { ...counted('running'), wide: true },
        counted('retrying'),
        counted('dead'),
        {
          header: 'Failure rate',
          numeric: true,
          wide: true,
          sort: (it) => it.failureRate ?? -1,
          cell: (it) => known(it.failureRate, percent),
        },
        {
          header: 'Oldest job',
          numeric: true,
          wide: true,
          sort: (it) => it.oldestAgeMs ?? -1,
          cell: (it) => known(it.oldestAgeMs, duration),
        },
        { header: 'Workers', numeric: true, wide: true, sort: (it) => it.workers ?? -1, cell: (it) => known(it.workers, count) },
        {
          header: 'Actions',
          wide: true,
          cell: (it) => (
            <Button changes={rights.retryDeadJobs(it)} disabled={!it.dead} onClick={() => onRetry(it.name)}>
              Retry dead jobs
            </Button>
          ),
        },
      ]}
    />
  )
}
