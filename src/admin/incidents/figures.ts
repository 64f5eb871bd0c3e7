import type { Timestamp } from '../../base/units.ts'
import type { Figure } from './incident.ts'
import { failedAt, type IncidentState, type LeaderLoss, type Outage } from './incident-state.ts'

const origins = {
  connectionLost: 'From the broken connection',
  lastMessage: "From the broker's last message",
  log: 'From the metadata record',
  unobserved: 'From the fencing; no broker reports when the failure began',
} as const

const stateOfSource = { connectionLost: 'measured', lastMessage: 'atMost', log: 'measured', unobserved: 'atLeast' } as const
const skipped: Figure = { state: 'unknown', ms: null, basis: 'This node received part of the incident as a snapshot, which has no times' }
const unobserved: Figure = {
  state: 'unknown',
  ms: null,
  basis: 'No broker reports when the failure began, and the metadata log does not record it',
}
const none = (basis: string): Figure => ({ state: 'none', ms: null, basis })

export function lossOf(outage: Outage): LeaderLoss {
  return { at: failedAt(outage), source: outage.isControlled ? 'log' : (outage.contact?.kind ?? 'unobserved') }
}

/** The earliest failure, or the first record. */
export function startOf(state: IncidentState): LeaderLoss {
  const first: LeaderLoss = { at: state.firstAt, source: 'log' }
  return [...state.outages.values()].map(lossOf).reduce((earliest, it) => (it.at <= earliest.at ? it : earliest), first)
}

/** Refers to the first broker that was lost. */
export function detectionOf(state: IncidentState): Figure {
  const outage = [...state.outages.values()].find((it) => !it.isControlled)
  if (outage === undefined) {
    if (state.kind === 'controlledShutdown') return none('The broker announced its shutdown')
    if (state.kind === 'brokerDegraded') return { ...unobserved, basis: 'This node does not know when the fault began' }
    return state.kind === 'leaderChange' ? none('No broker failed') : { ...unobserved, basis: 'The metadata log does not record the cause' }
  }
  if (outage.contact === null) return unobserved
  const { kind } = outage.contact
  return { state: stateOfSource[kind], ms: outage.at - failedAt(outage), basis: `${origins[kind]} to the fencing` }
}

/** The longest time that any one partition had no working leader. */
export function withoutLeaderOf(state: IncidentState, now: Timestamp): Figure {
  if (state.hasGap) return skipped
  let oldest: LeaderLoss | null = null
  for (const it of state.offline.values()) if (oldest === null || it.at < oldest.at) oldest = it
  if (oldest !== null) return { state: 'ongoing', ms: Math.max(0, now - oldest.at), basis: origins[oldest.source] }
  if (state.longestLeaderless === null)
    return none(state.moved.size > 0 ? 'Leadership moved between running brokers' : 'No partition lost its leader')
  const { ms, source } = state.longestLeaderless
  if (source === 'unobserved') return ms === 0 ? unobserved : { state: 'atLeast', ms, basis: origins.unobserved }
  return { state: stateOfSource[source], ms, basis: `${origins[source]} to the last election` }
}

export function withoutQuorumOf({ from, until }: NonNullable<IncidentState['quorumLoss']>): Figure {
  return { state: stateOfSource[from.source], ms: until - from.at, basis: `${origins[from.source]} to the controller's election` }
}

export function fullSyncOf(state: IncidentState, now: Timestamp): Figure {
  if (state.hasGap) return skipped
  if (state.shrunkBrokers.size === 0 && state.phases.every((it) => it.type === 'degraded')) return none('No replica left an ISR')
  const { at, source } = startOf(state)
  if (state.endedAt === null) return { state: 'ongoing', ms: Math.max(0, now - at), basis: origins[source] }
  const basis = source === 'unobserved' ? origins.unobserved : `${origins[source]} to the last replica's return`
  return { state: stateOfSource[source], ms: state.endedAt - at, basis }
}
