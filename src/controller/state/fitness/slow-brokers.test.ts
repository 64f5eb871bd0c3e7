import assert from 'node:assert/strict'
import { test } from 'node:test'
import { samplePeriodMs } from '../../../protocol/latency-report.ts'
import { SlowBrokers } from './slow-brokers.ts'

/** The causes after each of ten periods. Broker 1 waits 600 ms for the CPU. Its peers wait only when they probe, for `probeWaitMs`. */
function causes(probeWaitMs: number): readonly string[] {
  const slow = new SlowBrokers({ probationMsMax: 300_000, epochOf: () => 1, isNeeded: () => false })
  const waits = new Map([1, 2, 3].map((id) => [id, [0, 0, 0, 0, 0]]))
  return Array.from({ length: 10 }, (_unused, period) => {
    const now = period * samplePeriodMs
    for (const [id, before] of waits) {
      const peerMs = slow.wantsCpuProbe(now, id) ? probeWaitMs : 0
      const cpuWaitMs = [...before.slice(1), id === 1 ? 600 : peerMs]
      waits.set(id, cpuWaitMs)
      slow.onReport(now, id, { loopDelayMs: id === 1 ? cpuWaitMs : [1], cpuWaitMs, cpuCores: 0.05, directories: [], links: [] })
    }
    return slow.degradations.map((it) => it.cause).join()
  })
}

test('a starved broker is named once its peers have shown that they can get CPU time', () => {
  assert.equal(causes(0).indexOf('starved-cpu'), 6)
})

test('a starved broker is not named while its peers are just below the same limit', () => {
  assert.equal(causes(90).join(''), '')
})
