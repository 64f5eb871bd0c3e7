import { unreachable } from '../../base/assert.ts'
import type { Ticket } from '../../base/machine.ts'
import { type Millis, NEVER, NO_UUID } from '../../base/units.ts'
import type { RaftCore } from './core.ts'
import type { AddVoter, RemoveVoter, UpdateVoter, UpgradeKraftVersion, VoterChange, VoterChangeError } from './messages.ts'
import { type Leader, newVoterProgress, observerKey } from './roles.ts'
import { isSameVoter, type ReplicaKey, supportedKraftVersions, supportsVersion, type VersionRange, type Voter, VoterSet } from './voters.ts'

/**
 * The leader's side of voter changes (KIP-853): AddRaftVoter, RemoveRaftVoter, UpdateRaftVoter and the upgrade of `kraft.version`.
 *
 * Each change appends one VotersRecord, which takes effect at once and commits with a majority of the new set. A set differs from its
 * predecessor by at most one voter, so their majorities intersect. That is enough only if the predecessor is committed, and the leader has
 * committed a record in its own epoch, which rules out a competing change of an earlier leader (RAFT-11).
 *
 *   addVoter   probing (ApiVersions) → catchingUp → committing → result
 *   the others                                      committing → result
 */

/** How long AddRaftVoter waits for the new voter to respond and catch up. Other changes are rejected in the meantime. */
const admissionMaxMs = 5000

interface Rejection {
  readonly error: VoterChangeError
  readonly message: string
}

export function onVoterChange(core: RaftCore, now: Millis, ticket: Ticket, change: VoterChange): void {
  const rejection = begin(core, now, ticket, change)
  if (rejection !== null) core.finishVoterChange(ticket, rejection.error, rejection.message)
}

function begin(core: RaftCore, now: Millis, ticket: Ticket, change: VoterChange): Rejection | null {
  const { role } = core
  if (change.kind === 'updateVoter' && change.epoch !== core.epoch) {
    const error = change.epoch < core.epoch ? 'FENCED_LEADER_EPOCH' : 'UNKNOWN_LEADER_EPOCH'
    return { error, message: `The request is for epoch ${change.epoch}, but the quorum is in epoch ${core.epoch}.` }
  }
  if (role.kind !== 'leader' || role.resignsAt !== NEVER) {
    return { error: 'NOT_LEADER_OR_FOLLOWER', message: `Node ${core.local.id} is not the quorum leader.` }
  }
  if (change.kind !== 'upgrade' && (change.voter.id < 0 || change.voter.directoryId === NO_UUID)) {
    return { error: 'INVALID_REQUEST', message: 'The request must name the voter by its node id and directory id.' }
  }
  switch (change.kind) {
    case 'addVoter':
      return addVoter(core, now, role, ticket, change)
    case 'removeVoter':
      return removeVoter(core, now, role, ticket, change)
    case 'updateVoter':
      return updateVoter(core, now, role, ticket, change)
    case 'upgrade':
      return upgrade(core, now, role, ticket, change)
    default:
      return unreachable(change)
  }
}

function notReady(core: RaftCore, role: Leader): Rejection | null {
  if (!role.established) return { error: 'REQUEST_TIMED_OUT', message: 'The leader has not committed a record in its epoch yet. Retry.' }
  if (role.change !== null || !core.history.isCommitted(core.highWatermark)) {
    return { error: 'REQUEST_TIMED_OUT', message: 'Another voter change is in progress. Retry when it is committed.' }
  }
  return null
}

function notDynamic(core: RaftCore): Rejection | null {
  if (core.history.kraftVersion > 0) return null
  return { error: 'UNSUPPORTED_VERSION', message: 'The quorum is static (kraft.version 0). Upgrade kraft.version to 1 to change voters.' }
}

function nameOf(replica: ReplicaKey): string {
  return `${replica.id} (directory id ${replica.directoryId})`
}

function notFound(core: RaftCore, replica: ReplicaKey): Rejection {
  return {
    error: 'VOTER_NOT_FOUND',
    message: `Node ${nameOf(replica)} is not a voter. The voters are ${core.voters.voters.map(nameOf).join(', ')}.`,
  }
}

function addVoter(core: RaftCore, now: Millis, role: Leader, ticket: Ticket, request: AddVoter): Rejection | null {
  if (request.endpoints.length === 0) return { error: 'INVALID_REQUEST', message: 'The request must list the endpoints of the voter.' }
  const rejection = notReady(core, role) ?? notDynamic(core)
  if (rejection !== null) return rejection
  const existing = core.voters.get(request.voter.id)
  if (existing !== null) {
    return { error: 'DUPLICATE_VOTER', message: `Node ${nameOf(existing)} is already a voter. To replace its directory, remove it first.` }
  }
  const timeoutMs = Math.max(0, Math.min(request.timeoutMs, admissionMaxMs))
  role.change = { phase: 'probing', ticket, deadline: now + timeoutMs, request, requestDeadline: now + request.timeoutMs }
  core.emit({ kind: 'probeVoter', ticket, id: request.voter.id, endpoints: request.endpoints, timeoutMs })
  return null
}

export function onVoterProbed(core: RaftCore, ticket: Ticket, kraftVersions: VersionRange | null): void {
  const { role } = core
  if (role.kind !== 'leader' || role.change?.ticket !== ticket || role.change.phase !== 'probing') return
  const name = nameOf(role.change.request.voter)
  if (kraftVersions === null) {
    finish(core, role, 'REQUEST_TIMED_OUT', `Node ${name} did not respond to ApiVersions. Check that it is running, and its endpoints.`)
  } else if (!supportsVersion(kraftVersions, core.history.kraftVersion)) {
    finish(core, role, 'INVALID_REQUEST', `Node ${name} does not support kraft.version ${core.history.kraftVersion}. Upgrade it first.`)
  } else role.change = { ...role.change, phase: 'catchingUp', kraftVersions }
}

function removeVoter(core: RaftCore, now: Millis, role: Leader, ticket: Ticket, request: RemoveVoter): Rejection | null {
  const rejection = notReady(core, role) ?? notDynamic(core)
  if (rejection !== null) return rejection
  if (!core.voters.has(request.voter)) return notFound(core, request.voter)
  const others = core.voters.others(request.voter.id)
  if (others.length === 0) return { error: 'VOTER_NOT_FOUND', message: 'The only voter cannot be removed. Add another voter first.' }
  appendVoters(core, now, role, others)
  role.change = { phase: 'committing', ticket, deadline: now + core.timing.requestTimeoutMs }
  return null
}

function updateVoter(core: RaftCore, now: Millis, role: Leader, ticket: Ticket, { voter }: UpdateVoter): Rejection | null {
  const { kraftVersion } = core.history
  if (voter.endpoints.length === 0 || !supportsVersion(voter.kraftVersions, kraftVersion)) {
    return { error: 'INVALID_REQUEST', message: `The voter must have endpoints and support kraft.version ${kraftVersion}.` }
  }
  const rejection = notReady(core, role)
  if (rejection !== null) return rejection
  if (!core.voters.has(voter)) return notFound(core, voter)
  if (kraftVersion === 0) role.reported.set(voter.id, voter)
  else maybeReplaceVoter(core, now, role, voter)
  core.finishVoterChange(ticket, 'NONE', null)
  return null
}

function maybeReplaceVoter(core: RaftCore, now: Millis, role: Leader, voter: Voter): void {
  const current = core.voters.get(voter.id)
  if (current === null || isSameVoter(current, voter)) return
  appendVoters(
    core,
    now,
    role,
    core.voters.voters.map((other) => (other === current ? voter : other)),
  )
}

/** The first VotersRecord has the static voters, with the directory ids and endpoints that they reported in this epoch. */
function upgrade(core: RaftCore, now: Millis, role: Leader, ticket: Ticket, request: UpgradeKraftVersion): Rejection | null {
  const { kraftVersion: wanted } = request
  const current = core.history.kraftVersion
  const invalid = (reason: string): Rejection => ({
    error: 'INVALID_UPDATE_VERSION',
    message: `Cannot change kraft.version from ${current} to ${wanted}: ${reason}.`,
  })
  if (wanted < current) return invalid('downgrades are not supported')
  if (wanted > supportedKraftVersions.max) return invalid(`the highest supported level is ${supportedKraftVersions.max}`)
  if (wanted === core.committedKraftVersion) {
    core.finishVoterChange(ticket, 'NONE', null)
    return null
  }
  const rejection = notReady(core, role)
  if (rejection !== null) return rejection
  const voters: Voter[] = []
  for (const { id } of core.voters.voters) {
    const voter = id === core.local.id ? core.localVoter : (role.reported.get(id) ?? null)
    if (voter === null) return invalid(`voter ${id} has not reported its directory id. Check that it is running and upgraded, then retry`)
    if (!supportsVersion(voter.kraftVersions, wanted)) return invalid(`voter ${id} does not support that level`)
    voters.push(voter)
  }
  if (request.validateOnly) core.finishVoterChange(ticket, 'NONE', null)
  else {
    appendVoters(core, now, role, voters)
    role.change = { phase: 'committing', ticket, deadline: now + core.timing.requestTimeoutMs }
  }
  return null
}

/** Advances the pending change. */
export function advanceVoterChange(core: RaftCore, now: Millis, role: Leader): void {
  const { change } = role
  if (change === null) return
  if (change.phase === 'committing') {
    if (core.history.isCommitted(core.highWatermark)) finish(core, role, 'NONE', null)
    else if (now >= change.deadline)
      finish(core, role, 'REQUEST_TIMED_OUT', 'The voter change is not committed yet. It may still take effect.')
  } else if (change.phase === 'catchingUp' && role.resignsAt === NEVER && isCaughtUp(core, now, role, change.request.voter)) {
    const { voter, endpoints, ackWhenCommitted } = change.request
    const added = { id: voter.id, directoryId: voter.directoryId, endpoints, kraftVersions: change.kraftVersions }
    appendVoters(core, now, role, [...core.voters.voters, added])
    role.change = { phase: 'committing', ticket: change.ticket, deadline: change.requestDeadline }
    if (!ackWhenCommitted) finish(core, role, 'NONE', null)
  } else if (now >= change.deadline) {
    const name = nameOf(change.request.voter)
    finish(
      core,
      role,
      'REQUEST_TIMED_OUT',
      `Node ${name} has not caught up with the leader. Check that it is listed as an observer, then retry.`,
    )
  }
}

/** A lagging voter would raise the majority without helping to reach it. */
function isCaughtUp(core: RaftCore, now: Millis, role: Leader, replica: ReplicaKey): boolean {
  const caughtUpAt = role.observers.get(observerKey(replica))?.lastCaughtUpAt ?? -1
  return caughtUpAt >= 0 && now - caughtUpAt <= core.timing.fetchTimeoutMs
}

function finish(core: RaftCore, role: Leader, error: VoterChangeError, message: string | null): void {
  if (role.change !== null) core.finishVoterChange(role.change.ticket, error, message)
  role.change = null
}

function appendVoters(core: RaftCore, now: Millis, role: Leader, members: readonly Voter[]): void {
  const voters = new VoterSet(members)
  const withVersion = core.history.kraftVersion === 0
  const baseOffset = core.log.endOffset
  const endOffset = baseOffset + (withVersion ? 2 : 1)
  core.log.append(core.epoch, endOffset)
  core.emit({ kind: 'appendVoters', write: core.writes.append(endOffset), epoch: core.epoch, baseOffset, voters, withVersion })
  core.changeHistory((history) => history.append({ offset: endOffset - 1, voters }))
  trackVoters(core, now, role)
}

/** Moves the progress of an added or removed voter between the voters and the observers. */
function trackVoters(core: RaftCore, now: Millis, role: Leader): void {
  for (const [id, progress] of role.voters) {
    if (core.voters.hasId(id)) continue
    role.voters.delete(id)
    role.observers.set(observerKey(progress.replica), progress)
  }
  for (const voter of core.voters.others(core.local.id)) {
    const fresh = newVoterProgress(voter, now)
    const known = role.voters.get(voter.id) ?? role.observers.get(observerKey(voter))
    role.observers.delete(observerKey(voter))
    role.voters.set(voter.id, { ...fresh, ...known, replica: fresh.replica })
  }
}
