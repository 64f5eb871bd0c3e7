import assert from 'node:assert/strict'
import { test } from 'node:test'
import { World } from '../apply/model-fixture.test.ts'
import { readDescriptionIn } from '../cluster-directory.ts'
import { tombstoneName } from './tombstone.ts'

test('apply installs no voter again that was uninstalled, although no cluster responds', async () => {
  const world = new World()
  for (const { id, directoryId } of readDescriptionIn(world.directory).nodes.slice(1))
    world.node(id).files = { [tombstoneName(directoryId)]: '{}' }
  assert.notEqual(await world.apply(), 'ok')
  assert.match(world.output, /h2: This node was uninstalled here/)
  assert.deepEqual(world.node(1).files, {})
})
