import type { GroupRequest, RequestContext } from '../commands.ts'
import { staticLeaveEpoch } from '../consumer/consumer-member.ts'
import type { GroupValue } from '../records/group-record.ts'
import { compareText, noTasks, type Tasks } from './tasks.ts'

/**
 * `unrevoked`: the member must give up tasks before its epoch advances. `unreleased`: it waits for tasks that are still held.
 * `unknown`: a newer Kafka wrote the state. `reconcile.ts` lists the transitions.
 */
export type MemberState = 'stable' | 'unrevoked' | 'unreleased' | 'unknown'

export type MemberMetadata = GroupValue<'streamsGroupMemberMetadata'>

export interface CurrentAssignment {
  readonly state: MemberState
  readonly memberEpoch: number
  readonly previousMemberEpoch: number
  readonly assigned: Tasks
  readonly pendingRevocation: Tasks
}

/** A member of a streams group: one stream thread. Immutable. Each of the two parts is the value of one record. */
export interface StreamsMember {
  readonly memberId: string
  readonly metadata: MemberMetadata
  readonly current: CurrentAssignment
}

export const noAssignment: CurrentAssignment = {
  state: 'stable',
  memberEpoch: 0,
  previousMemberEpoch: 0,
  assigned: noTasks,
  pendingRevocation: noTasks,
}

const noMetadata: MemberMetadata = {
  instanceId: null,
  rackId: null,
  clientId: '',
  clientHost: '',
  rebalanceTimeoutMs: -1,
  topologyEpoch: -1,
  processId: '',
  userEndpoint: null,
  clientTags: [],
}

export function newMember(memberId: string): StreamsMember {
  return { memberId, metadata: noMetadata, current: noAssignment }
}

/** Whether this is a static member that has left temporarily. */
export function isAway({ current }: StreamsMember): boolean {
  return current.memberEpoch === staticLeaveEpoch
}

export function isReconciledTo({ state, memberEpoch }: CurrentAssignment, assignmentEpoch: number): boolean {
  return state === 'stable' && memberEpoch === assignmentEpoch
}

/** Applies a heartbeat, in which an absent field means "unchanged". Returns `before` itself if nothing changed. */
export function updatedMetadata(
  before: MemberMetadata,
  request: GroupRequest<'streamsGroupHeartbeat'>,
  { clientId, clientHost }: RequestContext,
): MemberMetadata {
  // A join, which alone has a topology, states the endpoint if there is one
  const endpoint = request.userEndpoint ?? (request.topology === null ? before.userEndpoint : null)
  // Kafka cannot load a record that repeats a tag
  const tags = new Map((request.clientTags ?? before.clientTags).map(({ key, value }) => [key, value]))
  const after: MemberMetadata = {
    instanceId: request.instanceId ?? before.instanceId,
    rackId: request.rackId ?? before.rackId,
    clientId,
    clientHost,
    rebalanceTimeoutMs: request.rebalanceTimeoutMs === -1 ? before.rebalanceTimeoutMs : request.rebalanceTimeoutMs,
    topologyEpoch: request.topology?.epoch ?? before.topologyEpoch,
    processId: request.processId ?? before.processId,
    userEndpoint: endpoint === null ? null : { host: endpoint.host, port: endpoint.port },
    clientTags: [...tags].sort(([a], [b]) => compareText(a, b)).map(([key, value]) => ({ key, value })),
  }
  return fingerprint(after) === fingerprint(before) ? before : after
}

/** Any change of a dynamic member starts a rebalance. A static member may return on another host or endpoint without one. */
export function needsRebalance(before: MemberMetadata, after: MemberMetadata): boolean {
  if (before === after) return false
  return before.instanceId === null || placementFingerprint(before) !== placementFingerprint(after)
}

function placementFingerprint({ rackId, topologyEpoch, processId, clientTags }: MemberMetadata): string {
  const tags = clientTags.map(({ key, value }) => [key, value])
  return JSON.stringify([rackId, topologyEpoch, processId, tags])
}

function fingerprint(metadata: MemberMetadata): string {
  const { instanceId, clientId, clientHost, rebalanceTimeoutMs, userEndpoint } = metadata
  const fields = [instanceId, clientId, clientHost, rebalanceTimeoutMs, userEndpoint?.host, userEndpoint?.port]
  return JSON.stringify(fields) + placementFingerprint(metadata)
}
