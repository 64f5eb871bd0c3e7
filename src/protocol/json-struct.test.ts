import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseStruct } from './json-struct.ts'
import { int32, string } from './schema.ts'

test('a stored struct may lack a tagged field, but no other', () => {
  const fields = { name: string('0+'), added: int32('0+', { tag: 0, default: -1 }) }
  assert.deepEqual(parseStruct(fields, '{"name":"a"}'), { name: 'a', added: -1 })
  assert.deepEqual(parseStruct(fields, '{"name":"a","added":3}'), { name: 'a', added: 3 })
  for (const text of ['{"added":3}', '{"name":"a","added":"3"}', 'null', '{']) assert.equal(parseStruct(fields, text), null)
})
