import assert from 'node:assert/strict'
import { test } from 'node:test'
import { foreignBytesOf } from '../../../base/own-bytes-fixture.test.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { batch, key, Shard } from './fixture.test.ts'
import { logEpochsMax } from './log-epochs.ts'
import { encodeShareStateRecord } from './records.ts'
import { noStateVersion as version } from './state-version.ts'

const logEpochs = Array.from({ length: logEpochsMax }, (_, epoch) => ({ epoch, startOffset: epoch }))
const leaderEpoch = logEpochsMax - 1

function loaded(): Shard {
  const shard = new Shard(2)
  shard.submit({ api: 'initialize', key, state: { stateEpoch: 1, startOffset: 0, version } })
  shard.submit({ api: 'read', key, leaderEpoch, logEpochs })
  return shard
}

test('log epochs survive snapshots and reloads, until a leader without them loads the state', () => {
  const shard = loaded()
  for (let startOffset = 1; startOffset < 5; startOffset++) {
    shard.write({ startOffset })
    shard.prune()
    shard.reload()
    assert.deepEqual([shard.submit({ api: 'readSummary', key }).logEpochs, shard.read().version], [logEpochs, version])
  }
  shard.read(leaderEpoch + 1)
  assert.equal(shard.submit({ api: 'readSummary', key }).logEpochs, undefined)
})

test('the tagged fields of a state keep no other memory alive, after an update and after a reload', () => {
  const shard = loaded()
  assert.equal(foreignBytesOf(shard.machine), 0)
  shard.write({ startOffset: 1 })
  assert.equal(foreignBytesOf(shard.machine), 0)
  shard.reload()
  assert.equal(foreignBytesOf(shard.machine), 0)
})

test('a late reset by an earlier leader is fenced', () => {
  const state = { stateEpoch: 1, startOffset: 9, logEpochs: logEpochs.slice(0, -1), version: { ...version, resets: 1 } }
  assert.equal(loaded().submit({ api: 'initialize', key, state }).errorCode, ErrorCode.FENCED_LEADER_EPOCH)
})

test('log epochs never make a snapshot exceed max.message.bytes', () => {
  const shard = loaded()
  shard.batchBytesMax = 2_000
  for (let offset = 0; offset < 200; offset += 2) shard.write({ stateBatches: [batch(offset, offset, 2, 1)] })
  for (const record of shard.log) assert.ok(buildBatch({ timestamp: 1 }, [encodeShareStateRecord(record)]).length <= 2_000)
})
