import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Location, orders } from './location-fixture.test.ts'
import { planPrune } from './prune.ts'

for (const end of ['is interrupted', 'cannot read on'])
  test(`a new copy that ${end} does not hide the complete one from a run that cannot read the partition`, async () => {
    const at = new Location()
    const ids = [(await at.backUp()).id, (await at.backUp()).id]
    const full = await at.run(at.start({ isFull: true }))
    const begun = await at.run(at.copy(full))
    const unreadable = begun.map((topic) => ({ ...topic, partitions: topic.partitions.map((it) => ({ ...it, isUnreadable: true })) }))
    await at.run<unknown>(end === 'is interrupted' ? full.checkpoint(begun) : at.finish(full, unreadable))
    const run = await at.run(at.start())
    assert.deepEqual([run.previous(orders, 0)?.endOffset, run.fallback(orders, 0)?.endOffset], [10, 20])
    assert.equal((await at.run(planPrune(at.store, at.deps, { ids }))).objectCount, 0)
  })
