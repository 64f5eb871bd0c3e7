import { useMemo, useRef, useState } from 'preact/hooks'
import type { Cancelled, Leftover, Reassignments, Throttled } from '../../../src/admin/http/api/reassignments.ts'
import { api } from '../../lib/api.ts'
import { useData } from '../../lib/data.ts'
import { bytes, count, duration, plural } from '../../lib/format.ts'
import { rights } from '../../lib/rights.ts'
import { Button, Card, ConfirmDialog, Notice, Progress, Stat, Stats, Table, Text } from '../../ui/index.ts'
import { KeptRates, ThrottleField, throttleText } from './throttle.tsx'

/** A throttled broker copies in bursts, so the rate is an average over this time. */
const rateWindowMs = 30_000

interface Props {
  readonly data: Reassignments
  readonly onChange: () => void
  readonly onCancel: () => void
}

export function Moves({ data, onChange, onCancel }: Props) {
  const { moves, job } = data
  if (moves.length + (job?.partitionsPending ?? 0) > 0) return <Ongoing data={data} onChange={onChange} onCancel={onCancel} />
  if (job === null) return null
  if (job.state === 'running')
    return (
      <Notice tone="info">Finishing the rebalance: checking the replicas, electing preferred leaders and removing the throttle.</Notice>
    )
  if (job.state === 'cancelled') return <Notice tone="info">The last rebalance was cancelled. Completed moves stay.</Notice>
  if (job.state === 'failed') return <JobFailure error={job.error} />
  return (
    <Notice tone="ok">
      The last rebalance changed {plural(job.partitions, 'partition')} and copied {bytes(job.bytes)}.
    </Notice>
  )
}

function JobFailure({ error }: { readonly error: string | null }) {
  return (
    <Notice tone="warn" title="This node stopped following the last rebalance">
      <Text value={error ?? ''} />
    </Notice>
  )
}

/** Bytes per second by which `bytesLeft` shrinks, net of new writes; null until it has shrunk. */
function useRate(data: Reassignments, bytesLeft: number): number | null {
  const samples = useRef<{ at: number; bytesLeft: number }[]>([])
  return useMemo(() => {
    const at = performance.now()
    samples.current = [...samples.current.filter((it) => at - it.at <= rateWindowMs), { at, bytesLeft }]
    const [first] = samples.current
    if (first === undefined || first.bytesLeft <= bytesLeft || at - first.at < 1000) return null
    return (1000 * (first.bytesLeft - bytesLeft)) / (at - first.at)
  }, [data, bytesLeft])
}

function Ongoing({ data, onChange, onCancel }: Props) {
  const { moves } = data
  const job = data.job?.state === 'running' ? data.job : null
  const [newRate, setNewRate] = useState(0)
  const bytesLeft = moves.reduce((sum, it) => sum + it.bytesTotal - it.bytesCopied, job?.bytesPending ?? 0)
  const partitionsLeft = moves.length + (job?.partitionsPending ?? 0)
  const bytesMoving = moves.reduce((sum, it) => sum + it.bytesTotal, job?.bytesPending ?? 0)
  const total = Math.max(job?.bytes ?? 0, bytesMoving)
  const rate = useRate(data, bytesLeft)
  const throttle = job?.bytesPerSecond ?? 0
  const setThrottle = (dryRun: boolean) =>
    api<Throttled>('PUT', '/reassignments/throttle', { query: { dryRun: String(dryRun) }, body: { bytesPerSecond: newRate } })
  return (
    <>
      <Card title="Reassignment in progress">
        <div class="stack">
          <Stats>
            <Stat
              label="Partitions left"
              value={count(partitionsLeft)}
              hint={`of ${count(Math.max(job?.partitions ?? 0, partitionsLeft))}`}
            />
            <Stat label="Copied" value={bytes(total - bytesLeft)} hint={`of ${bytes(total)}`} />
            <Stat
              label="Rate"
              value={rate === null ? '–' : `${bytes(Math.round(rate))}/s`}
              hint={throttle > 0 ? `throttle ${throttleText(throttle)}` : ''}
            />
            <Stat label="Time left" value={rate === null ? '–' : duration(1000 * Math.ceil(bytesLeft / rate))} />
          </Stats>
          <Progress label="Copied" value={total - bytesLeft} max={total} />
          {data.job?.state === 'failed' && <JobFailure error={data.job.error} />}
          {job === null && (
            <p class="muted">This node is not following these moves. If a throttle is left, this page offers to remove it.</p>
          )}
          <div class="toolbar plan-form">
            <ThrottleField value={newRate} onValue={setNewRate} noneLabel="Change…" />
            <Button variant="danger" changes={rights.moveLeadersOrReplicas} onClick={onCancel}>
              Cancel the moves
            </Button>
          </div>
        </div>
      </Card>
      <Card title="Moves" flush>
        <Table
          label="Ongoing moves"
          rows={moves}
          rowKey={(it) => `${it.topic}-${it.partition}`}
          pageSize={25}
          columns={[
            { header: 'Partition', cell: (it) => <Text value={`${it.topic}-${it.partition}`} /> },
            { header: 'Adding', cell: (it) => it.adding.join(', ') },
            { header: 'Removing', wide: true, cell: (it) => it.removing.join(', ') },
            {
              header: 'Progress',
              cell: (it) => (
                <div class="move-progress">
                  <Progress label={`${it.topic}-${it.partition}`} value={it.bytesCopied} max={it.bytesTotal} />
                </div>
              ),
            },
            { header: 'Copied', numeric: true, wide: true, cell: (it) => `${bytes(it.bytesCopied)} of ${bytes(it.bytesTotal)}` },
          ]}
        />
      </Card>
      {newRate > 0 && (
        <ConfirmDialog<Throttled>
          title="Change the throttle"
          confirmLabel="Change"
          preview={() => setThrottle(true)}
          apply={() => setThrottle(false)}
          impact={({ partitions, keptRates }) => (
            <div class="stack">
              <p>
                Each broker copies at most {throttleText(newRate)} for the {plural(partitions, 'moving partition')}.
              </p>
              <KeptRates brokers={keptRates} />
            </div>
          )}
          onDone={onChange}
          onClose={() => setNewRate(0)}
        />
      )}
    </>
  )
}

export function CancelMoves({ onDone, onClose }: { readonly onDone: () => void; readonly onClose: () => void }) {
  const cancel = (dryRun: boolean) => api<Cancelled>('DELETE', '/reassignments', { query: { dryRun: String(dryRun) } })
  return (
    <ConfirmDialog<Cancelled>
      title="Cancel the moves"
      confirmLabel="Revert the moves"
      danger
      preview={() => cancel(true)}
      apply={() => cancel(false)}
      impact={({ partitions }) => (
        <p>
          This reverts the ongoing move of {plural(partitions.length, 'partition')}, including moves that other tools started, and removes
          the throttle. The data copied for them is deleted. Completed moves stay.
        </p>
      )}
      onDone={onDone}
      onClose={onClose}
    />
  )
}

export function LeftoverThrottle() {
  const { data, reload } = useData<Leftover>('/reassignments/leftover-throttle', { refreshOn: ['metadata'], everyMs: 15_000 })
  const [isConfirming, setConfirming] = useState(false)
  if (data === undefined || data.partitions.length + data.brokers.length === 0) return null
  const send = (dryRun: boolean) =>
    api<Leftover & { command: string }>('DELETE', '/reassignments/leftover-throttle', { query: { dryRun: String(dryRun) } })
  const scope = ({ partitions, brokers }: Leftover) => `${plural(partitions.length, 'partition')} and ${plural(brokers.length, 'broker')}`
  const remove = (
    <Button small changes={rights.changeThrottle} onClick={() => setConfirming(true)}>
      Remove the throttle
    </Button>
  )
  return (
    <>
      <Notice tone="warn" title="A finished rebalance left its throttle behind" actions={remove}>
        It applies to {scope(data)}, and slows down replicas that must catch up.
      </Notice>
      {isConfirming && (
        <ConfirmDialog<Leftover & { command: string }>
          title="Remove the throttle"
          confirmLabel="Remove"
          preview={() => send(true)}
          apply={() => send(false)}
          impact={(it) => (
            <p>
              This removes the throttle from {scope(it)}, and elects the partitions' preferred leaders. Throttles that you have set yourself
              stay. A broker that is down keeps its rate.
            </p>
          )}
          onDone={reload}
          onClose={() => setConfirming(false)}
        />
      )}
    </>
  )
}
