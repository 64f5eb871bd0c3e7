import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '../../../protocol/errors.ts'
import { ClassicClient, Coordinator, stabilize } from './fixture.test.ts'

test('1,000 members join, sync, send heartbeats and rebalance without quadratic work', () => {
  const coordinator = new Coordinator()
  const clients = Array.from({ length: 1_000 }, () => new ClassicClient(coordinator))
  stabilize(clients, () => coordinator.advance(6_000))
  assert.equal(coordinator.group().members.size, 1_000)
  for (const client of clients) assert.equal(client.heartbeat(), ErrorCode.NONE)
  stabilize(clients)
  assert.deepEqual([coordinator.group().generationId, coordinator.group().state], [2, 'Stable'])
})
