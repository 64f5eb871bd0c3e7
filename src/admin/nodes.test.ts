import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { BrokerState, PartitionState } from './health/cluster-state.ts'
import { planLeaderDrain } from './nodes.ts'

/** The replica orders with which a drain of broker 1 moves its only partition. */
function plannedOrders(changes: Partial<PartitionState>, secondBroker: Partial<BrokerState> = {}): string[] {
  const replicas = [1, 2, 3]
  const running = { address: 'host:9092', rack: null, isFenced: false, failure: null, directories: [] }
  const brokers = replicas.map((id) => ({ id, ...running, ...(id === 2 && secondBroker) }))
  const partition = { topic: 't', partition: 0, leader: 1, replicas, isr: replicas, adding: [], removing: [], bytes: 0, ...changes }
  return planLeaderDrain({ clusterId: 'c', brokers, partitions: [partition] }, 1).map((it) => it.to.join())
}

test('a drain does not replace the target of an ongoing reassignment', () => {
  assert.deepEqual(plannedOrders({}), ['2,1,3'])
  assert.deepEqual(plannedOrders({ isr: [1, 2], adding: [3], removing: [2] }), [])
})

test('a drain chooses a leader that is in sync, responds and is not in maintenance', () => {
  assert.deepEqual(plannedOrders({ isr: [1, 3] }), ['3,1,2'])
  assert.deepEqual(plannedOrders({}, { failure: 'No response.' }), ['3,1,2'])
  assert.deepEqual(plannedOrders({}, { inMaintenance: true }), ['3,1,2'])
})
