import assert from 'node:assert/strict'
import { test } from 'node:test'
import { append, clean, compactedWorld, start } from '../compaction/fixture.test.ts'

test('the scrubber continues with the new segments when the cleaner replaces the remaining ones', async () => {
  const world = compactedWorld({ segmentBytes: 1000 })
  const log = await world.open()
  for (let i = 0; i < 3; i++) {
    append(log, ['a=1', `k${i}=${'x'.repeat(600)}`])
    log.roll(start)
  }
  append(log, ['z=1'])
  const segments = log.segmentCount
  let cleaned: Promise<unknown> | null = null
  const pause = async (bytes: number): Promise<void> => {
    if (bytes > 0) await (cleaned ??= clean(world, log))
  }
  const { corruption, bytes } = await log.scrub({ pause, isStopped: () => false })
  assert.equal(corruption, null)
  assert.ok(cleaned !== null && log.segmentCount === segments, 'the segments were replaced one for one')
  assert.ok(bytes > 1200, `${bytes} bytes: the replacements of the second and third segments were read`)
})
