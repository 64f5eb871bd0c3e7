import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ManualClock } from '../../sim/manual-clock.ts'
import { HungPeers } from './hung-peers.ts'

const report = { clusterId: 'ours', nodeId: 2, path: '/disk2', blockedMs: 3_000 }

test('the latest report counts until it expires or the broker is unfenced', async () => {
  const clock = new ManualClock()
  let isFenced = true
  const peers = new HungPeers(clock, 'ours', () => isFenced)
  peers.onReport(report)
  await clock.advance(4_000)
  peers.onReport({ ...report, blockedMs: 7_000 })
  await clock.advance(4_000)
  assert.match(peers.findings()[0]?.message ?? '', /^Log directory \/disk2 of broker 2 hangs: .* for 7 s\./)
  await clock.advance(1_000)
  assert.deepEqual(peers.findings(), [])
  peers.onReport(report)
  isFenced = false
  assert.deepEqual(peers.findings(), [])
})

test('a report from another cluster is ignored', () => {
  const peers = new HungPeers(new ManualClock(), 'theirs', () => true)
  peers.onReport(report)
  assert.deepEqual(peers.findings(), [])
})
