import { useState } from 'preact/hooks'
import type { Broker } from '../../../src/admin/http/api/brokers.ts'
import type { Applied, RebalancePlan } from '../../../src/admin/http/api/reassignments.ts'
import { api } from '../../lib/api.ts'
import { useData } from '../../lib/data.ts'
import { bytes, count, plural } from '../../lib/format.ts'
import { rights } from '../../lib/rights.ts'
import { saveFile } from '../../lib/save-file.ts'
import { href, navigate, useQueryParam } from '../../lib/router.ts'
import {
  Button,
  Card,
  Checkbox,
  ConfirmDialog,
  Empty,
  Loaded,
  Notice,
  SelectField,
  Stat,
  Stats,
  Table,
  Text,
  TextField,
} from '../../ui/index.ts'
import { KeptRates, throttleDefault, ThrottleField, throttleText } from './throttle.tsx'

interface Props {
  readonly brokers: readonly Broker[]
  readonly onApplied: () => void
}

/** The URL holds the scope of the shown plan: `plan` is `even` or `drain-ID`. */
export function Planner({ brokers, onApplied }: Props) {
  const [goal] = useQueryParam('plan')
  const [topics] = useQueryParam('topics')
  const [racks] = useQueryParam('racks')
  const [round, setRound] = useState(0)
  const scope = { goal, topics, ignoreRacks: racks === 'ignore' }
  const key = JSON.stringify(scope)
  const submit = (next: Scope) => {
    const query = { plan: next.goal, topics: next.topics || undefined, racks: next.ignoreRacks ? 'ignore' : undefined }
    navigate(href(['maintenance'], query))
    setRound(round + 1)
  }
  return (
    <>
      <Card title="Rebalance">
        <ScopeForm key={key} brokers={brokers} initial={scope} onSubmit={submit} />
      </Card>
      {goal !== '' && <PlanResult key={`${key} ${round}`} scope={scope} onApplied={onApplied} />}
    </>
  )
}

interface Scope {
  readonly goal: string
  readonly topics: string
  readonly ignoreRacks: boolean
}

function ScopeForm(props: Pick<Props, 'brokers'> & { readonly initial: Scope; readonly onSubmit: (scope: Scope) => void }) {
  const { brokers, initial, onSubmit } = props
  const [scope, setScope] = useState({ ...initial, goal: initial.goal || 'even' })
  const drains = brokers.map(({ id }) => ({ value: `drain-${id}`, label: `Move all replicas off broker ${id}` }))
  return (
    <form
      class="toolbar plan-form"
      onSubmit={(event) => {
        event.preventDefault()
        onSubmit(scope)
      }}
    >
      <SelectField
        label="Goal"
        value={scope.goal}
        onValue={(goal) => setScope({ ...scope, goal, topics: '' })}
        options={[{ value: 'even', label: 'Spread replicas and leaders evenly' }, ...drains]}
      />
      {scope.goal === 'even' && (
        <TextField
          label="Topics"
          placeholder="All, or orders,payments"
          value={scope.topics}
          onValue={(topics) => setScope({ ...scope, topics })}
        />
      )}
      {brokers.some((it) => it.rack !== null) && (
        <Checkbox label="Ignore racks" checked={scope.ignoreRacks} onValue={(ignoreRacks) => setScope({ ...scope, ignoreRacks })} />
      )}
      <Button type="submit">Plan</Button>
    </form>
  )
}

function PlanResult({ scope, onApplied }: Pick<Props, 'onApplied'> & { readonly scope: Scope }) {
  const drain = /^drain-(\d+)$/.exec(scope.goal)?.[1]
  const query = { drain, topics: scope.topics || undefined, disableRackAware: String(scope.ignoreRacks) }
  const data = useData<RebalancePlan>('/rebalance/plan', { query })
  return (
    <Loaded of={data}>
      {(plan) =>
        plan.moves.length === 0 ? (
          <Card>
            <Empty title="Nothing to move">{drain === undefined ? 'The cluster is balanced.' : `Broker ${drain} has no replicas.`}</Empty>
          </Card>
        ) : (
          <>
            <Summary
              plan={plan}
              drain={
                drain === undefined || scope.topics !== '' ? undefined : { broker: Number(drain), disableRackAware: scope.ignoreRacks }
              }
              onApplied={onApplied}
            />
            <Loads brokers={plan.brokers} />
            <PlannedMoves moves={plan.moves} />
          </>
        )
      }
    </Loaded>
  )
}

interface SummaryProps extends Pick<Props, 'onApplied'> {
  readonly plan: RebalancePlan
  readonly drain: { readonly broker: number; readonly disableRackAware: boolean } | undefined
}

function Summary({ plan: latest, drain, onApplied }: SummaryProps) {
  const [rate, setRate] = useState(throttleDefault)
  // A reconnection reloads the plan, which must not change the one that is being confirmed.
  const [confirming, setConfirming] = useState<RebalancePlan | null>(null)
  const plan = confirming ?? latest
  const moves = plan.moves.map(({ topic, partition, from, to }) => ({ topic, partition, from, to }))
  const body = { clusterId: plan.clusterId, moves, drain, ...(rate === 0 ? {} : { bytesPerSecond: rate }) }
  const send = (dryRun: boolean) => api<Applied>('POST', '/reassignments', { query: { dryRun: String(dryRun) }, body })
  const download = <Button onClick={() => saveFile('plan.json', [plan.file])}>Download plan.json</Button>
  return (
    <Card title="Plan">
      <div class="stack">
        <Stats>
          <Stat label="Partitions to change" value={count(plan.moves.length)} />
          <Stat label="Replicas to copy" value={count(plan.replicasToCopy)} />
          <Stat label="Data to copy" value={bytes(plan.bytesToCopy)} />
        </Stats>
        <div class="toolbar plan-form">
          <ThrottleField value={rate} onValue={setRate} noneLabel="No throttle" />
          <Button variant="primary" changes={rights.moveLeadersOrReplicas} onClick={() => setConfirming(plan)}>
            Apply plan
          </Button>
          {download}
        </div>
      </div>
      {confirming !== null && (
        <ConfirmDialog<Applied>
          title="Apply the plan"
          confirmLabel="Start the moves"
          preview={() => send(true)}
          apply={() => send(false)}
          impact={({ partitions, replicasToCopy, bytesToCopy, keptRates }) => (
            <div class="stack">
              <p>
                This changes {plural(partitions, 'partition')} and copies {plural(replicasToCopy, 'replica')} ({bytes(bytesToCopy)}).
                {rate > 0 && ` Each broker copies at most ${throttleText(rate)}, which must exceed the partitions' write traffic.`} The
                moves continue if you close this page.
              </p>
              {drain && (
                <p>
                  Replicas that broker {drain.broker} gets meanwhile move too, until it is empty. If it keeps getting more, it goes into
                  maintenance.
                </p>
              )}
              {rate === 0 && bytesToCopy > 0 && <Notice tone="warn">Without a throttle, the copying can slow down clients.</Notice>}
              <KeptRates brokers={keptRates} />
              {drain === undefined && <div>{download}</div>}
            </div>
          )}
          onDone={() => {
            navigate(href(['maintenance']), { replace: true })
            onApplied()
          }}
          onClose={() => setConfirming(null)}
        />
      )}
    </Card>
  )
}

function Loads({ brokers }: Pick<RebalancePlan, 'brokers'>) {
  const column = (header: string, key: 'replicas' | 'preferredLeaders' | 'bytes', format: (value: number) => string) => {
    const max = Math.max(1, ...brokers.flatMap((it) => [it.before[key], it.after[key]]))
    const cell = ({ before, after }: RebalancePlan['brokers'][number]) => (
      <div class="load-change">
        <span>{before[key] === after[key] ? format(after[key]) : `${format(before[key])} → ${format(after[key])}`}</span>
        <i style={{ width: `${(100 * before[key]) / max}%` }} />
        <i style={{ width: `${(100 * after[key]) / max}%` }} />
      </div>
    )
    return { header, cell, wide: key === 'bytes' }
  }
  return (
    <Card title="Before and after" flush>
      <Table
        label="Load before and after"
        rows={brokers}
        rowKey={(it) => it.id}
        columns={[
          {
            header: 'Broker',
            cell: ({ id, isUp, isCordoned }) => (
              <>
                <strong class="num">{id}</strong> <span class="muted">{isUp ? isCordoned && 'cordoned' : 'down'}</span>
              </>
            ),
          },
          { header: 'Rack', cell: (it) => (it.rack === null ? <span class="muted">–</span> : <Text value={it.rack} />) },
          column('Replicas', 'replicas', count),
          column('Leaders', 'preferredLeaders', count),
          column('Size', 'bytes', bytes),
        ]}
      />
    </Card>
  )
}

function PlannedMoves({ moves }: Pick<RebalancePlan, 'moves'>) {
  const isCopy = ({ from, to }: (typeof moves)[number]) => to.some((id) => !from.includes(id))
  return (
    <Card title="Moves" flush>
      <Table
        label="Planned moves"
        rows={moves}
        rowKey={(it) => `${it.topic}-${it.partition}`}
        pageSize={25}
        columns={[
          { header: 'Partition', cell: (it) => <Text value={`${it.topic}-${it.partition}`} /> },
          { header: 'From', cell: (it) => <span class="num nowrap">{it.from.join(', ')}</span> },
          { header: 'To', cell: (it) => <span class="num nowrap">{it.to.join(', ')}</span> },
          {
            header: 'Copy',
            numeric: true,
            sort: (it) => it.bytes,
            cell: (it) => (isCopy(it) ? bytes(it.bytes) : <span class="muted">leader only</span>),
          },
        ]}
      />
    </Card>
  )
}
