import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ClusterState, PartitionState } from '../health/cluster-state.ts'
import { formatPlanFile, parsePlanFile, remainingPlan } from './plan-file.ts'

const saved = { clusterId: 'c', moves: [{ topic: 'a', partition: 0, from: [1, 2], to: [3, 2] }] }

function cluster(changes: Partial<PartitionState>, fenced = -1): ClusterState {
  const directories = [{ path: '/d', isOffline: false, isCordoned: false }]
  return {
    clusterId: 'c',
    brokers: [1, 2, 3, 4].map((id) => ({ id, address: 'h:1', rack: null, isFenced: id === fenced, failure: null, directories })),
    partitions: [{ topic: 'a', partition: 0, leader: 1, replicas: [1, 2], isr: [1, 2], adding: [], removing: [], bytes: 7, ...changes }],
  }
}

test("a saved plan is read back, and so is a file of Kafka's tool", () => {
  assert.deepEqual(parsePlanFile(formatPlanFile(saved)), saved)
  assert.deepEqual(parsePlanFile('{"version":1,"partitions":[{"topic":"a","partition":0,"replicas":[3]}]}'), {
    clusterId: null,
    moves: [{ topic: 'a', partition: 0, from: null, to: [3] }],
  })
})

test('a malformed file is refused', () => {
  const entry = { topic: 'a', partition: 0, replicas: [1] }
  const lists = [[null], [entry, entry], [{ ...entry, replicas: [1, 1] }], [{ ...entry, partition: -1 }], [{ ...entry, log_dirs: ['/d'] }]]
  for (const text of ['', '[]', ...lists.map((partitions) => JSON.stringify({ partitions }))])
    assert.throws(() => parsePlanFile(text), /The plan file is not valid/, text)
})

test('moves that are complete or under way are not started again', () => {
  assert.equal(remainingPlan(saved, cluster({})).bytesToCopy, 7)
  assert.deepEqual(remainingPlan(saved, cluster({ replicas: [3, 2] })).moves, [])
  assert.deepEqual(remainingPlan(saved, cluster({ replicas: [3, 2, 1], adding: [3], removing: [1] })).moves, [])
})

test('a stale plan is refused', () => {
  assert.throws(() => remainingPlan(saved, cluster({ replicas: [1, 4] })), /replicas of a-0 have changed from 1,2 to 1,4/)
  assert.throws(() => remainingPlan(saved, cluster({ replicas: [1, 2, 4], adding: [4] })), /being reassigned to 1,2,4/)
  assert.throws(() => remainingPlan(saved, cluster({ topic: 'b' })), /a-0 does not exist/)
  assert.throws(() => remainingPlan(saved, cluster({}, 3)), /broker 3, a target of a-0, is not running/)
  assert.throws(() => remainingPlan({ ...saved, clusterId: 'd' }, cluster({})), /is for cluster d/)
})
