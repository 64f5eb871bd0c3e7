import assert from 'node:assert/strict'
import { test } from 'node:test'
import { append, clean, compactedWorld, recordsOf, start } from '../../../log/compaction/fixture.test.ts'
import { ReplicaCopy } from './replica-copy.ts'

test('a future log that has missed a removed tombstone starts over, and inherits the compaction state', async () => {
  const world = compactedWorld()
  const [source, future] = [await world.open(), await compactedWorld().open()]
  const copy = new ReplicaCopy(source, future)
  append(source, ['deleted=1'])
  append(source, ['kept=1'])
  await copy.step(1)
  assert.deepEqual(await recordsOf(future), ['0 deleted=1'])

  for (const record of ['deleted', 'other=1']) {
    append(source, [record])
    source.roll(start)
    await clean(world, source)
    world.clock.now += 1_000
  }
  while ((await copy.step(1)) > 0);
  assert.deepEqual(await recordsOf(future), ['1 kept=1', '3 other=1'])
  assert.deepEqual([future.compactionState, future.compactionState.removedBelow], [source.compactionState, 3])
})
