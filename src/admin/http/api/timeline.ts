// The incidents in this node's recent changes.
import * as v from 'valibot'
import { CLUSTER_NAME } from '../../../network/security/acls/acl.ts'
import { incidentsMax } from '../../incidents/fold.ts'
import { eventTypes, figureStates, incidentKinds, phaseTypes } from '../../incidents/incident.ts'
import { readTimeline } from '../../incidents/timeline.ts'
import { ApiError } from './errors.ts'
import { described, integerParam, route, type Shape } from './route.ts'

const nodeIds = v.array(v.number())

const figure = v.object({
  state: v.picklist(figureStates),
  ms: described(v.nullable(v.number()), 'The value so far if the state is ongoing. Null if it is unknown or none.'),
  basis: described(v.string(), 'What the figure is measured from, or why there is none.'),
})

const partitionChange = v.object({
  topic: v.string(),
  partition: v.number(),
  leaderBefore: v.number(),
  leader: described(v.number(), '-1 if the partition has no leader.'),
  isrBefore: nodeIds,
  isr: nodeIds,
  replicas: nodeIds,
  isUnclean: v.optional(described(v.boolean(), 'The new leader was in neither the ISR nor the ELR.')),
  isPartial: v.optional(
    described(v.boolean(), 'The leader was elected without the log of a replica, because the other logs showed no loss.'),
  ),
})

const event = v.object({
  type: v.picklist(eventTypes),
  offsetMs: described(v.number(), 'The time since the start of the incident.'),
  metadataOffset: described(v.nullable(v.number()), 'Null for an observation, which is not in the metadata log.'),
  observer: v.optional(described(v.number(), 'The broker that made the observation, unless it is this node.')),
  text: v.string(),
  partitionCount: v.number(),
  partitions: described(v.array(partitionChange), 'The first few of the changed partitions.'),
})

const incident = v.object({
  id: described(v.number(), 'The metadata offset of its first batch, or of the last batch before the degradation that opened it.'),
  kind: v.picklist(incidentKinds),
  title: v.string(),
  summary: v.string(),
  brokers: nodeIds,
  startedAt: v.number(),
  endedAt: described(v.nullable(v.number()), 'Null while the incident lasts.'),
  detection: figure,
  withoutLeader: described(figure, 'The longest time that any one partition had no working leader.'),
  withoutQuorum: v.optional(described(figure, 'Only if the metadata quorum was lost: the time without an active controller.')),
  fullSync: figure,
  phases: v.array(v.object({ type: v.picklist(phaseTypes), fromMs: v.number(), toMs: v.nullable(v.number()) })),
  events: v.array(event),
  omittedEvents: described(v.number(), 'The number of events left out before the last one.'),
})

const timeline = v.object({
  nodeId: v.number(),
  now: v.number(),
  since: described(v.nullable(v.number()), 'The list of changes is complete from this time.'),
  incidents: v.array(incident),
})

export type Timeline = Shape<typeof timeline>
export type Incident = Shape<typeof incident>

export const incidentsRoute = route({
  id: 'listIncidents',
  method: 'GET',
  path: '/incidents',
  summary: 'List failovers and other incidents, newest first',
  query: v.object({ limit: v.optional(integerParam(1, incidentsMax)) }),
  response: timeline,
  async handle({ node, broker, caller, signal }, { query }) {
    if (!caller.mayDescribeCluster())
      throw new ApiError(403, 'CLUSTER_AUTHORIZATION_FAILED', 'The timeline requires the Describe permission on the cluster.')
    const viewer = {
      mayDescribe: (topic: string) => caller.may('DESCRIBE', 'Topic', topic),
      isOperator: caller.may('ALTER', 'Cluster', CLUSTER_NAME),
    }
    await broker.askPeersForChanges()
    const { now, since, incidents } = await readTimeline(broker.recentChanges, node.ports.clock, viewer, signal)
    return { nodeId: node.config.nodeId, now, since, incidents: incidents.slice(0, query.limit) }
  },
})
