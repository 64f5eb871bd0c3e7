import type { Timeline } from '../../../src/admin/http/api/timeline.ts'
import { useData } from '../../lib/data.ts'
import { dateTime } from '../../lib/format.ts'
import { href } from '../../lib/router.ts'
import { Card, Text } from '../../ui/index.ts'
import { Figures, INCIDENT_REFRESH, IncidentStatus, isSwitch, PhaseBar } from './figures.tsx'

/** Renders nothing if there is no incident, or if the user may not see the timeline. */
export function LatestIncident() {
  const { data: timeline } = useData<Timeline>('/incidents', { query: { limit: 1 }, ...INCIDENT_REFRESH })
  const incident = timeline?.incidents[0]
  if (timeline === undefined || incident === undefined) return null
  return (
    <Card title="Latest incident" actions={<a href={href(['timeline'])}>Open the timeline</a>}>
      <div class="row">
        <strong>{incident.title}</strong>
        <IncidentStatus incident={incident} />
        <span class="small muted">{dateTime(incident.startedAt)}</span>
      </div>
      {isSwitch(incident) ? (
        <p class="muted">
          <Text value={incident.summary} />
        </p>
      ) : (
        <Figures compact incident={incident} timeline={timeline} />
      )}
      <PhaseBar incident={incident} timeline={timeline} />
    </Card>
  )
}
