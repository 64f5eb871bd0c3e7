import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { QueueDetails } from '../../src/admin/http/api/queues.ts'
import { apiPath } from '../lib/api.ts'
import { useData } from '../lib/data.ts'
import { compact, count, duration } from '../lib/format.ts'
import { rights } from '../lib/rights.ts'
import { href, type ViewProps } from '../lib/router.ts'
import { Button, Card, Facts, Loaded, Notice, Page, Stat, Stats, Table, Text } from '../ui/index.ts'
import { known } from './lists/known.tsx'
import { ActionDialog, type QueueAction } from './queues/actions.tsx'
import { isFailing, percent, rateHint } from './queues/counts.ts'
import { Jobs } from './queues/jobs.tsx'
import { QueueNotices } from './queues/notices.tsx'
import { useRates } from './queues/rates.ts'
import { RecentErrors } from './queues/recent-errors.tsx'

const refreshMs = 2_000

export function QueueView({ params: { queue: name } }: ViewProps<'queue'>) {
  const queue = useData<QueueDetails>(apiPath('queues', name), { refreshOn: ['metadata'], everyMs: refreshMs })
  const [action, setAction] = useState<QueueAction>()
  const [outcome, setOutcome] = useState<VNode | null>(null)
  const [changeCount, setChangeCount] = useState(0)
  const onDone = (notice: VNode | null) => {
    setOutcome(notice)
    setChangeCount((it) => it + 1)
    queue.reload()
  }
  const { data } = queue
  const actions = data && (
    <>
      <Button changes={rights.controlQueue(name)} onClick={() => setAction({ verb: data.paused ? 'resume' : 'pause' })}>
        {data.paused ? 'Resume' : 'Pause'}
      </Button>
      <Button changes={rights.deleteRecords(name)} onClick={() => setAction({ verb: 'purge' })}>
        Purge
      </Button>
    </>
  )
  return (
    <Page title={name} crumbs={[{ label: 'Queues', href: href(['queues']) }]} actions={actions}>
      {outcome}
      <Loaded of={queue}>
        {(it) => (
          <>
            {it.paused && <Notice tone="warn">The queue is paused. It accepts jobs, but gives none to workers.</Notice>}
            <QueueNotices queue={it} />
            <Outcomes queue={it} />
            <RecentErrors queue={it} />
            <Jobs changeCount={changeCount} queue={it} onAction={setAction} />
            <Workers queue={it} />
            <Settings queue={it} />
          </>
        )}
      </Loaded>
      {action && <ActionDialog name={name} action={action} onDone={onDone} onClose={() => setAction(undefined)} />}
    </Page>
  )
}

function Outcomes({ queue }: { readonly queue: QueueDetails }) {
  const rates = useRates(queue.totals)
  const rate = (key: 'added' | 'finished') => known(rates?.[key] ?? null, (it) => `${compact(it)}/s`)
  return (
    <Stats>
      <Stat label="Completed" value={known(queue.completed, count)} hint="Jobs" />
      <Stat label="Failed" value={known(queue.failed, count)} hint="Attempts" />
      <Stat
        label="Failure rate"
        value={known(queue.failureRate, percent)}
        tone={isFailing(queue) ? 'bad' : undefined}
        hint={rateHint(queue)}
      />
      <Stat label="Oldest job" value={known(queue.oldestAgeMs, duration)} />
      <Stat label="Added" value={rate('added')} hint="Approximate" />
      <Stat label="Finished" value={rate('finished')} hint="Approximate" />
    </Stats>
  )
}

function Workers({ queue }: { readonly queue: QueueDetails }) {
  return (
    <Card title="Workers" flush>
      <Table
        label="Workers"
        rows={queue.members}
        rowKey={(it) => it.memberId}
        empty={queue.workers === null ? 'The workers are unknown' : 'No workers'}
        columns={[
          { header: 'Client', sort: (it) => it.clientId, cell: (it) => <Text value={it.clientId} /> },
          { header: 'Host', sort: (it) => it.host, cell: (it) => <Text value={it.host} /> },
          {
            header: 'Member',
            wide: true,
            cell: (it) => (
              <span class="mono">
                <Text value={it.memberId} />
              </span>
            ),
          },
        ]}
      />
    </Card>
  )
}

function Settings({ queue }: { readonly queue: QueueDetails }) {
  const { name, timerTopic, deadLetterTopic, settings, rateLimit } = queue
  const time = (ms: number | null) => (ms ? duration(ms) : 'None')
  const link = (topic: string) => (
    <a href={href(['topics', topic])}>
      <Text value={topic} />
    </a>
  )
  return (
    <Card title="Settings">
      <Facts
        items={[
          ['Attempts', known(settings.attempts, count)],
          ['Back-off', time(settings.backoffMs)],
          ['Max back-off', time(settings.maxBackoffMs)],
          ['Delay', time(settings.delayMs)],
          ['Rate limit', rateLimit === null ? 'None' : `${count(rateLimit.max)} in ${duration(rateLimit.perMs)}`],
          ['Lock duration', known(settings.lockDurationMs, duration)],
          ['Keep finished', known(settings.keepFinishedMs, duration)],
          ['Topic', link(name)],
          ['Timer topic', timerTopic === null ? 'None' : queue.isTimerTopicPending ? 'Created on first use' : link(timerTopic)],
          ['Dead-letter topic', link(deadLetterTopic)],
        ]}
      />
    </Card>
  )
}
