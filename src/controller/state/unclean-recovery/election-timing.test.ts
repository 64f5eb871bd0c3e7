import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../../base/prng.ts'
import { NEVER } from '../../../base/units.ts'
import { compareLogs, type Comparison } from './compare-logs.ts'
import { assertPromise, noTimers, type Replica, timeElection, type Timers, type Timing, type TimingFacts } from './election-timing.ts'

/** What has become of a replica after a power loss. All were in sync, except the two that are stale. */
const fates = ['intact', 'stale', 'unreadable', 'replaced', 'Kafka', 'starting', 'down', 'stale and down'] as const
type Fate = (typeof fates)[number]

interface World extends Pick<TimingFacts, 'isEnabled' | 'waitMs' | 'allowsUnclean'> {
  readonly replicas: readonly Fate[]
  readonly isDurable: boolean
}

const defaults = { isDurable: true, isEnabled: true, waitMs: 30_000, allowsUnclean: false }

/** The running brokers have first reported at time 0. */
function factsOf(world: World, now: number): TimingFacts {
  const brokers = (...kinds: Fate[]): number[] => world.replicas.flatMap((it, broker) => (kinds.includes(it) ? broker : []))
  const inSync = brokers('intact', 'unreadable', 'Kafka', 'starting', 'down')
  const reported = brokers('intact', 'stale', 'replaced')
  const reporters = [...reported, ...brokers('unreadable')]
  const finished = now >= 5_000 ? reporters : []
  const comparison = compareLogs({
    replicas: brokers(...fates),
    logs: reported.map((broker) => ({
      broker,
      startOffset: 0,
      endOffset: 9,
      lastEpoch: 0,
      previousEpoch: -1,
      previousEndOffset: 0,
      highestEpoch: 0,
      isDamaged: false,
      minIsr: 2,
    })),
    lastIsr: { complete: world.isDurable ? inSync : [], presumed: [], isInDoubt: false },
    tracksLastIsr: world.isDurable,
    leaderEpoch: 1,
    lossyEpoch: -1,
    isRecovering: false,
    minIsr: 2,
    withoutDirectory: brokers('replaced'),
    finished,
    preferred: undefined,
  })
  const replicas = world.replicas.map((fate, broker): Replica => {
    const isAwaited = !reported.includes(broker)
    if (reporters.includes(broker)) return { broker, isAwaited, status: 'active', reporting: now >= 5_000 ? 'finished' : 'begun' }
    if (fate === 'Kafka') return { broker, isAwaited, status: 'active', reporting: 'none' }
    return { broker, isAwaited, status: fate === 'starting' ? 'starting' : 'down', reporting: 'none' }
  })
  return { ...world, now, replicas, comparison, hasInSyncDirectory: inSync.length > 0, hasAllDirectories: brokers('replaced').length === 0 }
}

/** Runs a round at each time, and returns the situations. */
function rounds(...facts: readonly TimingFacts[]): readonly Timing[] {
  let timers = noTimers
  return facts.map((it) => {
    const result = timeElection(it, timers)
    timers = result.timers
    return result.timing
  })
}

const situations = (...facts: readonly TimingFacts[]): readonly string[] => rounds(...facts).map((it) => it.situation)
const times = [0, 4_999, 5_000, 29_999, 30_000, 299_999, 300_000, 1e9]

/** The table of "A partition without a leader" in docs/operations/recovery.md. */
function documentedWait({ replicas, isDurable, isEnabled, waitMs, allowsUnclean }: World): number {
  const count = (...kinds: Fate[]): number => replicas.filter((it) => kinds.includes(it)).length
  const intact = isDurable ? count('intact') : 0
  const back = count('intact', 'stale', 'unreadable', 'replaced')
  const mayLose = intact === 0 || (intact === 1 && count('Kafka', 'starting', 'down') > 0)
  if (mayLose && !isEnabled) return NEVER
  if (count('intact', 'stale', 'replaced') === replicas.length)
    return count('intact') > 0 && !(mayLose && count('replaced') > 0) ? 0 : NEVER
  if (mayLose && !allowsUnclean) return NEVER
  if (intact === 0 || back < replicas.length / 2 || waitMs < 0) return NEVER
  if (mayLose || count('starting') > 0 || count('intact', 'stale') < replicas.length / 2) return 300_000
  return back === replicas.length ? 5_000 : 30_000
}

/** Adds two exceptions to that table: topics that allow unclean elections, and Kafka brokers. */
function documentedElection(world: World): readonly [at: number, situation: string] {
  const has = (...kinds: Fate[]): boolean => world.replicas.some((it) => kinds.includes(it))
  const waitMs = documentedWait(world)
  const isSilent = has('unreadable', 'Kafka')
  const mayBeUnclean = world.isEnabled && world.allowsUnclean
  if (waitMs > 5_000 && mayBeUnclean && !isSilent && has('intact', 'stale', 'replaced')) return [5_000, 'unclean-allowed']
  if (waitMs !== NEVER) return [waitMs, waitMs === 0 ? 'all-reported' : 'wait-expired']
  if (mayBeUnclean && isSilent) return [5_000, 'unclean-without-logs']
  return world.isEnabled && has('Kafka') ? [5_000, 'cannot-report'] : [NEVER, 'waiting']
}

/** The order of the replicas does not matter. */
function combinations(size: number, from: readonly Fate[] = fates): readonly (readonly Fate[])[] {
  return size === 0 ? [[]] : from.flatMap((first, at) => combinations(size - 1, from.slice(at)).map((rest) => [first, ...rest]))
}

test('with up to four replicas in any state, and any settings, the election comes exactly when the manual says', () => {
  const seen = new Set<string>()
  for (const replicas of [1, 2, 3, 4].flatMap((size) => combinations(size))) {
    for (let bits = 0; bits < 16; bits += 1) {
      const isSet = (bit: number): boolean => (bits & bit) !== 0
      const world = { replicas, isDurable: isSet(1), isEnabled: isSet(2), allowsUnclean: isSet(4), waitMs: isSet(8) ? 30_000 : -1 }
      const timings = rounds(...times.map((now) => factsOf(world, now)))
      const first = timings.findIndex((it) => it.situation !== 'waiting')
      const situation = timings[first]?.situation ?? 'waiting'
      assert.deepEqual([times[first] ?? NEVER, situation], documentedElection(world), JSON.stringify(world))
      seen.add(situation)
    }
  }
  assert.equal(seen.size, 6)
})

const twoOfThree: World = { ...defaults, replicas: ['intact', 'intact', 'down'] }

test('a waiting partition names the time of its election', () => {
  assert.deepEqual(rounds(factsOf(twoOfThree, 100)), [{ situation: 'waiting', until: 30_100 }])
})

test('a wait below five seconds also applies to an unreadable log, and a wait of 0 elects at once', () => {
  const world: World = { ...defaults, replicas: ['intact', 'intact', 'unreadable'], waitMs: 2_000 }
  assert.deepEqual(situations(factsOf(world, 5_000), factsOf(world, 7_000)), ['waiting', 'wait-expired'])
  assert.deepEqual(situations(factsOf({ ...twoOfThree, waitMs: 0 }, 0)), ['wait-expired'])
})

test('the wait starts again when the reports have not sufficed for a while', () => {
  const minority: World = { ...defaults, replicas: ['intact', 'down', 'down'] }
  const timings = rounds(factsOf(twoOfThree, 0), factsOf(minority, 10_000), factsOf(twoOfThree, 30_000))
  assert.deepEqual(timings.at(-1), { situation: 'waiting', until: 60_000 })
})

test('a broker that cannot report ends no wait for the in-sync volumes, or for another replica', () => {
  const world: World = { ...defaults, isDurable: false, replicas: ['Kafka', 'down'] }
  const unmounted = (now: number) => ({ ...factsOf(world, now), hasInSyncDirectory: false })
  assert.deepEqual(situations(unmounted(0), unmounted(5_000)), ['waiting', 'waiting'])
  const withoutLog = (now: number) => {
    const facts = factsOf(world, now)
    return { ...facts, replicas: facts.replicas.map((it) => ({ ...it, isAwaited: it.broker === 1 })) }
  }
  assert.deepEqual(situations(withoutLog(0), withoutLog(5_000)), ['waiting', 'waiting'])
})

function comparisonIn(facts: TimingFacts): Comparison {
  assert.ok(facts.comparison !== null)
  return facts.comparison
}

/** All have reported, and the winner must delete records. */
function deleting(now: number, winner = 0): TimingFacts {
  const facts = factsOf({ ...defaults, replicas: ['intact', 'intact', 'intact'] }, now)
  const comparison = comparisonIn(facts)
  return { ...facts, comparison: { ...comparison, best: { ...comparison.best, broker: winner }, startOffset: 3 } }
}

test('a winner has five seconds to delete records, from the time that the election is due', () => {
  const expected = ['waiting', 'winner-deletes', 'winner-deletes', 'all-reported']
  assert.deepEqual(situations(factsOf(twoOfThree, 0), deleting(10_000), deleting(14_999), deleting(15_000)), expected)
  assert.deepEqual(situations({ ...deleting(0), isEnabled: false }), ['winner-deletes'])
})

test('the time to delete records starts again for another winner, and after an interruption', () => {
  assert.equal(situations(deleting(0, 2), deleting(5_000, 1)).at(-1), 'winner-deletes')
  assert.equal(situations(deleting(0), factsOf(twoOfThree, 1_000), deleting(5_000)).at(-1), 'winner-deletes')
})

test('no facts or timers break the assertions, however inconsistent', () => {
  const random = new Prng(1)
  const time = (): number => random.pick([...times, NEVER])
  for (let round = 0; round < 5_000; round += 1) {
    const world = { ...defaults, isDurable: random.chance(0.8), replicas: [0, 1, 2].map(() => random.pick(fates)) }
    const replicas = [0, 1, 2, 7].slice(random.below(5)).map((broker): Replica => ({
      broker,
      status: random.pick(['active', 'starting', 'down']),
      reporting: random.pick(['none', 'begun', 'finished']),
      isAwaited: random.chance(0.5),
    }))
    const settings = {
      isEnabled: random.chance(0.7),
      allowsUnclean: random.chance(0.3),
      waitMs: random.pick([-1, 0, 1, 30_000, 2 ** 31 - 1]),
    }
    const facts = {
      ...factsOf(world, random.pick(times)),
      ...settings,
      replicas,
      hasInSyncDirectory: random.chance(0.8),
      hasAllDirectories: random.chance(0.8),
    }
    assert.doesNotThrow(() => timeElection(facts, { ...noTimers, askedAt: time(), sufficientAt: time() }))
  }
})

test('the assertions refuse an election that comes too early, or that the settings forbid', () => {
  const started: Timers = { ...noTimers, askedAt: 0, sufficientAt: 0 }
  const elect = (world: World, now: number) => () => {
    const facts = factsOf(world, now)
    assertPromise({ situation: 'wait-expired', comparison: comparisonIn(facts) }, started, facts)
  }
  const lossy: World = { ...defaults, replicas: ['intact', 'down'] }
  assert.throws(elect({ ...lossy, isEnabled: false }, 1e9), /needs unclean recovery/)
  assert.throws(elect(lossy, 1e9), /an absent replica may hold/)
  assert.throws(elect({ ...defaults, isDurable: false, replicas: ['intact', 'replaced'] }, 1e9), /an absent replica may hold/)
  assert.throws(elect(twoOfThree, 4_999), /needs a timeout/)
  assert.throws(elect({ ...twoOfThree, waitMs: -1 }, 1e9), /needs a timeout/)
  assert.throws(elect({ ...lossy, allowsUnclean: true }, 4_999), /needs a timeout/)
  assert.throws(elect({ ...defaults, allowsUnclean: true, replicas: ['replaced'] }, 0), /needs a timeout/)
})
