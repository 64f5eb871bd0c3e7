// The promise: data expires only if most in-sync replicas would delete it, by their own clocks and settings. One broker with a wrong clock,
// a wrong setting or outdated metadata therefore deletes nothing early, and among three it is outvoted either way (decision 0196).
//
// A broker that no other can check is trusted. So is a majority that is wrong in the same way.
import type { Millis, NodeId, Offset, Timestamp } from '../../base/units.ts'
import { assertMostAgree } from './agreement-invariant.ts'

/** A broker's clock, and its limits for one topic. A limit of -1 never deletes. */
export interface RetentionLimits {
  readonly now: Timestamp
  /** -1 unless `cleanup.policy` includes `delete`. So is `retentionBytes`. */
  readonly retentionMs: Millis
  readonly retentionBytes: number
  /** -1 unless `cleanup.policy` includes `compact`. */
  readonly minCompactionLagMs: Millis
  readonly deleteRetentionMs: Millis
  readonly producerIdExpirationMs: Millis
  readonly transactionalIdExpirationMs: Millis
  readonly offsetsRetentionMs: Millis
  /** `offsets.retention.minutes` is not set. */
  readonly keepsReadableOffsets: boolean
  readonly deletedTopicRetentionMs: Millis
}

export type Limit = Exclude<keyof RetentionLimits, 'now' | 'keepsReadableOffsets'>
export type AgeLimit = Exclude<Limit, 'retentionBytes' | 'deleteRetentionMs'>

export interface CastVote extends RetentionLimits {
  /** The last metadata that the broker has applied. */
  readonly metadataOffset: Offset
  /** That metadata has no change of a setting after this offset. */
  readonly configOffset: Offset
}

/** `silent`: the broker did not respond, or lacks the metadata. `unable`: it runs Kafka, and deletes alone. */
export type Vote = CastVote | 'silent' | 'unable'

export interface Poll {
  readonly brokerId: NodeId
  readonly isr: readonly NodeId[]
  /** The vote of each broker that was asked, and this broker's own. Fenced brokers are not asked. */
  readonly votes: ReadonlyMap<NodeId, Vote>
  /** The time since the first request for a vote. No vote is older. */
  readonly elapsedMs: Millis
  /** This broker has a session with the controller, so its ISR and its settings are recent. */
  readonly hasSession: boolean
  /** The brokers of all other hosts are fenced, but not for long yet. */
  readonly awaitsOthers: boolean
  /** The replica's log directory rejects appends. */
  readonly isDiskFull: boolean
}

export type Situation =
  /** Most of the ISR decides, and at least two brokers. */
  | 'majority'
  /** No other broker can vote, and the ISR needs none. */
  | 'alone'
  /** The ISR and the settings may be outdated, so one current broker must be able to stop any number of outdated ones. */
  | 'unanimous'
  | 'waiting'

/** At least `needed` of these votes must allow a deletion. */
interface Quorum {
  readonly votes: readonly RetentionLimits[]
  readonly needed: number
}

/** A limit above this, such as Long.MAX_VALUE, is a way to write "never". Below it, sums with timestamps are exact. */
const amountMax = 2 ** 51

/** An operator may just have raised a limit. A broker that lacks a change which another voter has applied must not outvote it. */
export function withoutOutdatedVotes(poll: Poll): Poll {
  // Without a controller, no broker can catch up.
  if (poll.isDiskFull && !poll.hasSession) return poll
  const latestChange = Math.max(...allVotes(poll).map((vote) => vote.configOffset))
  // Stryker disable next-line ConditionalExpression: a string has no offset, so the comparison is false for it too.
  const isOutdated = (vote: Vote): boolean => typeof vote === 'object' && vote.metadataOffset < latestChange
  return { ...poll, votes: new Map(Array.from(poll.votes, ([id, vote]) => [id, isOutdated(vote) ? 'silent' : vote])) }
}

export function classify(poll: Poll): Situation {
  // After a total outage, only the election shows which replicas count.
  if (poll.isr.length === 0 || votesOf(poll, [poll.brokerId]).length === 0) return 'waiting'
  // A full disk has stopped the writes of all its topics, which is worse than the risk of an outdated majority.
  return poll.hasSession || poll.isDiskFull ? classifyByMajority(poll) : classifyWithoutSession(poll)
}

function classifyByMajority(poll: Poll): Situation {
  const voters = votingIsr(poll)
  if (allVotes(poll).length === 1) return mayDecideAlone(poll) ? 'alone' : 'waiting'
  return votesOf(poll, voters).length >= majorityOf(voters) ? 'majority' : 'waiting'
}

/** Brokers that are silent, or that restart or register again after an outage, may well disagree. */
function mayDecideAlone(poll: Poll): boolean {
  if (votingIsr(poll).some((id) => id !== poll.brokerId)) return false
  if (poll.isDiskFull) return true
  return !poll.awaitsOthers && ![...poll.votes.values()].includes('silent')
}

/** An ISR member without a vote may be the new leader. */
function classifyWithoutSession(poll: Poll): Situation {
  const hasWholeIsr = votesOf(poll, poll.isr).length === poll.isr.length
  return hasWholeIsr && allVotes(poll).length > 1 ? 'unanimous' : 'waiting'
}

/** The limits that every replica may apply to its own segments. Null if nothing may be deleted now. */
export function agreedLimits(poll: Poll): RetentionLimits | null {
  const quorums = quorumsOf(poll)
  if (quorums === null) return null
  const now = highestAllowed(quorums, (vote) => vote.now)
  const age = (limit: AgeLimit): Millis => limitOf(now - highestAllowed(quorums, (vote) => expiredUntil(vote, limit)))
  const agreed: RetentionLimits = {
    now,
    retentionMs: age('retentionMs'),
    retentionBytes: limitOf(lowestAllowed(quorums, (vote) => amountOf(vote.retentionBytes))),
    minCompactionLagMs: age('minCompactionLagMs'),
    // The cleaner stores `now + deleteRetentionMs` with the tombstone, so here the clock that is behind is the dangerous one. The clock in a
    // vote falls behind while the poll waits for other votes, so each counts with the latest time that it can show by now.
    deleteRetentionMs: limitOf(lowestAllowed(quorums, (vote) => vote.now + poll.elapsedMs - now + amountOf(vote.deleteRetentionMs))),
    producerIdExpirationMs: age('producerIdExpirationMs'),
    transactionalIdExpirationMs: age('transactionalIdExpirationMs'),
    offsetsRetentionMs: age('offsetsRetentionMs'),
    keepsReadableOffsets: lowestAllowed(quorums, (vote) => Number(vote.keepsReadableOffsets)) > 0,
    deletedTopicRetentionMs: age('deletedTopicRetentionMs'),
  }
  assertMostAgree(poll, agreed)
  return agreed
}

/** Data with this timestamp or an earlier one has reached the limit. */
export function expiredUntil(limits: RetentionLimits, limit: AgeLimit): Timestamp {
  return limits.now - amountOf(limits[limit])
}

function quorumsOf(poll: Poll): readonly Quorum[] | null {
  const situation = classify(poll)
  const all = allVotes(poll)
  switch (situation) {
    case 'majority': {
      const voters = votingIsr(poll)
      // The second quorum matters for an ISR of one. A broker needs no records to have the right clock and settings.
      return [
        { votes: votesOf(poll, voters), needed: majorityOf(voters) },
        { votes: all, needed: 2 },
      ]
    }
    case 'alone':
    case 'unanimous':
      return [{ votes: all, needed: all.length }]
    case 'waiting':
      return null
  }
}

/** A lower value deletes more. Returns the lowest value that every quorum allows. */
function lowestAllowed(quorums: readonly Quorum[], valueOf: (vote: RetentionLimits) => number): number {
  const allowedBy = ({ votes, needed }: Quorum): number => votes.map(valueOf).sort((a, b) => a - b)[needed - 1] ?? -Infinity
  return Math.max(...quorums.map(allowedBy))
}

/** The same for values that delete more when they are higher. */
function highestAllowed(quorums: readonly Quorum[], valueOf: (vote: RetentionLimits) => number): number {
  return -lowestAllowed(quorums, (vote) => -valueOf(vote))
}

/** The limit as a number that compares correctly. */
export function amountOf(limit: number): number {
  return limit < 0 || limit > amountMax ? Infinity : limit
}

function limitOf(amount: number): number {
  return amount === Infinity ? -1 : Math.max(0, amount)
}

function votingIsr({ isr, votes }: Poll): readonly NodeId[] {
  return isr.filter((id) => votes.get(id) !== 'unable')
}

function majorityOf(voters: readonly NodeId[]): number {
  return voters.length === 0 ? 0 : Math.floor(voters.length / 2) + 1
}

function votesOf({ votes }: Poll, brokers: Iterable<NodeId>): readonly CastVote[] {
  return Array.from(brokers, (id) => votes.get(id)).filter((vote) => typeof vote === 'object')
}

function allVotes(poll: Poll): readonly CastVote[] {
  return votesOf(poll, poll.votes.keys())
}
