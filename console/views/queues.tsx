import { useState } from 'preact/hooks'
import type { QueueList, QueueRetry, RetryResult } from '../../src/admin/http/api/queues.ts'
import { api, apiPath } from '../lib/api.ts'
import { useData } from '../lib/data.ts'
import { count, duration, plural } from '../lib/format.ts'
import { href } from '../lib/router.ts'
import { Button, Card, Command, ConfirmDialog, Empty, Loaded, Notice, Page, Table, Text } from '../ui/index.ts'
import { known } from './lists/known.tsx'

type Queue = QueueList['queues'][number]

const refreshMs = 3_000
const stallsShownMax = 3

export function QueuesView() {
  const list = useData<QueueList>('/queues', { refreshOn: ['metadata'], everyMs: refreshMs })
  const [retrying, setRetrying] = useState<string>()
  const [result, setResult] = useState<RetryResult>()
  return (
    <Page title="Queues" subtitle="Topics whose share group retries failed jobs, and keeps the dead ones">
      {result !== undefined && (
        <Notice
          tone={result.withoutCopy > 0 ? 'warn' : 'info'}
          title={`Retried ${plural(result.retried, 'dead job')} of queue ${result.name}.`}
        >
          {result.withoutCopy > 0 && `Cannot retry ${plural(result.withoutCopy, 'dead letter')} without a copy of the job.`}
        </Notice>
      )}
      <Loaded of={list}>
        {({ queues }) => (
          <>
            {queues.map(({ name, lost }) =>
              lost ? (
                <Notice tone="bad">{`Retention or a deletion of records has removed up to ${plural(lost, 'unfinished job')} of queue ${name}.`}</Notice>
              ) : null,
            )}
            {queues.map(({ name, stalls }) =>
              stalls.length > 0 ? (
                <Notice tone="warn" title={`Queue ${name} is stalled.`}>
                  {stalls.slice(0, stallsShownMax).map((it) => (
                    <p>{it.message}</p>
                  ))}
                  {stalls.length > stallsShownMax && <Command command={`odradek queue describe ${name}`} />}
                </Notice>
              ) : null,
            )}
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
        <ConfirmDialog<QueueRetry>
          title={`Retry the dead jobs of ${retrying}`}
          confirmLabel="Retry the jobs"
          preview={() => api('POST', apiPath('queues', retrying, 'retry'), { query: { dryRun: true } })}
          impact={(it) => (
            <p>
              This moves up to {plural(it.dead, 'dead job')} from <Text value={it.deadLetterTopic} /> back to the queue. Each job gets all
              its attempts again.
            </p>
          )}
          apply={async () => setResult(await api<RetryResult>('POST', apiPath('queues', retrying, 'retry')))}
          onDone={() => list.reload()}
          onClose={() => setRetrying(undefined)}
        />
      )}
    </Page>
  )
}

function QueueTable({ queues, onRetry }: QueueList & { readonly onRetry: (name: string) => void }) {
  const counted = (header: string, key: 'waiting' | 'delayed' | 'running' | 'dead' | 'workers') => ({
    header,
    numeric: true,
    sort: (it: Queue) => it[key] ?? -1,
    cell: (it: Queue) => known(it[key], count),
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
            <a href={href(['topics', it.name])}>
              <Text value={it.name} />
            </a>
          ),
        },
        counted('Waiting', 'waiting'),
        { ...counted('Delayed', 'delayed'), wide: true },
        { ...counted('Running', 'running'), wide: true },
        {
          ...counted('Dead', 'dead'),
          cell: (it) => (it.dead ? <a href={href(['topics', it.deadLetterTopic, 'messages'])}>{count(it.dead)}</a> : known(it.dead, count)),
        },
        {
          header: 'Oldest job',
          numeric: true,
          wide: true,
          sort: (it) => it.oldestAgeMs ?? -1,
          cell: (it) => known(it.oldestAgeMs, duration),
        },
        { ...counted('Workers', 'workers'), wide: true },
        {
          header: 'Actions',
          cell: (it) => (
            <Button changes disabled={!it.dead} onClick={() => onRetry(it.name)}>
              Retry dead jobs
            </Button>
          ),
        },
      ]}
    />
  )
}
