import assert from 'node:assert/strict'
import { test } from 'node:test'
import { configWarning, movedKeyShare, toleratedFailures } from './topic-impact.ts'

test('the tolerated failures follow from the effective minimum ISR', () => {
  assert.deepEqual(toleratedFailures(3, 2), { writes: 1, records: 1 })
  assert.deepEqual(toleratedFailures(3, 1), { writes: 2, records: 0 })
  assert.deepEqual(toleratedFailures(1, 2), { writes: 0, records: 0 })
})

test('the share of moved keys equals a count over all hashes', () => {
  for (let before = 1; before < 12; before += 1) {
    for (let after = before + 1; after <= 12; after += 1) {
      const hashes = Array.from({ length: before * after }, (_, hash) => hash)
      const counted = hashes.filter((it) => it % before !== it % after).length / hashes.length
      assert.ok(Math.abs(movedKeyShare(before, after) - counted) < 1e-9, `${before} to ${after}`)
    }
  }
})

test('only a configuration change that can delete records or stop writes has a warning', () => {
  const cases = [
    ['retention.ms', '1000', '999', true],
    ['retention.ms', '1000', '-1', false],
    ['retention.ms', '1000', null, true],
    ['retention.bytes', '-1', '1000', true],
    ['cleanup.policy', 'delete', 'compact', true],
    ['cleanup.policy', 'compact', 'compact,delete', true],
    ['cleanup.policy', 'compact,delete', 'compact', false],
    ['min.insync.replicas', '2', '3', true],
    ['min.insync.replicas', '1', '2', false],
    ['segment.ms', '1000', '999', false],
  ] as const
  for (const [name, oldValue, newValue, warns] of cases)
    assert.equal(configWarning({ name, oldValue, newValue }, 3) !== null, warns, `${name} from ${oldValue} to ${newValue}`)
})
