import assert from 'node:assert/strict'
import { test } from 'node:test'
import { blankMirror } from '../../../metadata/mirrors.ts'
import { apis } from '../../../protocol/apis.ts'
import { scriptedRound } from '../round-fixture.test.ts'
import type { DescribedMirror } from '../sync/cluster-state.ts'
import { Drain } from './drain.ts'
import { fencePrefix, liftAbandonedFences } from './fence.ts'

test("a source has stopped only when its leader reports this promotion's fence on the listed topic", async () => {
  const { round, source, local } = scriptedRound(['t'], { state: 'promoting' })
  local.setReplica('t', 5)
  const isDrained = async (topic: Partial<DescribedMirror>) => {
    source.setReplica('t', 5, {}, { state: 'fenced', fencedBy: `${fencePrefix(round)}1`, ...topic })
    return (await new Drain().pending(round)).length === 0
  }
  assert.ok(await isDrained({}))
  for (const topic of [{ state: '' }, { fencedBy: `${fencePrefix(round)}0` }, { partitionCount: 2 }, { topicId: 'recreated' }])
    assert.equal(await isDrained(topic), false, JSON.stringify(topic))
})

test('a source without a fence must be quiet for 3 s within one promotion', async () => {
  const promoting = { state: 'promoting', isSourceStopped: true } as const
  const { round, clock, source, local, setMirror } = scriptedRound(['t'], promoting)
  const drain = new Drain()
  const isDrainedAfter = async (delayMs: number, end: number, version: number) => {
    await clock.advance(delayMs)
    source.offsets.set('t', end)
    local.setReplica('t', end)
    return (await drain.pending({ ...round, topics: [setMirror('t', { ...promoting, version })] })).length === 0
  }
  assert.equal(await isDrainedAfter(0, 5, 1), false)
  assert.equal(await isDrainedAfter(3_000, 6, 1), false)
  assert.equal(await isDrainedAfter(3_000, 6, 3), false)
  assert.equal(await isDrainedAfter(3_000, 6, 3), true)
})

test('only the fence of an earlier, cancelled promotion of this link is lifted', async () => {
  const isLifted = async (fencedBy: string, state: 'mirroring' | 'stopped') => {
    const { round, source, sourceTopics } = scriptedRound(['t'], { state, version: 2 })
    const topic = { name: 't', topicId: 't', partitionCount: 1 }
    sourceTopics.set('t', { ...topic, mirror: { ...blankMirror, ...topic, state: 'fenced', fencedBy, replicas: [] } })
    let requests = 0
    source.on(apis.alterMirror, () => {
      requests += 1
      return { topics: [] }
    })
    await liftAbandonedFences(round)
    return requests > 0
  }
  assert.equal(await isLifted('promote:west:east:1', 'mirroring'), true)
  assert.equal(await isLifted('promote:west:east:3', 'mirroring'), false)
  assert.equal(await isLifted('promote:asia:east:1', 'mirroring'), false)
  assert.equal(await isLifted('promote:west:east:1', 'stopped'), false)
})
