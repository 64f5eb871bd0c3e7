import assert from 'node:assert/strict'
import { test } from 'node:test'
import { selectsTopic } from './topic-plan.ts'

function selects(name: string, hasSchemaRegistry: boolean, topics: string[], excludedTopics: string[] = []): boolean {
  const local = { clusterId: 'west', exists: false, mirror: null, hasSchemaRegistry }
  return selectsTopic({ topics, excludedTopics, sourceClusterId: 'east' }, { name, mirror: null }, local)
}

test('a destination with a registry selects _schemas, unless the link excludes it', () => {
  assert.equal(selects('_schemas', true, ['orders']), true)
  assert.equal(selects('_schemas', true, ['.*'], ['_.*']), false)
  assert.equal(selects('payments', true, ['orders']), false)
})

test('without a registry, only the patterns select _schemas', () => {
  assert.equal(selects('_schemas', false, ['orders']), false)
  assert.equal(selects('_schemas', false, ['.*']), true)
})
