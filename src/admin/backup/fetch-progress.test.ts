// Reads modelled partitions whose true state is known, and compares the conclusions with it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { assertHasWaited, classifyFetch, classifyResult, type FetchFacts, type Step } from './fetch-progress.ts'

const second = 1_000
const waitMsMax = 600 * second
const fetchMs = 10 * second
const durations = [0, 0, 0, 20 * second, 300 * second, Infinity]

interface Truth {
  readonly content: 'batch' | 'empty-tail' | 'out-of-range' | 'diverged'
  /** A remote read returns nothing until this time. 0 for a local log. */
  readonly remoteUntil: number
  readonly failsUntil: number
  /** The first fetches ask for too few bytes, or time out. */
  readonly emptyFetches: number
  readonly wasAwaited: boolean
}

interface Scene {
  readonly partitions: readonly Truth[]
  readonly throttledUntil: number
  /** Other connections receive records until this time. */
  readonly othersReadUntil: number
}

interface Ending {
  readonly kind: 'copied' | 'exhausted' | 'restarted' | 'omitted' | 'failing' | 'throttled' | 'silent'
  readonly at: number
}

function sceneOf(random: Prng): Scene {
  const partitions = Array.from({ length: random.between(1, 5) }, (): Truth => {
    return {
      content: random.pick(['batch', 'batch', 'batch', 'empty-tail', 'out-of-range', 'diverged'] as const),
      remoteUntil: random.pick(durations),
      failsUntil: random.chance(0.3) ? random.pick(durations) : 0,
      emptyFetches: random.pick([0, 0, 2]),
      wasAwaited: random.chance(0.3),
    }
  })
  return { partitions, throttledUntil: random.pick([...durations, 900 * second]), othersReadUntil: random.pick([0, 900 * second]) }
}

function errorCodeOf({ content, failsUntil }: Truth, now: number): number {
  if (now < failsUntil) return ErrorCode.NOT_LEADER_OR_FOLLOWER
  return content === 'out-of-range' ? ErrorCode.OFFSET_OUT_OF_RANGE : ErrorCode.NONE
}

function hasRecords(truth: Truth, now: number, fetches: number): boolean {
  if (truth.content !== 'batch' || fetches <= truth.emptyFetches) return false
  return now >= Math.max(truth.remoteUntil, truth.failsUntil)
}

/** Fetches as `Copier` does, until each partition has ended. A response has capacity for one partition's records. */
function read({ partitions, throttledUntil, othersReadUntil }: Scene, seen: Set<string>): Map<Truth, Ending> {
  const endings = new Map<Truth, Ending>()
  let [advancedAt, receivedAt] = [0, -Infinity]
  for (let fetches = 1; endings.size < partitions.length; fetches += 1) {
    assert.ok(fetches < 1_000, 'every wait ends')
    const now = fetches * fetchMs
    const open = partitions.filter((it) => !endings.has(it))
    const isThrottled = now < throttledUntil
    const served = isThrottled ? undefined : open.find((it) => hasRecords(it, now, fetches))
    if (served !== undefined || now <= othersReadUntil) receivedAt = now
    const end = (truth: Truth, kind: Ending['kind']): Step => {
      endings.set(truth, { kind, at: now })
      return { kind: 'advanced' }
    }
    const steps = open.map((truth): Step => {
      const errorCode = errorCodeOf(truth, now)
      const hasDivergingEpoch = truth.content === 'diverged' && errorCode === ErrorCode.NONE
      const result = classifyResult({ errorCode, hasDivergingEpoch, fetches, responseBytes: served ? 1 : 0, isThrottled })
      seen.add(result)
      if (result === 'position-invalid') return end(truth, 'restarted')
      if (result === 'error') return { kind: 'failed', cause: new AdminError('NOT_LEADER_OR_FOLLOWER', 'No leader.') }
      if (truth === served) return end(truth, 'copied')
      if (result === 'exhausted-if-local' && now >= truth.remoteUntil) return end(truth, 'exhausted')
      return { kind: 'silent', wasAwaited: truth.wasAwaited }
    })
    const stalledMs = now - advancedAt
    const { kind } = classifyFetch({ steps, isThrottled, sinceRecordsMs: now - receivedAt, stalledMs, waitMsMax })
    seen.add(kind)
    if (kind === 'advancing' || kind === 'sharing-quota') advancedAt = now
    else if (kind === 'silent-too-long') for (const truth of open) end(truth, 'omitted')
    else if (stalledMs >= waitMsMax) for (const truth of open) end(truth, kind)
  }
  return endings
}

function check(scene: Scene, truth: Truth, { kind, at }: Ending): void {
  const expected = { batch: 'copied', 'empty-tail': 'exhausted', 'out-of-range': 'restarted', diverged: 'restarted' }[truth.content]
  if (kind === 'omitted') {
    assert.ok(at < truth.remoteUntil, 'only a partition whose remote read is outstanding is left out')
    assert.ok(at >= (truth.wasAwaited ? 30 * second : waitMsMax), 'it has had its wait')
  } else if (kind === 'failing') {
    assert.ok(scene.partitions.some((it) => at < it.failsUntil))
  } else if (kind === 'throttled') {
    assert.ok(at < scene.throttledUntil && at > scene.othersReadUntil, 'a quota fails only a run that receives nothing')
  } else {
    assert.equal(kind, expected)
  }
}

test('a partition is copied, passed or left out only as its true state allows, and every wait ends', () => {
  const seen = new Set<string>()
  for (let seed = 1; seed <= 1_500; seed += 1) {
    const scene = sceneOf(new Prng(seed))
    for (const [truth, ending] of read(scene, seen)) assert.doesNotThrow(() => check(scene, truth, ending), `seed ${seed}`)
  }
  const results = ['position-invalid', 'error', 'readable', 'exhausted-if-local']
  assert.deepEqual(seen, new Set([...results, 'advancing', 'sharing-quota', 'failing', 'throttled', 'silent', 'silent-too-long']))
})

const healthy: Truth = { content: 'batch', remoteUntil: 0, failsUntil: 0, emptyFetches: 0, wasAwaited: false }

function endingsOf(partitions: readonly Partial<Truth>[], scene: Partial<Scene> = {}): string[] {
  const truths = partitions.map((it) => ({ ...healthy, ...it }))
  const endings = read({ partitions: truths, throttledUntil: 0, othersReadUntil: 0, ...scene }, new Set())
  return truths.map((it) => `${endings.get(it)?.kind} after ${(endings.get(it)?.at ?? 0) / second} s`)
}

test('an empty tail is passed with the third fetch', () => {
  assert.deepEqual(endingsOf([{ content: 'empty-tail' }]), ['exhausted after 30 s'])
})

test('a silent remote tier gets the whole wait once, and then the wait of one fetch', () => {
  assert.deepEqual(endingsOf([{ remoteUntil: Infinity }]), ['omitted after 600 s'])
  assert.deepEqual(endingsOf([{ remoteUntil: Infinity, wasAwaited: true }]), ['omitted after 30 s'])
})

test('a partition gets its whole wait although it shares its fetches with one that has had it', () => {
  const endings = endingsOf([{ remoteUntil: Infinity, wasAwaited: true }, { remoteUntil: 300 * second }])
  assert.deepEqual(endings, ['omitted after 330 s', 'copied after 300 s'])
})

test('a partition that advances starts the wait again for the others', () => {
  assert.deepEqual(endingsOf([{ remoteUntil: 500 * second }, { remoteUntil: 900 * second }]), ['copied after 500 s', 'copied after 900 s'])
})

test('the wait for a quota begins a minute after the run last received records', () => {
  assert.deepEqual(endingsOf([{}], { throttledUntil: Infinity, othersReadUntil: 100 * second }), ['throttled after 750 s'])
})

test('no combination of facts breaks an assertion, and a failing fetch reports its error', () => {
  const random = new Prng(1)
  const cause = new AdminError('UNKNOWN_SERVER_ERROR', 'Failed.')
  const time = (): number => random.pick([-Infinity, -1, 0, 1, 30 * second, waitMsMax, Infinity])
  for (let count = 0; count < 5_000; count += 1) {
    const choices: Step[] = [{ kind: 'advanced' }, { kind: 'failed', cause }, { kind: 'silent', wasAwaited: random.chance(0.5) }]
    const facts: FetchFacts = {
      steps: Array.from({ length: random.below(3) }, () => random.pick(choices)),
      isThrottled: random.chance(0.3),
      sinceRecordsMs: time(),
      stalledMs: time(),
      waitMsMax: time(),
    }
    const situation = classifyFetch(facts)
    if (situation.kind === 'failing') assert.equal(situation.cause, cause)
  }
})

test('the assertion refuses to leave out a partition that is throttled, not silent, or has not had its wait', () => {
  const facts = {
    steps: [{ kind: 'silent', wasAwaited: false }],
    isThrottled: false,
    sinceRecordsMs: 0,
    stalledMs: 5,
    waitMsMax: 5,
  } as const
  const check = (fields: Partial<FetchFacts>) => assertHasWaited({ ...facts, ...fields }, { kind: 'silent-too-long' })
  check({})
  assert.throws(() => check({ isThrottled: true }), /quota/)
  assert.throws(() => check({ steps: [{ kind: 'advanced' }] }), /only silent/)
  assert.throws(() => check({ stalledMs: 4 }), /whole wait/)
})
