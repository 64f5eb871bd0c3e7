// @tier integration
// @always stored data
// Compares every record schema of __consumer_offsets and __share_group_state with the definition in Kafka's jars.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assertMatchesDefinition, definitions } from '../../protocol/record-definitions.mjs'
import { jar, recordTypes, shareJar, shareStateRecordTypes, withoutGroupCoordinator } from './record-schemas.mjs'

const skip = withoutGroupCoordinator()

test("every record schema matches Kafka's definition", { skip }, async (context) => {
  const theirs = new Map([...definitions(jar), ...definitions(shareJar)])
  for (const { type, key, value } of [...(await recordTypes()), ...(await shareStateRecordTypes())]) {
    for (const [schema, kind] of [
      [key, 'coordinator-key'],
      [value, 'coordinator-value'],
    ]) {
      await context.test(`${type}: ${schema.name}`, () => {
        assertMatchesDefinition(theirs, schema, kind)
      })
    }
  }
})

test('only the offset record from before Kafka 0.9 has no schema', { skip }, async () => {
  const ours = new Set((await recordTypes()).map(({ key }) => key.name))
  const keys = [...definitions(jar).values()].filter(({ type }) => type === 'coordinator-key').map(({ name }) => name)
  const left = keys.filter((name) => !ours.has(name))
  assert.deepEqual(new Set(left), new Set(['LegacyOffsetCommitKey']))
})
