import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { planReplicationFactor } from './replication-factor.ts'

const brokers = [1, 2, 3, 4, 5, 6].map((id) => ({ id, rack: `rack-${id % 3}`, isUp: true, isCordoned: false }))
const ids = brokers.map((it) => it.id)
const rackCount = (replicas: readonly number[]): number => new Set(replicas.map((id) => id % 3)).size
const partitionOf = (replicas: readonly number[], partition = 0) => {
  return { topic: 't', partition, replicas, isr: replicas, leader: replicas[0] ?? -1, bytes: 10 }
}

test('a plan only adds or only removes replicas, keeps the leader and uses as many racks as it can', async () => {
  const assignments = fc.array(fc.shuffledSubarray(ids, { minLength: 1 }), { maxLength: 12 })
  await fc.assert(
    fc.property(assignments, fc.integer({ min: 1, max: 6 }), (all, factor) => {
      const { moves } = planReplicationFactor(brokers, all.map(partitionOf), factor)
      assert.equal(moves.length, all.filter((it) => it.length !== factor).length)
      for (const { from, to } of moves) {
        assert.equal(new Set(to).size, factor)
        assert.equal(to[0], from[0])
        assert.equal(to.filter((id) => from.includes(id)).length, Math.min(factor, from.length))
        assert.equal(rackCount(to), Math.min(3, factor, rackCount(from) + Math.max(0, factor - from.length)))
      }
    }),
    { seed: 1 },
  )
})

test('a replica outside the ISR is removed first', () => {
  const { moves } = planReplicationFactor(brokers, [{ ...partitionOf([1, 2, 4]), isr: [1, 4] }], 2)
  assert.deepEqual(moves[0]?.to, [1, 4])
})

test('too few available brokers and a partition without a leader are refused', () => {
  const someDown = brokers.map((it) => ({ ...it, isUp: it.id <= 2 }))
  assert.throws(() => planReplicationFactor(someDown, [partitionOf([1])], 3), /available brokers is 2/)
  assert.throws(() => planReplicationFactor(brokers, [{ ...partitionOf([1]), leader: -1 }], 2), /partition 0 has no leader/)
})
