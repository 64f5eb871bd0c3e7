import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { DirectoryLatency, LatencyReport } from '../../../protocol/latency-report.ts'
import { findSlowness, hasRecovered } from './compare-with-peers.ts'

const steady = (ms: number): readonly number[] => [ms, ms, ms, ms, ms]
const disk = (changes: Partial<DirectoryLatency>) => ({
  directories: [{ path: '/d', bytesPerSecond: 1e6, appendMs: steady(0), syncMs: steady(1), isDurable: false, isSlow: false, ...changes }],
})
const links = (brokers: readonly number[], ms: number) => ({
  links: brokers.map((broker) => ({ broker, baselineMs: 1, roundTripMs: steady(ms) })),
})

/** The arguments for broker 1, beside two sound peers. */
function reports(changes: Partial<LatencyReport>): [LatencyReport, Map<number, LatencyReport>] {
  const sound = (...peers: number[]) => ({ loopDelayMs: steady(1), cpuWaitMs: steady(0), cpuCores: 0.1, ...disk({}), ...links(peers, 1) })
  const own = { ...sound(2, 3), ...changes }
  return [own, new Map([own, sound(1, 3), sound(1, 2)].map((it, at) => [at + 1, it]))]
}
const causeOf = (changes: Partial<LatencyReport>) => findSlowness(1, ...reports(changes))?.cause

test('a pause is not slowness', () => {
  assert.equal(causeOf(disk({ appendMs: [0, 900, 900, 900, 0] })), undefined)
  assert.equal(causeOf(disk({ appendMs: [900, 900, 900] })), undefined)
  assert.equal(causeOf(disk({ appendMs: [30, 30, 0, 30, 30] })), 'slow-disk')
})

test('a busier broker is not slow', () => {
  assert.equal(causeOf(disk({ appendMs: steady(30), bytesPerSecond: 50e6 })), undefined)
  assert.equal(causeOf({ cpuWaitMs: steady(60), cpuCores: 0.1 }), 'starved-cpu')
  assert.equal(causeOf({ cpuWaitMs: steady(60), cpuCores: 0.25 }), undefined)
  assert.equal(causeOf({ ...links([2, 3], 150), cpuCores: 0.9 }), undefined)
})

test('a delayed event loop is not reported as a slow link or disk', () => {
  assert.equal(causeOf(links([2, 3], 150)), 'slow-link')
  assert.equal(causeOf({ ...links([2, 3], 150), ...disk({ isDurable: true, syncMs: steady(150) }), loopDelayMs: steady(80) }), undefined)
})

test('recovery needs samples well below the limit', () => {
  const degradation = { broker: 1, cause: 'slow-disk', subject: '/d', figureMs: 30, peersMs: 0, outcome: 'demoted' } as const
  const results = [[], steady(4), steady(1)].map((appendMs) => hasRecovered(degradation, ...reports(disk({ appendMs }))))
  assert.deepEqual(results, [false, false, true])
})
