import { useState } from 'preact/hooks'
import type { BrokerList } from '../../src/admin/http/api/brokers.ts'
import type { Reassignments } from '../../src/admin/http/api/reassignments.ts'
import { useData } from '../lib/data.ts'
import { Loaded, Page } from '../ui/index.ts'
import { Brokers } from './maintenance/brokers.tsx'
import { CancelMoves, LeftoverThrottle, Moves } from './maintenance/moves.tsx'
import { Planner } from './maintenance/planner.tsx'
import './maintenance.css'

export function MaintenanceView() {
  const brokers = useData<BrokerList>('/brokers', { everyMs: 2000 })
  const moves = useData<Reassignments>('/reassignments', { everyMs: 1000 })
  const reload = () => {
    brokers.reload()
    moves.reload()
  }
  const [isCancelling, setCancelling] = useState(false)
  // A cancellation reverts the moves before it removes their throttle.
  const isIdle = !isCancelling && moves.data?.moves.length === 0 && moves.data.job?.state !== 'running'
  return (
    <Page title="Maintenance" subtitle="Restart, add and remove brokers while clients keep working.">
      <Loaded of={brokers}>
        {(list) => (
          <div class="stack">
            {isIdle && <LeftoverThrottle />}
            <Brokers brokers={list.brokers} canPlan={isIdle} onChange={reload} />
            <Loaded of={moves}>{(data) => <Moves data={data} onChange={reload} onCancel={() => setCancelling(true)} />}</Loaded>
            {isIdle && <Planner brokers={list.brokers} onApplied={reload} />}
          </div>
        )}
      </Loaded>
      {isCancelling && <CancelMoves onDone={reload} onClose={() => setCancelling(false)} />}
    </Page>
  )
}
