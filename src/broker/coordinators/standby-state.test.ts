import assert from 'node:assert/strict'
import { test } from 'node:test'
import { append, compactedWorld } from '../../log/compaction/fixture.test.ts'
import { batchHeaders } from '../../protocol/records/batch-header.ts'
import { asRead } from '../../sim/log-world.ts'
import { type SizedStateMachine, StandbyState } from './standby-state.ts'

test('a standby does not continue with a log that has started over, although its offsets and epochs are the same', async () => {
  const log = await compactedWorld().open()
  append(log, ['deleted=1'])
  const standby = new StandbyState({} as SizedStateMachine<never, never, never>, log)
  const { records } = asRead(await log.read(0, 1_000, log.logEndOffset, true))
  for (const { header } of batchHeaders(Buffer.concat(records))) standby.replay(header, [])
  assert.deepEqual([standby.nextOffset, standby.canContinueWith(log)], [1, true])
  log.truncateFullyAndStartAt(0)
  append(log, ['other=1'])
  assert.ok(!standby.canContinueWith(log))
})
