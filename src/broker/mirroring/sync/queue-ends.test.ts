import assert from 'node:assert/strict'
import { test } from 'node:test'
import { scriptedRound } from '../round-fixture.test.ts'
import { readQueueEnds } from './queue-ends.ts'

function setUp() {
  const sites = scriptedRound(['t'])
  sites.source.offsets.set('t', 9)
  const read = async (options = {}) => {
    const { local, gaps, skips } = await readQueueEnds(sites.round, sites.round.topics, options)
    return { end: local.get('t-0'), gapEnd: gaps.get('t-0'), skip: skips.get('t-0') }
  }
  return { ...sites, read }
}

test('a job in an open transaction has not arrived, unless the source is drained', async () => {
  const { local, read } = setUp()
  local.setReplica('t', 9, { highWatermark: 8, lastStableOffset: 4 })
  assert.equal((await read()).end, 4)
  assert.equal((await read({ isDrained: true })).end, 8)
})

test('the log of a failed or truncating topic does not count, but the topic is still awaited', async () => {
  const { round, local, setMirror } = setUp()
  local.setReplica('t', 9)
  for (const state of ['failed', 'truncating'] as const) {
    setMirror('t', { state })
    const ends = await readQueueEnds(round, round.topics)
    assert.deepEqual([ends.mirrored.has('t'), ends.local.size], [true, 0])
  }
})

test("a gap counts if it is recorded, known only to the leader, or at the log's end", async () => {
  const { local, read } = setUp()
  local.setReplica('t', 9, {}, { gaps: [{ partition: 0, from: 1, to: 3 }] })
  assert.deepEqual(await read(), { end: 9, gapEnd: 3, skip: 1 })
  local.setReplica('t', 9, { skippedTo: 5 })
  assert.deepEqual(await read(), { end: 9, gapEnd: 5, skip: 1 })
  local.setReplica('t', 4, { sourceLogStartOffset: 7 })
  assert.deepEqual(await read(), { end: 7, gapEnd: 7, skip: 1 })
})

test('the start of a new mirror changes its gaps, and counts as a skip', async () => {
  const { local, read } = setUp()
  local.setReplica('t', 0)
  assert.deepEqual(await read(), { end: 0, gapEnd: 0, skip: undefined })
  local.setReplica('t', 9, { logStartOffset: 6 }, { version: 2 })
  assert.deepEqual(await read(), { end: 9, gapEnd: undefined, skip: 2 })
})

test("after a skip, the source's ends are read again", async () => {
  const { round, source, local } = setUp()
  local.setReplica('t', 9, { skippedTo: 5 })
  const reading = readQueueEnds(round, round.topics)
  source.offsets.set('t', 10)
  const ends = await reading
  assert.deepEqual([ends.source.get('t-0'), ends.sourceAfterSkips.get('t-0')], [9, 10])
})
