import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createBudget } from '../../base/concurrency/background-budget.ts'
import { compress } from '../../protocol/compression/compression.ts'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import { batchHeaderBytes, batchHeaders } from '../../protocol/records/batch-header.ts'
import { decodeRecords } from '../../protocol/records/records.ts'
import { readAll } from '../../sim/log-world.ts'
import {
  join,
  lz4Block,
  lz4EndMark,
  lz4Header,
  lz4RawBlock,
  withPayload,
  zstdHeader,
  zstdRawBlock,
} from '../../sim/wire/compressed-streams.ts'
import { clean, compactedWorld, recordsOf, start } from './fixture.test.ts'

test('the cleaner and the timestamp search read batches with the framing defects that earlier releases accepted', async () => {
  const batch = buildBatch(
    {},
    ['old', 'new'].map((value, i) => ({ key: Buffer.from('k'), value: Buffer.from(value), timestamp: start + i })),
  )
  const plain = batch.subarray(batchHeaderBytes)
  for (const stored of [
    withPayload(batch, 'zstd', join(zstdHeader(), zstdRawBlock(plain, false))),
    withPayload(batch, 'zstd', join(zstdHeader(), zstdRawBlock(plain), Buffer.from('trailing'))),
    withPayload(batch, 'zstd', join(zstdHeader(), zstdRawBlock(plain), zstdHeader(), zstdRawBlock(Buffer.from('trailing')))),
    withPayload(batch, 'lz4', join(lz4Header('6041'), lz4RawBlock(plain), lz4EndMark)),
    withPayload(batch, 'lz4', join(lz4Header(), lz4Block(join('00')), lz4RawBlock(plain), lz4EndMark)),
    withPayload(batch, 'lz4', join(lz4Header(), lz4RawBlock(plain), lz4RawBlock(Buffer.alloc(0)), Buffer.from('trailing'))),
    withPayload(batch, 'gzip', join(compress('gzip', plain), '1f8b08000000000000ff')),
    withPayload(batch, 'snappy', join(compress('snappy', plain), '82534e4150505900', Buffer.alloc(8))),
  ]) {
    const world = compactedWorld()
    const log = await world.open()
    log.appendAsLeader(stored, 0, start)
    log.roll(start)
    assert.equal((await log.offsetOfMaxTimestamp())?.offset, 1)
    await clean(world, log)
    assert.deepEqual(await recordsOf(log), ['1 k=new'])
  }
})

test('the cleaner compacts a batch that decompresses to 70 MiB, in slices', async (t) => {
  const world = compactedWorld()
  const log = await world.open()
  const lengths = [68 * 1_048_576, 2 * 1_048_576]
  const records = lengths.map((length) => ({ key: Buffer.from('k'), value: Buffer.alloc(length) }))
  log.appendAsLeader(buildBatch({ codec: 'zstd', timestamp: start }, records), 0, start)
  log.roll(start)
  // The clock does not advance, so a slice ends after 1 MiB of work instead.
  createBudget(world.clock, { share: () => 0.25, traffic: () => 0, stepsPerSliceMax: 8 })
  const pauses = t.mock.method(world.clock, 'after')
  await clean(world, log)
  // Building the offset map and rewriting each decode the batch twice.
  assert.ok(pauses.mock.callCount() >= 250, `${pauses.mock.callCount()} pauses`)
  const bytes = await readAll(log)
  const kept = [...batchHeaders(bytes)].flatMap(({ at }) => decodeRecords(bytes, at))
  assert.deepEqual(
    kept.map(({ offset, value }) => [offset, value?.length]),
    [[1, lengths[1]]],
  )
})
