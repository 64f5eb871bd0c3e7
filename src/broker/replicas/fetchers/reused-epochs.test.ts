import assert from 'node:assert/strict'
import { test } from 'node:test'
import { batchChecksumAt } from '../../../log/batch-checksum.ts'
import { config, topicId, World } from '../../../log/directory/fixture.test.ts'
import { batchOf } from '../../../sim/cluster-requests.ts'
import { findCommonEnd } from './reused-epochs.ts'

/** Each word is an epoch followed by the value of its one record. An epoch without a value has a leader that wrote nothing. */
async function logOf(words: string) {
  const log = await (await new World().opened()).create('t', 0, topicId, config)
  for (const word of words.split(' ')) {
    const [epoch, value] = [Number(word[0]), word.slice(1)]
    if (value === '') log.assignEpochStart(epoch, log.logEndOffset)
    else log.appendAsLeader(batchOf(value), epoch, 1_700_000_000_000)
  }
  return log
}

for (const [name, own, leaders, expected] of [
  ['a prefix is kept', '0a 1b', '0a 1b 1c 9', 2],
  ['an epoch ends where it ends on the leader', '0a 1b 1c', '0a 1b 9', 2],
  ['an epoch with other records is dropped', '0a 1b 1c', '0a 1x 1y 1z 9', 1],
  ['several such epochs are dropped', '0a 1b 2c', '0a 1x 2y 9', 1],
  ['an empty epoch that the leader has too does not hide an epoch that it lacks', '0a 0b 4c 5', '0a 5x 5y 5z 9', 1],
] as const) {
  test(name, async () => {
    const leader = await logOf(leaders)
    const lastBatchOf = async (epoch: number, before: number) => {
      const end = leader.endOffsetForEpoch(epoch)
      const offset = Math.min(before, end.endOffset) - 1
      const crc = end.epoch === epoch ? await batchChecksumAt(leader, offset) : null
      return { ...end, batch: crc === null ? null : { offset, crc } }
    }
    assert.deepEqual(await findCommonEnd({ log: await logOf(own) }, { lastBatchOf }), { commonEnd: expected })
  })
}
