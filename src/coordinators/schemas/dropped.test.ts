import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RegistryState } from './registry-state.ts'

test('a skipped record is listed with its offset until a tombstone with the same spelling of the key', () => {
  const state = new RegistryState()
  const key = '{"subject": "a", "version": 1, "magic": 1, "keytype": "SCHEMA"}'
  state.replay({ key, value: '{"schemaType":"XML"}' }, 7)
  const listed = [...state.dropped.values()].map((it) => [it.owner, it.offset])
  assert.deepEqual(listed, [['subject "a"', 7]])
  state.replay({ key, value: null }, 8)
  assert.equal(state.dropped.size, 0)
})
