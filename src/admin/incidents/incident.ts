import type { Millis, NodeId, Offset, Timestamp } from '../../base/units.ts'
import type { PartitionTransition } from '../../metadata/recent-changes.ts'
import { switchStepTypes } from '../../metadata/switch-steps.ts'

const clusterIncidentKinds = [
  'brokerLost',
  'controlledShutdown',
  'brokerDegraded',
  'controllerChange',
  'isrShrink',
  'leaderChange',
] as const
export type ClusterIncidentKind = (typeof clusterIncidentKinds)[number]
export const incidentKinds = [...clusterIncidentKinds, 'siteSwitch', 'cancelledSwitch'] as const
type IncidentKind = (typeof incidentKinds)[number]

export const eventTypes = [
  'connectionLost',
  'lastMessage',
  'linkBroken',
  'isolated',
  'controllerElected',
  'controlledShutdown',
  'fenced',
  'excluded',
  'degraded',
  'recovered',
  'timeoutsExtended',
  'registered',
  'unfenced',
  'unregistered',
  'leaderElected',
  'uncleanElection',
  'partialElection',
  'offline',
  'isrShrunk',
  'isrExpanded',
  'replicasMoving',
  'moverChanged',
  'snapshot',
  ...switchStepTypes,
] as const
export type EventType = (typeof eventTypes)[number]

export const phaseTypes = ['undetected', 'offline', 'brokerDown', 'degraded', 'catchingUp'] as const
export type PhaseType = (typeof phaseTypes)[number]

/** `ongoing`: `ms` is the value so far. `none`: there is nothing to measure. `ms` is null for `unknown` and `none`. */
export const figureStates = ['measured', 'atMost', 'atLeast', 'ongoing', 'unknown', 'none'] as const

export interface Figure {
  readonly state: (typeof figureStates)[number]
  readonly ms: Millis | null
  /** What the figure is measured from, or why there is none. */
  readonly basis: string
}

export interface IncidentEvent {
  readonly type: EventType
  /** The time since the start of the incident. */
  readonly offsetMs: Millis
  /** Null for an observation. */
  readonly metadataOffset: Offset | null
  /** Set for an observation of another broker. */
  readonly observer?: NodeId
  readonly text: string
  readonly partitionCount: number
  /** The first few of `partitionCount`. */
  readonly partitions: readonly PartitionTransition[]
}

export interface Phase {
  readonly type: PhaseType
  readonly fromMs: Millis
  /** Null while it lasts. */
  readonly toMs: Millis | null
}

export interface Incident {
  /** The metadata offset of its first batch, which is the same on every node. If a degradation opens it, that of the batch before. */
  readonly id: Offset
  readonly kind: IncidentKind
  readonly title: string
  readonly summary: string
  readonly brokers: readonly NodeId[]
  readonly startedAt: Timestamp
  /** Null while it lasts. */
  readonly endedAt: Timestamp | null
  readonly detection: Figure
  readonly withoutLeader: Figure
  /** Only if the metadata quorum was lost. */
  readonly withoutQuorum?: Figure
  readonly fullSync: Figure
  readonly phases: readonly Phase[]
  readonly events: readonly IncidentEvent[]
  /** The number of events left out before the last one. */
  readonly omittedEvents: number
}
