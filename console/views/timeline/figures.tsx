import { useEffect, useMemo, useState } from 'preact/hooks'
import type { Incident, Timeline } from '../../../src/admin/http/api/timeline.ts'
import { duration } from '../../lib/format.ts'
import { Badge } from '../../ui/index.ts'
import './timeline.css'

type Figure = Incident['detection']

/** A degraded broker that is not demoted changes no metadata, so the incidents are also polled. */
export const INCIDENT_REFRESH = { refreshOn: ['metadata'], everyMs: 5000 } as const

const TICK_MS = 100
const PHASE_NAMES: Readonly<Record<Incident['phases'][number]['type'], string>> = {
  undetected: 'Undetected',
  offline: 'Partitions offline',
  brokerDown: 'Broker down',
  degraded: 'Broker degraded',
  catchingUp: 'Catching up',
}

export interface IncidentProps {
  readonly incident: Incident
  readonly timeline: Timeline
}

/** The time since the response arrived. It advances only while the incident lasts, and does not depend on the browser's date. */
function useElapsed({ incident, timeline }: IncidentProps): number {
  const receivedAt = useMemo(() => performance.now(), [timeline])
  const [, setTick] = useState(0)
  const isOngoing = incident.endedAt === null
  useEffect(() => {
    const timer = isOngoing ? setInterval(() => document.hidden || setTick(performance.now()), TICK_MS) : undefined
    return () => clearInterval(timer)
  }, [isOngoing])
  return performance.now() - receivedAt
}

export function isSwitch({ kind }: Incident): boolean {
  return kind === 'siteSwitch' || kind === 'cancelledSwitch'
}

export function IncidentStatus({ incident: { kind, endedAt, phases } }: { incident: Incident }) {
  if (endedAt !== null && kind === 'siteSwitch') return <Badge tone="info">Site switch</Badge>
  if (endedAt !== null && kind === 'cancelledSwitch') return <Badge tone="warn">Cancelled</Badge>
  if (endedAt !== null) return phases.length > 0 ? <Badge tone="ok">Recovered</Badge> : <Badge>No outage</Badge>
  return phases.at(-1)?.type === 'offline' ? <Badge tone="bad">Partitions offline</Badge> : <Badge tone="warn">Ongoing</Badge>
}

function FigureValue({ figure: { state, ms }, elapsed }: { figure: Figure; elapsed: number }) {
  if (ms === null) return <span class="figure-absent">{state === 'none' ? 'None' : 'Unknown'}</span>
  return (
    <>
      {state === 'atMost' && <small>at most </small>}
      {state === 'atLeast' && <small>at least </small>}
      {duration(state === 'ongoing' ? ms + elapsed : ms)}
      {state === 'ongoing' && <small> so far</small>}
    </>
  )
}

/** `compact` moves the explanations into tooltips. */
export function Figures({ compact = false, ...props }: IncidentProps & { compact?: boolean }) {
  const elapsed = useElapsed(props)
  const { detection, withoutQuorum, withoutLeader, fullSync } = props.incident
  const figures = {
    Detection: detection,
    ...(withoutQuorum && { 'Without a quorum': withoutQuorum }),
    'Without a leader': withoutLeader,
    'To full sync': fullSync,
  }
  return (
    <dl class={`figures ${compact ? 'figures-compact' : ''}`}>
      {Object.entries(figures).map(([label, figure]) => (
        <div key={label} title={compact ? figure.basis : undefined}>
          <dt>{label}</dt>
          <dd class="figure-value">
            <FigureValue figure={figure} elapsed={elapsed} />
          </dd>
          {!compact && <dd class="small muted">{figure.basis}</dd>}
        </div>
      ))}
    </dl>
  )
}

export function PhaseBar(props: IncidentProps) {
  const elapsed = useElapsed(props)
  const { incident, timeline } = props
  if (incident.phases.length === 0) return null
  const nowMs = timeline.now + elapsed - incident.startedAt
  const phases = incident.phases.map(({ type, fromMs, toMs }) => ({
    type,
    isOpen: toMs === null,
    ms: Math.max(0, (toMs ?? nowMs) - fromMs),
  }))
  const totals = new Map<Incident['phases'][number]['type'], number>()
  for (const { type, ms } of phases) totals.set(type, (totals.get(type) ?? 0) + ms)
  return (
    <div>
      <div class="phase-bar" aria-hidden="true">
        {phases.map(({ type, ms, isOpen }, index) => (
          <span key={index} class={`phase-${type} ${isOpen ? 'phase-open' : ''}`} style={{ flexGrow: ms + 1 }} title={PHASE_NAMES[type]} />
        ))}
      </div>
      <ul class="phase-legend small" aria-label="Phases">
        {[...totals].map(([type, ms]) => (
          <li key={type}>
            <span class={`phase-${type}`} />
            <span class="muted">{PHASE_NAMES[type]}</span> {duration(ms)}
          </li>
        ))}
      </ul>
    </div>
  )
}
