import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { agreedLimits, classify, type Limit, type Poll, type RetentionLimits, type Vote, withoutOutdatedVotes } from './agreed-limits.ts'

const right: RetentionLimits = {
  now: 1_000,
  retentionMs: 100,
  retentionBytes: 110,
  minCompactionLagMs: 120,
  deleteRetentionMs: 130,
  producerIdExpirationMs: 140,
  transactionalIdExpirationMs: 150,
  offsetsRetentionMs: 160,
  keepsReadableOffsets: false,
  deletedTopicRetentionMs: 170,
}
const limits = Object.keys(right).filter((it) => it !== 'now' && it !== 'keepsReadableOffsets') as Limit[]
const withLimits = (value: number): RetentionLimits => ({ ...right, ...Object.fromEntries(limits.map((it) => [it, value])) })
const wrongVotes = [{ ...right, now: 5_000 }, { ...right, now: 200 }, withLimits(0), withLimits(900), withLimits(-1), withLimits(2 ** 63)]

/** Broker 1 polls. */
function pollOf(isr: readonly number[], votes: readonly (RetentionLimits | Vote | 'fenced')[], facts: Partial<Poll> = {}): Poll {
  const asked = votes.flatMap((vote, at) =>
    vote === 'fenced' ? [] : [[at + 1, typeof vote === 'object' ? { metadataOffset: 0, configOffset: 0, ...vote } : vote] as const],
  )
  return { brokerId: 1, isr, votes: new Map(asked), elapsedMs: 0, hasSession: true, awaitsOthers: false, isDiskFull: false, ...facts }
}

/** What a broker does alone. `probe` is a timestamp, a size, or the time of a later cleaning. */
function deletes(vote: RetentionLimits, limit: Limit, probe: number): boolean {
  if (vote[limit] < 0) return false
  if (limit === 'retentionBytes') return probe > vote[limit]
  return limit === 'deleteRetentionMs' ? probe >= vote.now + vote[limit] : vote.now - probe >= vote[limit]
}

function drawPoll(prng: Prng): Poll {
  const drawVote = (): RetentionLimits => ({ ...prng.pick([right, ...wrongVotes]), now: prng.pick([200, 1_000, 1_001, 5_000]) })
  const votes = [drawVote(), ...[2, 3, 4, 5].map(() => prng.pick([drawVote(), drawVote(), 'silent', 'unable', 'fenced'] as const))]
  const isr = [1, 2, 3, 4, 5].filter(() => prng.chance(0.5))
  return pollOf(isr, votes, { hasSession: prng.chance(0.7), isDiskFull: prng.chance(0.2) })
}

test('data expires exactly if enough brokers would delete it alone', () => {
  const prng = new Prng(1)
  const probes = [0, 50, 150, 250, 400, 870, 950, 1_000, 1_200, 2_000, 4_870, 4_950, 5_200, 10_000]
  for (let round = 0; round < 3_000; round += 1) {
    const poll = drawPoll(prng)
    const agreed: RetentionLimits | null = agreedLimits(poll)
    if (agreed === null) continue
    const able = poll.isr.filter((id) => poll.votes.get(id) !== 'unable')
    const voted = [...poll.votes].flatMap(([id, vote]) => (typeof vote === 'object' ? [{ id, vote }] : []))
    const needed = poll.hasSession || poll.isDiskFull ? Math.min(2, voted.length) : voted.length
    for (const limit of limits) {
      for (const probe of probes) {
        if (limit === 'deleteRetentionMs' && probe < agreed.now) continue
        const willing = voted.filter((it) => deletes(it.vote, limit, probe))
        const hasMostOfIsr = able.length === 0 || willing.filter((it) => able.includes(it.id)).length * 2 > able.length
        assert.equal(deletes(agreed, limit, probe), hasMostOfIsr && willing.length >= needed, `round ${round}: ${limit} at ${probe}`)
      }
    }
  }
})

test('one wrong broker of three changes nothing, whichever broker polls', () => {
  for (const wrong of wrongVotes) {
    assert.deepEqual(agreedLimits(pollOf([1, 2, 3], [wrong, right, right])), right)
    assert.deepEqual(agreedLimits(pollOf([1, 2, 3], [right, right, wrong])), right)
  }
})

test('readable offsets expire only if most brokers set offsets.retention.minutes', () => {
  const unset = { ...right, keepsReadableOffsets: true }
  assert.equal(agreedLimits(pollOf([1, 2, 3], [right, unset, unset]))?.keepsReadableOffsets, true)
  assert.equal(agreedLimits(pollOf([1, 2, 3], [right, right, unset]))?.keepsReadableOffsets, false)
})

test('a slow poll does not shorten the retention of tombstones, and brings no other deletion forward', () => {
  const late = { ...right, now: 1_050 }
  const agreed = agreedLimits(pollOf([1, 2, 3], [{ ...withLimits(0), now: late.now }, right, late], { elapsedMs: 50 }))
  assert.deepEqual(agreed, late)
})

test('a limit near Long.MAX_VALUE means never', () => {
  assert.deepEqual(agreedLimits(pollOf([1], [withLimits(Number.MAX_SAFE_INTEGER)])), withLimits(-1))
  assert.deepEqual(agreedLimits(pollOf([1], [withLimits(2 ** 51)])), withLimits(2 ** 51))
})

test('a broker that lacks the latest change of a setting has no vote, unless it cannot catch up and a disk is full', () => {
  const raised = { ...withLimits(-1), metadataOffset: 9, configOffset: 5 }
  const at = (metadataOffset: number): Vote => ({ ...right, metadataOffset, configOffset: 0 })
  const limitsOf = (votes: readonly Vote[], facts: Partial<Poll> = {}) =>
    agreedLimits(withoutOutdatedVotes(pollOf([1, 2, 3], votes, facts)))
  assert.equal(limitsOf([raised, at(4), at(4)]), null)
  assert.equal(limitsOf([at(4), at(4), raised]), null)
  assert.equal(withoutOutdatedVotes(pollOf([1], [raised, at(4)])).votes.get(2), 'silent')
  assert.equal(limitsOf([raised, at(4), at(4)], { isDiskFull: true }), null)
  assert.equal(limitsOf([raised, at(4), at(4)], { hasSession: false }), null)
  assert.deepEqual(limitsOf([raised, at(5), at(5)]), right)
  assert.deepEqual(limitsOf([at(0), 'unable', 'unable']), right)
  assert.deepEqual(limitsOf([raised, at(4), at(4)], { isDiskFull: true, hasSession: false }), right)
})

const noSession = { hasSession: false }
const situations = {
  majority: {
    'two of three respond': pollOf([1, 2, 3], [right, 'silent', right]),
    'a replica outside the ISR polls': pollOf([2], [right, right]),
    'a sole replica has a second vote': pollOf([1], [right, 'silent', right]),
    'the ISR runs Kafka, and a second broker votes': pollOf([3], [right, right, 'unable']),
    'the disk is full, and the controller is down': pollOf([1, 2, 3], [right, right, 'silent'], { ...noSession, isDiskFull: true }),
  },
  alone: {
    'the cluster has one broker': pollOf([1], [right]),
    'the other replicas run Kafka': pollOf([1, 2, 3], [right, 'unable', 'unable']),
    'the disk of a sole replica is full': pollOf([1], [right, 'silent'], { ...noSession, isDiskFull: true }),
  },
  unanimous: {
    'the whole ISR responds': pollOf([1, 2], [right, right, 'silent'], noSession),
    'a sole replica has a second vote': pollOf([1], [right, right], noSession),
  },
  waiting: {
    'the ISR is empty': pollOf([], [right, right]),
    'this broker has no metadata': pollOf([2, 3], ['silent', right, right]),
    'two of four respond': pollOf([1, 2, 3, 4], [right, right, 'silent', 'silent']),
    'the other ISR member is fenced': pollOf([1, 2], [right, 'fenced']),
    'the other ISR member is silent, and the disk is full': pollOf([1, 2], [right, 'silent'], { isDiskFull: true }),
    'the second vote of a sole replica is late': pollOf([1], [right, 'silent']),
    'the other brokers have just been fenced': pollOf([1], [right], { awaitsOthers: true }),
    'a sole broker has no controller': pollOf([1], [right], noSession),
    'an ISR member is silent, and the controller is down': pollOf([1, 2, 3], [right, right, 'silent'], noSession),
    'an ISR member runs Kafka, and the controller is down': pollOf([1, 2, 3], [right, right, 'unable'], noSession),
  },
}

for (const [situation, polls] of Object.entries(situations))
  for (const [name, poll] of Object.entries(polls))
    test(`${situation}: ${name}`, () => {
      assert.equal(classify(poll), situation)
      assert.deepEqual(agreedLimits(poll), situation === 'waiting' ? null : right)
    })
