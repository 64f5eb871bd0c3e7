import assert from 'node:assert/strict'
import { test } from 'node:test'
import { blankMirror } from '../../../metadata/mirrors.ts'
import { apis } from '../../../protocol/apis.ts'
import { scriptedRound } from '../round-fixture.test.ts'
import { fenceSource } from './fence-source.ts'

test('a late fence of the old source skips the topics that were switched back or recreated', async () => {
  const names = ['original', 'promoted-earlier', 'switched-back', 'recreated', 'failing-back']
  const { round, source, local, sourceTopics } = scriptedRound(names, { state: 'stopped', promotionEpoch: 2 })
  for (const [name, promotionEpoch] of Object.entries({ 'promoted-earlier': 1, 'switched-back': 3 })) {
    const topic = { name, topicId: name, partitionCount: 1 }
    sourceTopics.set(name, { ...topic, mirror: { ...blankMirror, ...topic, state: 'stopped', promotionEpoch, replicas: [] } })
  }
  const failingBack = { name: 'failing-back', topicId: 'failing-back', partitionCount: 1 }
  sourceTopics.set('failing-back', { ...failingBack, mirror: { ...blankMirror, ...failingBack, replicas: [] } })
  sourceTopics.set('recreated', { name: 'recreated', topicId: 'other', partitionCount: 1, mirror: null })
  const fenced: string[] = []
  source.on(apis.alterMirror, ({ topics }: { topics: { name: string }[] }) => {
    fenced.push(...topics.map((it) => it.name))
    return { topics: [] }
  })
  const aborted: string[][] = []
  source.on(apis.moveTransactions, ({ topics, abort }: { topics: string[]; abort: boolean }) => {
    if (abort) aborted.push(topics)
    return { partitionCount: 0, partitions: [], owners: [] }
  })
  local.on(apis.alterMirror, () => ({}))
  await fenceSource(round)
  assert.deepEqual(fenced, ['original', 'promoted-earlier'])
  assert.deepEqual(aborted[0], [...fenced, 'failing-back'])
})
