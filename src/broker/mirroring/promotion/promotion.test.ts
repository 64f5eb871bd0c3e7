import assert from 'node:assert/strict'
import { test } from 'node:test'
import { scriptedRound } from '../round-fixture.test.ts'
import { copyFinalOffsets } from './promotion.ts'

test('the final copy of offsets does not count if a coordinator moved or went offline meanwhile', async (t) => {
  const copyDuring = (change: object) => {
    const { round, source } = scriptedRound(['t'], { state: 'promoting' })
    let coordinator = { partitionIndex: 0, leaderId: 1, leaderEpoch: 0 }
    t.mock.method(source, 'metadata', () => Promise.resolve({ topics: [{ partitions: [coordinator] }] }))
    const copy = () => {
      coordinator = { ...coordinator, ...change }
      return Promise.resolve([])
    }
    return copyFinalOffsets({ ...round, link: { ...round.link, groups: ['g'] } }, { copy })
  }
  assert.deepEqual(await copyDuring({}), [])
  for (const change of [{ leaderId: 2, leaderEpoch: 1 }, { leaderId: -1 }])
    await assert.rejects(copyDuring(change), /waits for the source's group coordinators/)
})
