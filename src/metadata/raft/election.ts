import { assert } from '../../base/assert.ts'
import type { Ticket } from '../../base/machine.ts'
import { type Epoch, type Millis, NEVER, NO_NODE, NO_UUID, type NodeId } from '../../base/units.ts'
import type { RaftCore } from './core.ts'
import { becomeLeader } from './leader.ts'
import type { BeginQuorumEpochRequest, EndQuorumEpochRequest, ReplyHeader, VoteReply, VoteRequest } from './messages.ts'
import type { Call, Candidacy, Candidate, Follower, Prospective } from './roles.ts'
import { keyOf, type ReplicaKey, sameReplica } from './voters.ts'

/** Leader election: discovering the leader, requesting and granting votes, and detecting a failed leader. */

/** A random delay on top of the fetch timeout, so that two followers rarely start an election together. */
const electionJitterMs = 60
/** The longest deferral of a candidacy, in election timeouts. */
const deferralTimeoutsMax = 8

// --- learning the epoch and its leader from peers ---

/**
 * Adopts a higher epoch, or the leader of the current epoch. Returns false if `epoch` is stale. A prospective does not return to a leader
 * that it timed out on because a peer names it; only a message from that leader counts.
 */
export function learn(core: RaftCore, now: Millis, epoch: Epoch, leaderId: NodeId): boolean {
  if (epoch < core.epoch) return false
  const leader = canLead(core, leaderId) ? leaderId : NO_NODE
  if (epoch > core.epoch) {
    core.moveToEpoch(epoch, leader)
    // Persist before leaving the role: a leader then responds to its parked fetches, and those responses carry the new epoch.
    core.persistState()
    // Without a leader, another node is about to be elected in this epoch, so wait for one election round before competing.
    if (leader === NO_NODE) core.becomeUnattached(core.electionRoundEnds(now), now + core.timing.retryBackoffMs)
    else follow(core, now)
    core.announceLeader()
  } else if (leader !== NO_NODE && core.leaderId === NO_NODE) {
    core.learnLeader(leader)
    follow(core, now)
    core.announceLeader()
  } else if (leader !== NO_NODE && core.leaderId === leader && core.role.kind === 'unattached' && !core.leaderEnded) {
    follow(core, now)
  }
  return true
}

/**
 * Whether `id` is another node. It may be missing from the local voter set, which can lag behind the leader's. If a peer names this node as
 * the leader when it is not, it was the leader before a crash.
 */
function canLead(core: RaftCore, id: NodeId): boolean {
  return id >= 0 && !(core.isController && id === core.local.id)
}

export function followerElectionAt(core: RaftCore, lastContactAt: Millis): Millis {
  return lastContactAt + core.timeouts.fetchTimeoutMs(core.leaderId) + core.between(0, electionJitterMs)
}

function follow(core: RaftCore, now: Millis): void {
  core.lostElections = 0
  core.becomeFollower(now, core.leaderId, followerElectionAt(core, now))
}

/** The leader of this epoch has definitely stepped down, so there is no need to wait for a timeout. */
export function onLeaderEnded(core: RaftCore, electionAt: Millis, now: Millis): void {
  core.leaderEnded = true
  core.becomeUnattached(electionAt, now)
  core.announceLeader()
}

// --- requesting votes ---

export function becomeProspective(core: RaftCore, now: Millis): void {
  assert(core.canBeCandidate, 'only an eligible voter becomes prospective')
  if (core.isOnlyVoter) return becomeCandidate(core, now)
  const left = core.role.kind === 'follower' ? core.role : null
  // The current leader will not vote for its own replacement, so do not wait for its response.
  const refused = new Set(left === null ? [] : [left.leaderId])
  core.enter({ kind: 'prospective', granted: new Set([core.local.id]), refused, deadline: core.electionRoundEnds(now), left })
  requestVotes(core, now, true)
}

export function becomeCandidate(core: RaftCore, now: Millis): void {
  assert(core.canBeCandidate, 'only an eligible voter becomes a candidate')
  core.moveToEpoch(core.epoch + 1, NO_NODE)
  core.voted = core.local
  core.candidacy = { startedAt: now, ownVote: core.persistState(), denied: new Set() }
  core.announceLeader()
  beginVotingRound(core, now, core.candidacy)
}

function beginVotingRound(core: RaftCore, now: Millis, candidacy: Candidacy): void {
  core.enter({ kind: 'candidate', granted: new Set(), refused: new Set(), deadline: core.electionRoundEnds(now), candidacy })
  requestVotes(core, now, false)
  onOwnVoteDurable(core, now)
}

function requestVotes(core: RaftCore, now: Millis, preVote: boolean): void {
  for (const voter of core.voters.others(core.local.id)) {
    core.send(now, voter.id, {
      kind: 'vote',
      epoch: core.epoch,
      candidate: core.local,
      voter: keyOf(voter),
      lastEpoch: core.log.lastEpoch,
      lastOffset: core.log.endOffset,
      preVote,
    })
  }
}

export function onVoteReply(core: RaftCore, now: Millis, call: Call, reply: VoteReply): void {
  const epoch = core.epoch
  const before = core.role
  learn(core, now, reply.epoch, reply.leaderId)
  const role = core.role
  if (core.epoch !== epoch || role !== before || (role.kind !== 'prospective' && role.kind !== 'candidate')) return
  // The leader itself responded, so it is alive. Resume fetching.
  if (reply.epoch === epoch && reply.leaderId === call.to && call.to === core.leaderId && !core.leaderEnded) return follow(core, now)
  if (reply.error === 'NONE' && reply.granted && reply.epoch === epoch) role.granted.add(call.to)
  else role.refused.add(call.to)
  if (role.kind === 'candidate' && role.refused.has(call.to)) role.candidacy.denied.add(call.to)
  afterVote(core, now, role)
}

export function onVoteFailed(core: RaftCore, now: Millis, call: Call): void {
  const role = core.role
  if (role.kind !== 'prospective' && role.kind !== 'candidate') return
  role.refused.add(call.to)
  afterVote(core, now, role)
}

/** A candidate's own vote counts only once it is durable. */
export function onOwnVoteDurable(core: RaftCore, now: Millis): void {
  const role = core.role
  if (role.kind !== 'candidate' || role.granted.has(core.local.id) || !core.writes.isDurable(role.candidacy.ownVote)) return
  role.granted.add(core.local.id)
  afterVote(core, now, role)
}

function afterVote(core: RaftCore, now: Millis, role: Prospective | Candidate): void {
  if (core.voters.isMajority(role.granted)) {
    if (role.kind === 'prospective') onPreVoteWon(core, now, role)
    else becomeLeader(core, now, core.voters.voters.filter((voter) => role.granted.has(voter.id)).map(keyOf))
  } else if (!core.voters.canWin(role.refused)) {
    onElectionLost(core, now)
  }
}

/**
 * Winning an election needs only outbound connections, but leading needs inbound ones. A node that the voters failed to reach therefore
 * lets them go first, for a time that doubles with each such term. The time is limited, because it may have the only complete log.
 */
function onPreVoteWon(core: RaftCore, now: Millis, { granted }: Prospective): void {
  if (core.survey !== null) return onElectionLost(core, now)
  // Voters that were too slow for the last round have stored their votes by now, and repeat them without a write. A new epoch would cost
  // the same fsyncs again, and time out again.
  const { candidacy } = core
  if (candidacy !== null && ![...granted].some((id) => candidacy.denied.has(id))) return beginVotingRound(core, now, candidacy)
  if (core.unreachedTerms === 0) return becomeCandidate(core, now)
  core.deferredSince ??= now
  const deferralMs = Math.min(2 ** core.unreachedTerms, deferralTimeoutsMax) * core.timeouts.electionTimeoutMs(core.voters)
  if (now >= core.deferredSince + deferralMs) becomeCandidate(core, now)
  else onElectionLost(core, now)
}

/** Retries after a random backoff. */
export function onElectionLost(core: RaftCore, now: Millis): void {
  const electionAt = now + core.electionPause()
  core.lostElections += 1
  if (core.role.kind === 'prospective') retryElectionAt(core, now, core.role, electionAt)
  else core.becomeUnattached(electionAt, now)
}

/** Returns to Follower if there was a leader, or else to Unattached, until `electionAt`. */
function retryElectionAt(core: RaftCore, now: Millis, prospective: Prospective, electionAt: Millis): void {
  const { left } = prospective
  if (left === null) return core.becomeUnattached(electionAt, now)
  const role = core.becomeFollower(now, left.leaderId, electionAt)
  role.lastContactAt = left.lastContactAt
  role.leaderRefused = left.leaderRefused
}

// --- handling requests ---

export function onVoteRequest(core: RaftCore, now: Millis, ticket: Ticket, request: VoteRequest): void {
  const isSupported = surveyCandidate(core, now, request)
  const error = voterError(core, request.epoch, request.voter)
  if (error !== null) return core.reply(ticket, { kind: 'vote', ...core.replyHeader(error), granted: false })
  learn(core, now, request.epoch, NO_NODE)
  const granted = isSupported && mayGrant(core, request) && (request.preVote ? wouldVote(core, now, request) : mayVote(core, request))
  if (granted && !request.preVote) vote(core, now, request.candidate)
  core.reply(ticket, { kind: 'vote', ...core.replyHeader('NONE'), granted })
  if (!granted) maybeElectSooner(core, now, request)
}

/** Records the candidate's log end in the survey, if there is one. Returns false if the survey rules out a vote for that log. */
function surveyCandidate(core: RaftCore, now: Millis, { candidate, lastEpoch, lastOffset }: VoteRequest): boolean {
  const { survey } = core
  if (survey === null) return true
  const logEnd = { epoch: lastEpoch, offset: lastOffset }
  // A voter that has just started needs this node's report too, and must not wait for the election backoff.
  if (core.voters.hasId(candidate.id) && survey.onReport(candidate.id, logEnd) && core.canBeCandidate) {
    core.lostElections = 0
    electSooner(core, now)
  }
  return survey.supports(now, core.otherVoterIds, logEnd)
}

export function maybeEndSurvey(core: RaftCore, now: Millis): void {
  if (core.survey?.isComplete(now, core.otherVoterIds, core.durableEnd) !== true) return
  core.survey = null
  core.emit({ kind: 'surveyed' })
}

function voterError(core: RaftCore, epoch: Epoch, recipient: ReplicaKey): ReplyHeader['error'] | null {
  if (recipient.id !== NO_NODE && (recipient.id !== core.local.id || !isLocal(core, recipient))) return 'INVALID_VOTER_KEY'
  return epoch < core.epoch ? 'FENCED_LEADER_EPOCH' : null
}

function isLocal(core: RaftCore, recipient: ReplicaKey): boolean {
  return recipient.directoryId === NO_UUID || core.local.directoryId === NO_UUID || recipient.directoryId === core.local.directoryId
}

/** Only a node with `kraft.version` 1 addresses a voter by its directory id. */
function isFromDynamicQuorum(recipient: ReplicaKey): boolean {
  return recipient.directoryId !== NO_UUID
}

function mayGrant(core: RaftCore, request: VoteRequest): boolean {
  // The candidate's voter set decides whose votes count. The local set may lag behind it, and lack the candidate or this node.
  if (isFromDynamicQuorum(request.voter)) return core.isController && core.loss === null
  // A candidate outside a static voter set is misconfigured. A reformatted controller must not pass for a static voter (RAFT-17).
  if (!core.isVoter || !core.voters.hasId(request.candidate.id)) return false
  // A voter that lost acknowledged records could help elect a log that lacks them. The exception is a static quorum in which a commit needs
  // every voter (two voters): the other voter has all committed records, and must be elected to restore them. In a dynamic quorum, the lost
  // records may have changed the number of voters.
  return core.loss === null || core.voters.majority === core.voters.voters.length
}

function isUpToDate(core: RaftCore, request: VoteRequest): boolean {
  // One of two voters (`mayGrant`). Its refetched log may extend beyond what the other voter had fsynced before a crash, and that part is
  // not committed.
  if (core.loss !== null) return request.lastOffset >= core.highWatermark
  const last = core.log.lastEpoch
  return request.lastEpoch > last || (request.lastEpoch === last && request.lastOffset >= core.log.endOffset)
}

/** Decides a pre-vote. The leader, and a follower in contact with the leader, reject it (KIP-996, RAFT-13). */
function wouldVote(core: RaftCore, now: Millis, request: VoteRequest): boolean {
  const role = core.role
  if (role.kind === 'leader') return false
  if (role.kind === 'follower' && !hasLostLeader(core, now, role)) return false
  const awaitsResult = core.leaderId === NO_NODE && now < core.voteReservedUntil
  if (awaitsResult && core.voted !== null && core.voted.id !== request.candidate.id) return false
  return isUpToDate(core, request)
}

/** One vote per epoch (RAFT-3), and none in an epoch that already has a leader. */
function mayVote(core: RaftCore, request: VoteRequest): boolean {
  if (core.voted !== null) return sameReplica(core.voted, request.candidate) && request.candidate.id !== core.local.id
  const kind = core.role.kind
  if (kind === 'leader' || kind === 'follower' || kind === 'resigned' || core.leaderId !== NO_NODE) return false
  return isUpToDate(core, request)
}

function vote(core: RaftCore, now: Millis, candidate: ReplicaKey): void {
  if (core.voted !== null) return
  core.voted = candidate
  core.persistState()
  core.becomeUnattached(core.electionRoundEnds(now), now)
}

/**
 * A candidate whose log is behind cannot win, but this node can, and now knows that a peer has lost the leader too. Start an election
 * sooner.
 */
function maybeElectSooner(core: RaftCore, now: Millis, request: VoteRequest): void {
  if (core.canBeCandidate && !isUpToDate(core, request)) electSooner(core, now)
}

function electSooner(core: RaftCore, now: Millis): void {
  const { role } = core
  const soon = now + core.between(0, core.timing.firstElectionMs)
  if (role.kind === 'prospective') retryElectionAt(core, now, role, soon)
  else if (role.kind === 'unattached' && core.voted === null) role.electionAt = Math.min(role.electionAt, soon)
  else if (role.kind === 'follower' && hasLostLeader(core, now, role)) role.electionAt = Math.min(role.electionAt, soon)
}

function hasLostLeader(core: RaftCore, now: Millis, role: Follower): boolean {
  // A follower that has timed out stays so until the next contact, even if its timeout has grown since.
  return role.leaderRefused || core.lostElections > 0 || now - role.lastContactAt >= core.timeouts.fetchTimeoutMs(role.leaderId)
}

export function onBeginQuorumEpoch(core: RaftCore, now: Millis, ticket: Ticket, request: BeginQuorumEpochRequest): void {
  const error = voterError(core, request.epoch, request.voter) ?? leaderError(core, request.epoch, request.leaderId, [request.voter])
  if (error === null) {
    learn(core, now, request.epoch, request.leaderId)
    if (core.role.kind === 'follower') onLeaderContact(core, core.role, now)
    else if (!core.leaderEnded && core.leaderId === request.leaderId) follow(core, now)
  } else if (error === 'INVALID_REQUEST' && isSecondLeader(core, request)) learn(core, now, core.epoch + 1, NO_NODE)
  core.reply(ticket, { kind: 'beginQuorumEpoch', ...core.replyHeader(error ?? 'NONE') })
}

/**
 * Voters that were restored from a backup have forgotten their votes, and can elect a second leader in an epoch. This node could never
 * follow it, so it ends the epoch. The fetches of the next one show whose log has diverged.
 */
function isSecondLeader(core: RaftCore, { epoch, leaderId }: BeginQuorumEpochRequest): boolean {
  return epoch === core.epoch && canLead(core, leaderId) && core.voters.hasId(leaderId) && ![NO_NODE, leaderId].includes(core.leaderId)
}

/** An epoch has one leader, and a static quorum's leader is a voter. Any other claim comes from a faulty peer and is rejected. */
function leaderError(core: RaftCore, epoch: Epoch, leaderId: NodeId, named: readonly ReplicaKey[]): ReplyHeader['error'] | null {
  const isStatic = core.history.kraftVersion === 0 && !named.some(isFromDynamicQuorum)
  if (!canLead(core, leaderId) || (isStatic && !core.voters.hasId(leaderId))) return 'INVALID_REQUEST'
  if (epoch === core.epoch && core.leaderId !== NO_NODE && core.leaderId !== leaderId) return 'INVALID_REQUEST'
  return null
}

/**
 * The leader resigns and names its successors. The first becomes a candidate immediately, without a pre-vote; the others wait according to
 * their rank.
 */
export function onEndQuorumEpoch(core: RaftCore, now: Millis, ticket: Ticket, request: EndQuorumEpochRequest): void {
  const past = request.epoch < core.epoch
  const error = past ? 'FENCED_LEADER_EPOCH' : leaderError(core, request.epoch, request.leaderId, request.preferredCandidates)
  if (error === null) {
    learn(core, now, request.epoch, request.leaderId)
    if (core.leaderId === request.leaderId && !core.leaderEnded) onLeaderResigned(core, now, request.preferredCandidates)
  }
  core.reply(ticket, { kind: 'endQuorumEpoch', ...core.replyHeader(error ?? 'NONE') })
}

function onLeaderResigned(core: RaftCore, now: Millis, preferred: readonly ReplicaKey[]): void {
  const place = preferred.findIndex((candidate) => candidate.id === core.local.id)
  const rank = place < 0 ? preferred.length : place
  onLeaderEnded(core, now + rank * core.timing.refusedPauseMaxMs + core.between(0, core.timing.refusedPauseMinMs), now)
  if (place === 0 && core.canBeCandidate && core.survey === null) becomeCandidate(core, now)
}

// --- leader liveness ---

export function onLeaderContact(core: RaftCore, role: RaftCore['role'], now: Millis): void {
  if (role.kind !== 'follower') return
  core.lostElections = 0
  core.deferredSince = null
  role.lastContactAt = now
  role.leaderRefused = false
  if (core.canBeCandidate) role.electionAt = followerElectionAt(core, now)
}

/** A fetch can turn an observer into a voter, or a voter into an observer. */
export function updateElectionTimer(core: RaftCore, role: Follower): void {
  if (!core.canBeCandidate) role.electionAt = NEVER
  else if (role.electionAt === NEVER) role.electionAt = followerElectionAt(core, role.lastContactAt)
}

/** The leader refused a connection, so start an election soon instead of after the fetch timeout. Pre-vote makes a false alarm harmless. */
export function onLeaderRefused(core: RaftCore, now: Millis): void {
  const role = core.role
  if (role.kind !== 'follower') return
  role.leaderRefused = true
  const soon = now + core.between(core.timing.refusedPauseMinMs, core.timing.refusedPauseMaxMs)
  if (core.canBeCandidate) role.electionAt = Math.min(role.electionAt, soon)
}

/** The timer of the current role was set before the write showed how slow the disks are. */
export function onSlowWrite(core: RaftCore, now: Millis, delayMs: Millis): void {
  const { role } = core
  core.timeouts.adaptive.raise(now, 2 * delayMs)
  const extensionMs = Math.min(delayMs, core.timing.adaptiveTimeoutMaxMs)
  core.voteReservedUntil = now + Math.min(extensionMs, core.timing.requestTimeoutMs)
  if (role.kind === 'unattached') role.electionAt += extensionMs
  else if (role.kind === 'candidate') role.deadline += extensionMs
}

export function onElectionTimer(core: RaftCore, now: Millis): void {
  const role = core.role
  if (role.kind === 'unattached' && now >= role.electionAt) becomeProspective(core, now)
  else if (role.kind === 'follower' && now >= role.electionAt) becomeProspective(core, now)
  else if ((role.kind === 'prospective' || role.kind === 'candidate') && now >= role.deadline) onElectionLost(core, now)
}
