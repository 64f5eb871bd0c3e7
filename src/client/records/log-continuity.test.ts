// A consumer reads a part of a log, the log is damaged, and a model broker serves the next fetch. The result is compared with the two logs.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { type Epoch, NO_EPOCH, type Offset } from '../../base/units.ts'
import { ReadEpochs } from '../../network/client/read-epochs.ts'
import { ErrorCode, isRetriable } from '../../protocol/errors.ts'
import { assertContinuity, classifyFetch, type Continuity, type EpochEnd, type FetchFacts, type Lookups } from './log-continuity.ts'

/** Each batch has one record, and is identified by its object. */
interface Log {
  readonly batches: readonly { readonly epoch: Epoch }[]
  readonly startOffset: Offset
  readonly leaderEpoch: Epoch
}

interface World {
  readonly before: Log
  readonly damage: 'none' | 'retention' | 'failover' | 'recreation'
  readonly after: Log
  readonly position: Offset
  /** A commit has the last record's epoch, the leader's, or none. */
  readonly start: 'fetched' | 'commit' | 'commit by leader' | 'bare commit'
  readonly hasGap: boolean
  readonly hasTopicIds: boolean
  readonly epochs: 'in fetch' | 'by lookup' | 'in metadata' | 'only in batches'
  readonly sampleOffset: Offset | null
  readonly trouble: 'none' | 'fetch fails' | 'lookups fail' | 'leader moves' | 'leader vanishes'
}

const noEpochEnd: EpochEnd = { epoch: NO_EPOCH, endOffset: -1 }

function newLog(prng: Prng): Log {
  let epoch = prng.below(2)
  const batches = Array.from({ length: prng.below(5) }, () => ({ epoch: (epoch += Number(prng.chance(0.3))) }))
  return { batches, startOffset: 0, leaderEpoch: epoch + prng.below(2) }
}

function newBatches(length: number, epoch: Epoch): Log['batches'] {
  return Array.from({ length }, () => ({ epoch }))
}

function damaged(prng: Prng, log: Log, damage: World['damage']): Log {
  if (damage === 'recreation') return newLog(prng)
  const leaderEpoch = log.leaderEpoch + (damage === 'failover' ? 1 : 0)
  const kept = damage === 'failover' ? log.batches.slice(0, prng.between(0, log.batches.length)) : log.batches
  // The new leader may have records of an earlier epoch that the old one never had.
  const keptEpoch = kept.at(-1)?.epoch ?? 0
  const ownCount = keptEpoch < (log.batches[kept.length]?.epoch ?? 0) ? prng.below(4) : 0
  const batches = [...kept, ...newBatches(ownCount, keptEpoch), ...newBatches(prng.below(4), leaderEpoch)]
  return { batches, startOffset: damage === 'retention' ? prng.between(0, batches.length) : 0, leaderEpoch }
}

function newWorld(prng: Prng): World {
  const before = newLog(prng)
  const damage = prng.pick(['none', 'retention', 'failover', 'recreation'] as const)
  const position = prng.between(0, before.batches.length)
  const start = prng.pick(['fetched', 'fetched', 'commit', 'commit by leader', 'bare commit'] as const)
  const hasTopicIds = prng.chance(0.4)
  const hasSample = !hasTopicIds && position > 0 && prng.chance(0.6)
  return {
    before,
    damage,
    after: damaged(prng, before, damage),
    position,
    start,
    hasGap: start !== 'fetched' || damage === 'recreation' || prng.chance(0.5),
    hasTopicIds,
    epochs: prng.pick(['in fetch', 'by lookup', 'in metadata', 'only in batches'] as const),
    sampleOffset: hasSample ? prng.below(position) : null,
    trouble: prng.chance(0.7) ? 'none' : prng.pick(['fetch fails', 'lookups fail', 'leader moves', 'leader vanishes'] as const),
  }
}

function readEpochs({ before, position, start }: World): ReadEpochs {
  const epochs = new ReadEpochs()
  const read = before.batches.slice(0, position)
  if (start === 'fetched') read.forEach((it, offset) => epochs.onBatch(it.epoch, offset))
  if (start === 'commit') epochs.onBatch(read.at(-1)?.epoch ?? NO_EPOCH, position - 1)
  if (start === 'commit by leader') epochs.onBatch(before.leaderEpoch, position - 1)
  return epochs
}

/** OffsetForLeaderEpoch (KIP-279). */
function epochEndIn({ batches, leaderEpoch }: Log, epoch: Epoch): EpochEnd {
  if (epoch > leaderEpoch) return noEpochEnd
  if (epoch === leaderEpoch) return { epoch, endOffset: batches.length }
  const upTo = batches.filter((it) => it.epoch <= epoch)
  return { epoch: upTo.at(-1)?.epoch ?? epoch, endOffset: upTo.length }
}

function fetchFrom(world: World): Pick<FetchFacts, 'errorCode' | 'hasRecords' | 'nextBatchEpoch' | 'divergingEpoch'> {
  const { after, position } = world
  const empty = { errorCode: ErrorCode.NONE, hasRecords: false, nextBatchEpoch: NO_EPOCH, divergingEpoch: noEpochEnd }
  if (world.trouble === 'fetch fails') return { ...empty, errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER }
  const { latest } = readEpochs(world)
  const end = world.epochs === 'in fetch' && latest >= 0 ? epochEndIn(after, latest) : noEpochEnd
  if (end.epoch >= 0 && (end.epoch < latest || end.endOffset < position)) return { ...empty, divergingEpoch: end }
  if (position < after.startOffset || position > after.batches.length) return { ...empty, errorCode: ErrorCode.OFFSET_OUT_OF_RANGE }
  const next = after.batches[position]
  return next === undefined ? empty : { ...empty, hasRecords: true, nextBatchEpoch: next.epoch }
}

function sampleVerdict({ before, after, sampleOffset }: World): 'same' | 'other' | 'unknown' {
  if (sampleOffset === null || sampleOffset < after.startOffset || sampleOffset >= after.batches.length) return 'unknown'
  return after.batches[sampleOffset] === before.batches[sampleOffset] ? 'same' : 'other'
}

function lookupsIn(world: World, leaderEpoch: Epoch): Required<Lookups> {
  const { trouble } = world
  const errorCode = trouble === 'lookups fail' ? ErrorCode.KAFKA_STORAGE_ERROR : ErrorCode.NONE
  const present = { id: 0, epoch: leaderEpoch + (trouble === 'leader moves' ? 1 : 0), errorCode: ErrorCode.NONE }
  return {
    leader: trouble === 'leader vanishes' ? { id: -1, epoch: leaderEpoch, errorCode: ErrorCode.LEADER_NOT_AVAILABLE } : present,
    epochEnd: world.epochs === 'by lookup' ? { ...epochEndIn(world.after, readEpochs(world).latest), errorCode } : null,
    sampleCheck: { errorCode, verdict: sampleVerdict(world) },
  }
}

const lookupNames = { 'needs-leader': 'leader', 'needs-epoch-end': 'epochEnd', 'needs-sample-check': 'sampleCheck' } as const

/** Serves the lookups until there is a result. */
function settle(factsWith: (lookups: Lookups) => FetchFacts, all: Required<Lookups>): { result: Continuity; asked: string[] } {
  const asked: string[] = []
  for (let lookups: Lookups = {}; ;) {
    const result = classifyFetch(factsWith(lookups))
    const { type } = result
    if (type !== 'needs-leader' && type !== 'needs-epoch-end' && type !== 'needs-sample-check') return { result, asked }
    assert.ok(!asked.includes(type), 'a lookup is repeated')
    asked.push(type)
    lookups = { ...lookups, [lookupNames[type]]: all[lookupNames[type]] }
  }
}

function ask(world: World) {
  const { before, position, hasTopicIds } = world
  const leaderEpoch = world.epochs === 'only in batches' ? NO_EPOCH : world.after.leaderEpoch
  const response = fetchFrom(world)
  const isNewId = hasTopicIds && world.damage === 'recreation'
  const withoutSample = hasTopicIds ? 'none' : 'wanted'
  const factsWith = (lookups: Lookups): FetchFacts => ({
    fetchOffset: position,
    leaderEpoch,
    readEpoch: readEpochs(world).latest,
    lastBatchEpoch: world.start === 'fetched' ? (before.batches[position - 1]?.epoch ?? NO_EPOCH) : NO_EPOCH,
    hasGap: world.hasGap,
    isSameTopicId: !isNewId || lookups.leader === undefined,
    sample: world.sampleOffset === null ? withoutSample : 'kept',
    brokerComparesEpochs: world.epochs === 'in fetch',
    lookups,
    ...response,
  })
  return { ...settle(factsWith, lookupsIn(world, leaderEpoch)), response }
}

/** Whether the promise covers the damage of a log that lacks records that were read. */
function hasEvidence(world: World): boolean {
  const { before, after, position, damage, epochs, start } = world
  if (damage === 'recreation' && world.hasTopicIds) return true
  if (damage === 'failover' && start !== 'bare commit' && (epochs === 'in fetch' || epochs === 'by lookup')) return true
  if (world.hasGap && sampleVerdict(world) === 'other') return true
  const next = after.batches[position]
  if (next === undefined || sampleVerdict(world) === 'same') return false
  if (start === 'fetched' && next.epoch < (before.batches[position - 1]?.epoch ?? NO_EPOCH)) return true
  return epochs !== 'only in batches' && after.leaderEpoch < readEpochs(world).latest
}

function checkSafety(world: World, { result, response }: ReturnType<typeof ask>, sharedEnd: Offset): void {
  const { type } = result
  const passesResponse = ['same-log', 'idle', 'needs-first-sample', 'fetch-failed'].includes(type)
  if (world.hasTopicIds && world.damage === 'recreation') assert.ok(!['same-log', 'truncated', 'other-log', 'out-of-range'].includes(type))
  if (sharedEnd < world.position && hasEvidence(world)) assert.ok(!(passesResponse && response.hasRecords), 'skips records')
  if (world.hasGap && sampleVerdict(world) === 'other') assert.notEqual(type, 'same-log')
  if (response.errorCode !== ErrorCode.NONE) assert.ok(type === 'fetch-failed' || !passesResponse)
  // A commit has only its last epoch, and so cannot show where the epoch before it ended.
  const knowsEpochs = world.start === 'fetched' || world.after.batches[sharedEnd]?.epoch === world.after.leaderEpoch
  if (result.type === 'truncated' && world.damage === 'failover' && knowsEpochs)
    assert.ok(readEpochs(world).divergingOffset(result.divergingEpoch) <= sharedEnd, 'does not go back far enough')
}

/** A former leader or a failed lookup decides nothing. */
function checkTrouble(world: World, { result: { type }, response, asked }: ReturnType<typeof ask>): void {
  const isDeposed = world.trouble === 'leader moves' || world.trouble === 'leader vanishes'
  if (isDeposed && (world.hasGap || !response.hasRecords))
    assert.ok(!['other-log', 'out-of-range'].includes(type), "follows a former leader's log")
  if (isDeposed && response.divergingEpoch.epoch >= 0) assert.equal(type, 'unverified')
  const hasFailedLookup = asked.includes('needs-sample-check') || (asked.includes('needs-epoch-end') && world.epochs === 'by lookup')
  if (world.trouble === 'lookups fail' && hasFailedLookup) assert.equal(type, 'unverified')
}

/** Each refusal and each request has a cause. */
function checkCauses(world: World, { result, asked }: ReturnType<typeof ask>): void {
  const { damage, position, trouble } = world
  if (result.type === 'unverified') assert.ok(trouble !== 'none' && isRetriable(result.errorCode))
  if (result.type === 'other-topic') assert.equal(damage, 'recreation')
  if (asked.includes('needs-sample-check')) assert.notEqual(world.sampleOffset, null)
  if (asked.includes('needs-epoch-end')) assert.notEqual(readEpochs(world).latest, NO_EPOCH)
  if (result.type === 'needs-first-sample') assert.ok(position > 0 && !world.hasTopicIds && world.sampleOffset === null)
}

function checkProgress(world: World, { result, response, asked }: ReturnType<typeof ask>, sharedEnd: Offset): void {
  const { damage, position, trouble } = world
  if (trouble !== 'none' || damage === 'recreation') return
  const hasEpochs = world.start === 'fetched' && (world.epochs === 'in fetch' || world.epochs === 'by lookup')
  if (sharedEnd < position) {
    // The whole log is read again only if the epochs cannot show the truncation.
    if (hasEpochs && (response.hasRecords || response.errorCode !== ErrorCode.NONE)) assert.equal(result.type, 'truncated')
    return
  }
  assert.notEqual(result.type, 'other-log')
  // The leader's epoch in a commit may have no record, and then looks truncated. That repeats at most one record.
  if (result.type === 'truncated') return assert.equal(world.start, 'commit by leader')
  if (position < world.after.startOffset) return assert.equal(result.type, 'out-of-range')
  if (response.hasRecords || !world.hasGap || world.sampleOffset !== null) assert.equal(result.type, 'same-log')
  else assert.equal(result.type, position > 0 && !world.hasTopicIds ? 'needs-first-sample' : 'idle')
  const isInOneEpoch = [NO_EPOCH, readEpochs(world).latest].includes(response.nextBatchEpoch)
  if (!world.hasGap && (isInOneEpoch || world.epochs === 'in fetch')) assert.deepEqual(asked, [])
}

test('a consumer skips no record that the evidence can reveal, and reads no intact log again', () => {
  const prng = new Prng(1)
  const reached = new Set<string>()
  for (let run = 0; run < 20_000; run += 1) {
    const world = newWorld(prng)
    const outcome = ask(world)
    const differsAt = world.before.batches.findIndex((it, offset) => it !== world.after.batches[offset])
    const sharedEnd = differsAt < 0 ? Infinity : differsAt
    for (const it of [...outcome.asked, outcome.result.type]) reached.add(it)
    try {
      checkSafety(world, outcome, sharedEnd)
      checkTrouble(world, outcome)
      checkCauses(world, outcome)
      checkProgress(world, outcome, sharedEnd)
    } catch (cause) {
      throw new Error(JSON.stringify({ world, outcome }), { cause })
    }
  }
  const harmless = ['fetch-failed', 'idle', 'needs-first-sample', 'unverified', 'other-topic']
  assert.deepEqual(reached, new Set([...harmless, ...Object.keys(lookupNames), 'truncated', 'other-log', 'out-of-range', 'same-log']))
})

test('inconsistent responses and lookups get a result, and fail no assertion', () => {
  const prng = new Prng(2)
  const number = (): number => prng.between(-2, 3)
  const code = (): number => prng.pick([0, 0, 0, ErrorCode.OFFSET_OUT_OF_RANGE, ErrorCode.UNKNOWN_SERVER_ERROR, 9_999])
  for (let run = 0; run < 10_000; run += 1) {
    const facts = {
      fetchOffset: number(),
      leaderEpoch: number(),
      readEpoch: number(),
      lastBatchEpoch: number(),
      hasGap: prng.chance(0.5),
      sample: prng.pick(['kept', 'wanted', 'none'] as const),
      errorCode: code(),
      hasRecords: prng.chance(0.5),
      nextBatchEpoch: number(),
      brokerComparesEpochs: prng.chance(0.5),
      divergingEpoch: prng.chance(0.7) ? noEpochEnd : { epoch: number(), endOffset: number() },
    }
    const { result } = settle((lookups) => ({ ...facts, lookups, isSameTopicId: prng.chance(0.9) }), {
      leader: { id: number(), epoch: prng.chance(0.7) ? facts.leaderEpoch : number(), errorCode: code() },
      epochEnd: { epoch: number(), endOffset: number(), errorCode: code() },
      sampleCheck: { errorCode: code(), verdict: prng.pick(['same', 'other', 'unknown'] as const) },
    })
    if (result.type === 'same-log') assert.equal(facts.errorCode, ErrorCode.NONE)
    if (result.type === 'truncated') assert.ok(result.divergingEpoch.epoch >= 0)
  }
})

/** A feed that keeps up, in epoch 1. */
const steady: FetchFacts = {
  fetchOffset: 5,
  leaderEpoch: 1,
  readEpoch: 1,
  lastBatchEpoch: 1,
  hasGap: false,
  isSameTopicId: true,
  sample: 'none',
  errorCode: ErrorCode.NONE,
  hasRecords: true,
  nextBatchEpoch: 1,
  brokerComparesEpochs: false,
  divergingEpoch: noEpochEnd,
  lookups: {},
}
const leader = { id: 0, epoch: 1, errorCode: ErrorCode.NONE }

test("a divergence in the leader's own epoch is another log, not a truncation", () => {
  const facts = { ...steady, hasRecords: false, divergingEpoch: { epoch: 1, endOffset: 3 }, lookups: { leader } }
  assert.equal(classifyFetch(facts).type, 'other-log')
})

test('a lower batch epoch is checked against the sample, also without a gap', () => {
  const facts = { ...steady, nextBatchEpoch: 0, sample: 'kept' } as const
  const resultWith = (verdict: 'same' | 'unknown') => classifyFetch({ ...facts, lookups: { sampleCheck: { errorCode: 0, verdict } } }).type
  assert.deepEqual([resultWith('same'), resultWith('unknown')], ['same-log', 'other-log'])
})

test('a leader that does not know the epoch proves no truncation', () => {
  const lookups = { epochEnd: { ...noEpochEnd, errorCode: ErrorCode.NONE } }
  assert.equal(classifyFetch({ ...steady, leaderEpoch: 2, nextBatchEpoch: 2, lookups }).type, 'same-log')
})

test('the assertions refuse a result that breaks the promise', () => {
  for (const [changes, type, message] of [
    [{}, 'idle', /without a check/],
    [{}, 'needs-first-sample', /without a check/],
    [{ isSameTopicId: false }, 'truncated', /own topic/],
    [{ isSameTopicId: false }, 'other-log', /own topic/],
    [{ isSameTopicId: false }, 'same-log', /topic and position/],
    [{ errorCode: ErrorCode.OFFSET_OUT_OF_RANGE }, 'same-log', /topic and position/],
    [{ hasGap: true }, 'same-log', /new metadata/],
  ] as const)
    assert.throws(() => assertContinuity({ ...steady, ...changes }, type), message)
})
