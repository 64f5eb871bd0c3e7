import assert from 'node:assert/strict'
import { test } from 'node:test'
import { deletedTopicNamesMax, DeletedTopics } from './deleted-topics.ts'

test('only a producer id from before the deletion may have written to the deleted topic', () => {
  const deleted = new DeletedTopics()
  deleted.onDeleted('t', 1_000)
  assert.equal(deleted.mayHaveWrittenTo('t', 999), true)
  assert.equal(deleted.mayHaveWrittenTo('t', 1_000), false)
  assert.equal(deleted.mayHaveWrittenTo('other', 999), false)
})

test('a producer id from before a snapshot may have written to any topic', () => {
  const deleted = new DeletedTopics()
  deleted.onDeleted('t', 1_000)
  deleted.onSnapshot(2_000)
  for (const name of ['t', 'other']) {
    assert.equal(deleted.mayHaveWrittenTo(name, 1_999), true)
    assert.equal(deleted.mayHaveWrittenTo(name, 2_000), false)
  }
})

test('when a name is evicted, its producers may have written to any topic', () => {
  const deleted = new DeletedTopics()
  deleted.onDeleted('first', 1_000)
  for (let i = 0; i < deletedTopicNamesMax; i += 1) deleted.onDeleted(`t${i}`, 2_000)
  assert.equal(deleted.mayHaveWrittenTo('first', 999), true)
  assert.equal(deleted.mayHaveWrittenTo('other', 999), true)
  assert.equal(deleted.mayHaveWrittenTo('other', 1_000), false)
})
