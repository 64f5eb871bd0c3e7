import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { divergingOffset, latestEpochs } from './reused-offsets.ts'

/** Each record is its leader epoch. */
function logOf(records: readonly number[]) {
  const epochs = [...new Set(records)].map((epoch) => ({ epoch, startOffset: records.indexOf(epoch) }))
  return { epochs, logStartOffset: 0, logEndOffset: records.length }
}

test('after any elections, the state counts only for common records, and for all of them if the stored epochs reach back', () => {
  for (let seed = 1; seed <= 200; seed++) {
    const prng = new Prng(seed)
    const replicas: number[][] = [[], [], []]
    let described: number[] = []
    let stored = latestEpochs(logOf([]), 0)
    for (let epoch = 1; epoch < 60; epoch++) {
      const leader = prng.pick(replicas)
      const epochsAtLoad = latestEpochs(logOf(leader), epoch)
      leader.push(...Array<number>(prng.below(4)).fill(epoch))
      let common = 0
      while (common < leader.length && leader[common] === described[common]) common++
      const found = divergingOffset(logOf(leader), stored)
      assert.equal(found, stored.some((it) => it.startOffset < common) ? common : 0, `seed ${seed}`)
      assert.ok(divergingOffset(logOf(leader), stored.slice(-1)) <= common, `seed ${seed}, with the leader epoch alone`)
      if (prng.chance(0.5)) [described, stored] = [[...leader], epochsAtLoad]
      if (prng.chance(0.4)) replicas[prng.below(3)] = leader.slice(0, Math.max(0, leader.length - prng.below(3)))
    }
  }
})
