import { assert } from '../../base/assert.ts'
import { announcementMs } from '../../base/bulk-changes.ts'
import type { Ticket } from '../../base/machine.ts'
import { type Millis, NEVER, NO_NODE, type NodeId, type Offset } from '../../base/units.ts'
import type { RaftCore } from './core.ts'
import type { FetchReply, FetchRequest, FetchSnapshotRequest, RaftError, ReplicaState } from './messages.ts'
import {
  type Call,
  checkQuorumFactor,
  earliest,
  type Leader,
  newVoterProgress,
  observerKey,
  type Progress,
  type Resigned,
} from './roles.ts'
import { advanceVoterChange } from './voter-changes.ts'
import { keyOf, type ReplicaKey } from './voters.ts'

/** The leader: the epoch's first record, follower fetches, the high watermark, check-quorum, and leadership transfer. */

/** Before its first acknowledgement, a follower may block in this many writes that are as slow as its vote: epoch, truncation and append. */
const writesToFollow = 3

export function becomeLeader(core: RaftCore, now: Millis, granting: readonly ReplicaKey[]): void {
  assert(
    core.isElectable && core.role.kind === 'candidate' && core.writes.stateIsDurable,
    'a leader was a candidate whose own vote is durable',
  )
  const offset = core.log.endOffset
  const voters = new Map(core.voters.others(core.local.id).map((voter) => [voter.id, newVoterProgress(voter, now)]))
  core.learnLeader(core.local.id)
  core.lostElections = 0
  const role: Leader = {
    kind: 'leader',
    epoch: core.epoch,
    epochStart: offset,
    voters,
    observers: new Map(),
    parked: [],
    change: null,
    reported: new Map(),
    announced: null,
    established: false,
    // A candidacy can also be old because of a network partition, so only a measured delay justifies the time.
    establishBy: now + Math.min(writesToFollow * (now - core.role.candidacy.startedAt), core.timeouts.adaptive.peakMs),
    resignsAt: NEVER,
  }
  core.enter(role)
  const bootstrapVoters = core.history.isBootstrap ? core.voters : null
  const endOffset = offset + (bootstrapVoters === null ? 1 : 3)
  core.log.append(core.epoch, endOffset)
  if (bootstrapVoters !== null) core.history.append({ offset: endOffset - 1, voters: bootstrapVoters })
  const write = core.writes.append(endOffset)
  core.emit({
    kind: 'appendLeaderChange',
    write,
    epoch: core.epoch,
    offset,
    voters: core.voters.voters.map(keyOf),
    granting,
    bootstrapVoters,
  })
  core.announceLeader()
  sendBeginQuorumEpoch(core, now, role)
}

export function announceBatch(core: RaftCore, now: Millis, role: Leader, records: number): void {
  core.timeouts.onAnnounced(now, records)
  role.announced = { records, until: now + announcementMs }
  for (const fetch of role.parked.splice(0)) respondToFetch(core, fetch.ticket, fetch.fetchOffset)
}

export function propose(core: RaftCore, now: Millis, role: Leader, count: number): void {
  assert(count > 0, 'a batch has records')
  const baseOffset = core.log.endOffset
  const endOffset = baseOffset + count
  core.timeouts.onBatch(now, count)
  core.log.append(core.epoch, endOffset)
  const write = core.writes.append(endOffset)
  core.emit({ kind: 'append', write, epoch: core.epoch, baseOffset, endOffset })
  respondToParked(core, now, role)
}

/** Runs after each input, because fetches, writes and timers can all advance a voter change. */
export function advanceMembership(core: RaftCore, now: Millis, role: Leader): void {
  advanceVoterChange(core, now, role)
  if (role.parked.some((fetch) => hasUpdates(core, fetch))) respondToParked(core, now, role)
  // A leader that removes itself leads until that change is committed.
  if (!core.isElectable) beginLeadershipTransfer(core, now, role)
}

// --- BeginQuorumEpoch ---

/** Sends BeginQuorumEpoch repeatedly to each voter that is not fetching. */
function sendBeginQuorumEpoch(core: RaftCore, now: Millis, role: Leader): void {
  for (const voter of role.voters.values()) {
    if (voter.beginning !== null || now < voter.beginAt) continue
    voter.beginning = core.send(now, voter.replica.id, {
      kind: 'beginQuorumEpoch',
      epoch: core.epoch,
      leaderId: core.local.id,
      voter: voter.replica,
    })
  }
}

export function onBeginQuorumEpochResult(core: RaftCore, now: Millis, call: Call, succeeded: boolean): void {
  if (core.role.kind !== 'leader') return
  const voter = core.role.voters.get(call.to)
  if (voter?.beginning !== call.id) return
  voter.beginning = null
  voter.beginAt = now + (succeeded ? core.timeouts.fetchTimeoutMs(call.to) / 2 : core.timing.retryBackoffMs * 5)
}

// --- fetches ---

/** Kafka's KafkaRaftClient.validateLeaderOnlyRequest. */
function leaderOnlyError(core: RaftCore, epoch: number): RaftError | null {
  if (epoch < core.epoch) return 'FENCED_LEADER_EPOCH'
  if (epoch > core.epoch) return 'UNKNOWN_LEADER_EPOCH'
  if (core.role.kind === 'resigned') return 'BROKER_NOT_AVAILABLE'
  return core.role.kind === 'leader' ? null : 'NOT_LEADER_OR_FOLLOWER'
}

export function onFetch(core: RaftCore, now: Millis, ticket: Ticket, received: FetchRequest): void {
  // A static quorum knows its voters by id alone. A broker with such an id stores nothing, and must not acknowledge records for the voter.
  const isNamesake = received.isFromBroker === true && core.voters.has(received.replica)
  const request = isNamesake ? { ...received, replica: { ...received.replica, id: NO_NODE } } : received
  if (core.voters.has(request.replica)) core.timeouts.onVoterFetch(request.replica.id, request.maxWaitMs)
  const isValid = request.fetchOffset >= 0 && request.lastFetchedEpoch >= 0 && request.epoch >= 0 && request.maxWaitMs >= 0
  const error = isValid ? leaderOnlyError(core, request.epoch) : 'INVALID_REQUEST'
  if (error !== null) return core.reply(ticket, core.noRecords(error))
  assert(core.role.kind === 'leader', 'only a leader gets past leaderOnlyError')
  const role = core.role
  const progress = progressOf(core, now, role, request.replica)
  if (role.announced !== null && now >= role.announced.until) role.announced = null
  const fetchedBeforeAt = progress?.lastFetchAt ?? -1
  if (progress !== null) progress.lastFetchAt = now
  if (progress !== null && core.voters.has(request.replica)) observeFetchGap(core, now, role, fetchedBeforeAt, request)
  const position = core.log.validate(request.fetchOffset, request.lastFetchedEpoch)
  if (request.hasOtherTimeline === true) return core.reply(ticket, { ...fetchReply(core), diverging: { offset: 0, epoch: 0 } })
  if (position.kind === 'diverging') return core.reply(ticket, { ...fetchReply(core), diverging: position.from })
  if (position.kind === 'snapshot') return core.reply(ticket, { ...fetchReply(core), snapshotId: position.id })
  if (progress !== null) onReached(core, now, role, progress, request.fetchOffset, fetchedBeforeAt)
  if (core.role !== role) return core.reply(ticket, core.noRecords('BROKER_NOT_AVAILABLE'))
  respondOrPark(core, now, role, ticket, request)
}

/** A leader sends few requests, so it measures how long it went without a majority. A slow minority does not show in that figure. */
function observeFetchGap(
  core: RaftCore,
  now: Millis,
  role: Leader,
  fetchedBeforeAt: Millis,
  { replica, maxWaitMs: waitMs }: FetchRequest,
): void {
  const majorityAt = core.voters.reachedByMajority((id) =>
    id === replica.id ? fetchedBeforeAt : (role.voters.get(id)?.lastFetchAt ?? now),
  )
  core.timeouts.adaptive.onDelay(now, now - majorityAt - waitMs)
}

function fetchReply(core: RaftCore): FetchReply {
  const announced = core.role.kind === 'leader' ? core.role.announced : null
  return {
    kind: 'fetch',
    ...(announced !== null && { announcedRecords: announced.records }),
    ...core.replyHeader('NONE'),
    highWatermark: reportedHighWatermark(core),
    logStartOffset: core.log.startOffset,
    diverging: null,
    snapshotId: null,
    range: null,
  }
}

/**
 * A new leader's high watermark can be below a follower's until the leader commits a record in its epoch. A Kafka follower exits if it
 * receives a lower one (FollowerState.updateHighWatermark).
 */
function reportedHighWatermark({ role, highWatermark }: RaftCore): Offset {
  return role.kind === 'leader' && role.established ? highWatermark : -1
}

function progressOf(core: RaftCore, now: Millis, role: Leader, replica: ReplicaKey): Progress | null {
  if (replica.id < 0) return null
  if (core.voters.has(replica)) return role.voters.get(replica.id) ?? null
  const key = observerKey(replica)
  let observer = role.observers.get(key)
  if (observer === undefined && role.observers.size < core.timing.observersMax) {
    observer = { replica, endOffset: -1, lastFetchAt: now, lastFetchEnd: -1, lastCaughtUpAt: -1 }
    role.observers.set(key, observer)
  }
  return observer ?? null
}

/**
 * Records that the replica has durably stored all records below `offset`. It is caught up if it has reached the log end, or the log end at
 * the time of its previous fetch (KIP-595).
 */
function onReached(core: RaftCore, now: Millis, role: Leader, progress: Progress, offset: Offset, fetchedBeforeAt: Millis): void {
  const end = core.log.endOffset
  if (offset >= end) progress.lastCaughtUpAt = now
  else if (progress.lastFetchEnd >= 0 && offset >= progress.lastFetchEnd) progress.lastCaughtUpAt = fetchedBeforeAt
  progress.lastFetchEnd = end
  // Fetches may be reordered, but a replica's durable offset never decreases within an epoch.
  progress.endOffset = Math.max(progress.endOffset, offset)
  maybeCommit(core, now, role)
  maybeResign(core, now, role)
}

function respondOrPark(core: RaftCore, now: Millis, role: Leader, ticket: Ticket, request: FetchRequest): void {
  const { fetchOffset, highWatermark } = request
  const waitMs = Math.min(request.maxWaitMs, maxWaitMs(core))
  const deadline = now + waitMs
  const parked = { ticket, replicaId: request.replica.id, fetchOffset, highWatermark, nearlyDueAt: deadline - waitMs / 4, deadline }
  const waits = request.maxWaitMs > 0 && role.parked.length < core.timing.parkedFetchesMax
  if (waits && !hasUpdates(core, parked)) role.parked.push(parked)
  else respondToFetch(core, ticket, fetchOffset)
}

/** Caps a fetch's wait well below the check-quorum timeout, because a longer wait would look like a dead follower. */
function maxWaitMs(core: RaftCore): Millis {
  return core.timing.fetchTimeoutMs / 2
}

/** Whether there are new records, or a high watermark that the replica does not have yet (KIP-1166). */
function hasUpdates(core: RaftCore, fetch: { readonly fetchOffset: Offset; readonly highWatermark: Offset }): boolean {
  return fetch.fetchOffset < core.log.endOffset || fetch.highWatermark < reportedHighWatermark(core)
}

function respondToFetch(core: RaftCore, ticket: Ticket, from: Offset): void {
  const to = core.log.endOffset
  core.reply(ticket, { ...fetchReply(core), range: from < to ? { from, to } : null })
}

function respondToParked(core: RaftCore, now: Millis, role: Leader): void {
  const due = role.parked.filter((fetch) => now >= fetch.nearlyDueAt || hasUpdates(core, fetch))
  if (due.length === 0) return
  role.parked = role.parked.filter((fetch) => !due.includes(fetch))
  for (const fetch of due) respondToFetch(core, fetch.ticket, fetch.fetchOffset)
}

export function onFetchSnapshot(core: RaftCore, now: Millis, ticket: Ticket, request: FetchSnapshotRequest): void {
  const error = request.position < 0 ? 'INVALID_REQUEST' : leaderOnlyError(core, request.epoch)
  const { snapshotId, position } = request
  if (error === null && core.role.kind === 'leader') {
    const progress = progressOf(core, now, core.role, request.replica)
    if (progress !== null) progress.lastFetchAt = now
  }
  core.reply(ticket, { kind: 'fetchSnapshot', ...core.replyHeader(error ?? 'NONE'), snapshotId, position })
}

// --- the high watermark ---

/**
 * Commits the offset that a majority has stored durably, provided that it covers a record of this epoch. A record of an earlier epoch can
 * still be overwritten by a later leader, even if a majority has it (Raft §5.4.2, figure 8).
 */
export function maybeCommit(core: RaftCore, now: Millis, role: Leader): void {
  const reached = core.voters.reachedByMajority((id) => durableAt(core, role, id))
  if (reached <= role.epochStart || !core.advanceHighWatermark(reached)) return
  if (!role.established) {
    role.established = true
    core.wantsToJoin = false
    core.emit({ kind: 'leading', epoch: core.epoch })
  }
  respondToParked(core, now, role)
}

function durableAt(core: RaftCore, role: Leader, id: NodeId): Offset {
  return id === core.local.id ? core.writes.persistedOffset : (role.voters.get(id)?.endOffset ?? -1)
}

// --- timers ---

function checkQuorumAt(core: RaftCore, role: Leader): Millis {
  if (core.isOnlyVoter) return NEVER
  const silentAt = core.voters.reachedByMajority((id) =>
    id === core.local.id ? NEVER : (role.voters.get(id)?.lastFetchAt ?? -1) + checkQuorumFactor * core.timeouts.fetchTimeoutMs(id),
  )
  return role.established ? silentAt : Math.max(silentAt, role.establishBy)
}

export function leaderWakeAt(core: RaftCore, role: Leader): Millis {
  const begins = [...role.voters.values()].filter((voter) => voter.beginning === null).map((voter) => voter.beginAt)
  return earliest(
    checkQuorumAt(core, role),
    role.resignsAt,
    role.change?.deadline ?? NEVER,
    ...begins,
    ...role.parked.map((fetch) => fetch.deadline),
  )
}

export function onLeaderTimer(core: RaftCore, now: Millis, role: Leader): void {
  if (now >= checkQuorumAt(core, role)) core.unreachedTerms += 1
  if (now >= checkQuorumAt(core, role) || now >= role.resignsAt) return becomeResigned(core, now)
  for (const voter of role.voters.values()) {
    const knows = voter.lastFetchEnd >= 0 || voter.endOffset >= 0
    if (knows) voter.beginAt = Math.max(voter.beginAt, voter.lastFetchAt + core.timeouts.fetchTimeoutMs(voter.replica.id) / 2)
  }
  for (const [key, observer] of role.observers) {
    if (now - observer.lastFetchAt > core.timing.observerSessionMs) role.observers.delete(key)
  }
  sendBeginQuorumEpoch(core, now, role)
  respondToParked(core, now, role)
}

// --- resigning ---

/**
 * Starts a leadership transfer. A successor with a shorter log than another voter would lose its election, so the leader stops appending,
 * and prefers the first voter that catches up.
 */
export function beginLeadershipTransfer(core: RaftCore, now: Millis, role: Leader): void {
  role.resignsAt = Math.min(role.resignsAt, now + core.timing.leadershipTransferMs)
  maybeResign(core, now, role)
}

function maybeResign(core: RaftCore, now: Millis, role: Leader): void {
  if (role.resignsAt === NEVER || core.role !== role) return
  const hasCaughtUpVoter = [...role.voters.values()].some((voter) => voter.endOffset >= core.log.endOffset)
  if (hasCaughtUpVoter || role.voters.size === 0) becomeResigned(core, now)
}

/** Resigns after a failed check-quorum or on request. EndQuorumEpoch lists the voters as successors, longest log and latest fetch first. */
export function becomeResigned(core: RaftCore, now: Millis): void {
  assert(core.role.kind === 'leader', 'only a leader resigns')
  const voters = [...core.role.voters.values()].sort((a, b) => b.endOffset - a.endOffset || b.lastFetchAt - a.lastFetchAt)
  const unacknowledged = new Map(voters.map((voter) => [voter.replica.id, { sendAt: now, inFlight: null }]))
  core.leaderEnded = true
  core.enter({ kind: 'resigned', deadline: core.electionRoundEnds(now), preferred: voters.map((voter) => voter.replica), unacknowledged })
  core.announceLeader()
  onResignedTimer(core, now)
}

export function onResignedTimer(core: RaftCore, now: Millis): void {
  const role = core.role
  if (role.kind !== 'resigned') return
  if (role.unacknowledged.size === 0 || now >= role.deadline) return leaveResigned(core, now, role)
  for (const [id, inFlight] of role.unacknowledged) {
    if (inFlight.inFlight !== null || now < inFlight.sendAt) continue
    const request = { kind: 'endQuorumEpoch' as const, epoch: core.epoch, leaderId: core.local.id, preferredCandidates: role.preferred }
    inFlight.inFlight = core.send(now, id, request)
  }
}

function leaveResigned(core: RaftCore, now: Millis, role: Resigned): void {
  core.becomeUnattached(Math.max(role.deadline, now + core.electionPause()), now)
}

export function resignedWakeAt(role: Resigned): Millis {
  return earliest(
    role.deadline,
    ...[...role.unacknowledged.values()].filter((inFlight) => inFlight.inFlight === null).map((inFlight) => inFlight.sendAt),
  )
}

export function onEndQuorumEpochResult(core: RaftCore, now: Millis, call: Call, acknowledged: boolean): void {
  if (core.role.kind !== 'resigned') return
  const inFlight = core.role.unacknowledged.get(call.to)
  if (inFlight?.inFlight !== call.id) return
  // During shutdown there is no retry: an unreachable voter will notice that this node refuses connections.
  if (acknowledged || core.stopping) core.role.unacknowledged.delete(call.to)
  else {
    inFlight.inFlight = null
    inFlight.sendAt = now + core.timing.retryBackoffMs * 5
  }
  onResignedTimer(core, now)
}

export function finishShutdown(core: RaftCore): void {
  core.enter({ kind: 'unattached', electionAt: NEVER, probeAt: NEVER, probing: null })
  core.emit({ kind: 'shutdownComplete' })
}

export function replicaStates(core: RaftCore, now: Millis, role: Leader): { voters: ReplicaState[]; observers: ReplicaState[] } {
  const stateOf = (progress: Progress): ReplicaState => ({
    replica: progress.replica,
    logEndOffset: progress.endOffset,
    lastFetchAt: progress.lastFetchEnd < 0 ? -1 : progress.lastFetchAt,
    lastCaughtUpAt: progress.lastCaughtUpAt,
  })
  const self = { logEndOffset: core.log.endOffset, lastFetchAt: now, lastCaughtUpAt: now }
  const voters = core.voters.voters.map(({ id, directoryId }) => {
    const progress = role.voters.get(id)
    // The voter set of a static quorum has no directory ids, not even the leader's.
    return progress === undefined ? { ...self, replica: { id, directoryId } } : stateOf(progress)
  })
  return { voters, observers: [...role.observers.values()].map(stateOf) }
}
