import { useEffect, useState } from 'preact/hooks'
import type { DeadJobPage } from '../../../src/admin/http/api/dead-jobs.ts'
import type { QueueDetails } from '../../../src/admin/http/api/queues.ts'
import { apiPath } from '../../lib/api.ts'
import { useData } from '../../lib/data.ts'
import { count, dateTime, visible } from '../../lib/format.ts'
import { href, useQueryParam } from '../../lib/router.ts'
import { Button, Card, Dialog, Facts, Loaded, SearchField, Table, Text } from '../../ui/index.ts'
import type { QueueAction } from './actions.tsx'
import './dead-jobs.css'

type Job = DeadJobPage['jobs'][number]

interface DeadJobsProps {
  readonly queue: QueueDetails
  readonly onAction: (action: QueueAction) => void
}

const pageJobs = 25

const line = (text: string | null, style = '') => (
  <span class={`dead-job-text ${style}`}>
    <Text value={text ?? ''} />
  </span>
)

export function DeadJobs({ queue, onAction }: DeadJobsProps) {
  const [match, setMatch] = useQueryParam('match')
  const [cursors, setCursors] = useState<readonly string[]>([])
  const [opened, setOpened] = useState<Job>()
  const query = { decode: 'true', match: match || undefined, cursor: cursors.at(-1), limit: pageJobs }
  const page = useData<DeadJobPage>(apiPath('queues', queue.name, 'dead'), { query })
  // A search can read the whole topic, so it is not repeated for each job that dies.
  useEffect(() => void (match === '' && page.reload()), [queue.dead])
  const search = (text: string) => {
    setCursors([])
    setMatch(text)
  }
  const actOnListed = (verb: 'retry' | 'discard', label: string) => (
    <Button changes disabled={!page.data?.jobs.length} onClick={() => onAction({ verb, selection: match ? { match } : { all: true } })}>
      {label} {match ? 'matching' : 'all'}
    </Button>
  )
  const actOn = ({ id }: Job, verb: 'retry' | 'discard') => {
    setOpened(undefined)
    onAction({ verb, selection: { ids: [id] } })
  }
  const buttonsOf = (job: Job, small: boolean) => (
    <>
      <Button changes small={small} onClick={() => actOn(job, 'retry')}>
        Retry
      </Button>
      <Button changes small={small} onClick={() => actOn(job, 'discard')}>
        Discard
      </Button>
    </>
  )
  const close = () => setOpened(undefined)
  const actions = (
    <>
      <div class="dead-job-search">
        <SearchField label="Search error, key or value" value={match} onValue={search} />
      </div>
      {actOnListed('retry', 'Retry')}
      {actOnListed('discard', 'Discard')}
    </>
  )
  return (
    <Card title="Dead jobs" actions={actions} flush>
      <Loaded of={page}>
        {({ jobs, cursor }) => (
          <>
            <Table
              label="Dead jobs"
              rows={jobs}
              rowKey={(it) => it.id}
              empty={match ? 'No dead job matches' : 'No dead jobs'}
              columns={[
                { header: 'Died', wide: true, cell: (it) => <span class="nowrap">{dateTime(it.diedAt)}</span> },
                { header: 'Error', cell: (it) => line(it.error) },
                { header: 'Value', wide: true, cell: (it) => line(it.value, 'mono') },
                { header: 'Attempts', numeric: true, wide: true, cell: (it) => count(it.attempts) },
                {
                  header: 'Actions',
                  cell: (it) => (
                    <div class="row dead-job-actions">
                      <Button small onClick={() => setOpened(it)}>
                        Details
                      </Button>
                      {buttonsOf(it, true)}
                    </div>
                  ),
                },
              ]}
            />
            {(cursor !== null || cursors.length > 0) && (
              <div class="pager row">
                <span class="grow small muted">Page {cursors.length + 1}</span>
                <Button small disabled={cursors.length === 0} onClick={() => setCursors(cursors.slice(0, -1))}>
                  Previous
                </Button>
                <Button
                  small
                  disabled={cursor === null || cursor === query.cursor}
                  onClick={() => setCursors(cursors.concat(cursor ?? []))}
                >
                  Next
                </Button>
              </div>
            )}
          </>
        )}
      </Loaded>
      {opened && (
        <Dialog
          title={`Dead job ${opened.id}`}
          onClose={close}
          footer={
            <>
              {buttonsOf(opened, false)}
              <Button onClick={close}>Close</Button>
            </>
          }
        >
          <JobDetails job={opened} topic={queue.deadLetterTopic} />
        </Dialog>
      )}
    </Card>
  )
}

function JobDetails({ job, topic }: { readonly job: Job; readonly topic: string }) {
  const { partition, offset } = job.deadLetter
  const headers = job.headers.map((it) => `${it.key}: ${it.value ?? ''}`).join('\n')
  const fields = Object.entries({ Error: job.error, Stack: job.stack, Key: job.key, Value: job.value, Headers: headers })
  return (
    <div class="record-details stack">
      <Facts
        items={[
          ['Died', dateTime(job.diedAt)],
          ['Attempts', count(job.attempts)],
          [
            'Whole record',
            <a href={href(['topics', topic, 'messages'], { record: `${partition}-${offset}` })}>{`${topic}, offset ${offset}`}</a>,
          ],
        ]}
      />
      {fields.map(
        ([label, text]) =>
          text && (
            <section key={label}>
              <h3>{label}</h3>
              <pre class="record-field" tabIndex={0}>
                {visible(text, { multiline: true })}
              </pre>
            </section>
          ),
      )}
    </div>
  )
}
