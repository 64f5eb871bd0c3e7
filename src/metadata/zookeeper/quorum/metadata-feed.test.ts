import assert from 'node:assert/strict'
import { test } from 'node:test'
import { foreignBytesOf } from '../../../base/own-bytes-fixture.test.ts'
import { ManualClock } from '../../../sim/manual-clock.ts'
import { batchesIn, valuesOf } from '../../quorum/metadata-batch.ts'
import { MetadataFeed, snapshotToServe } from './metadata-feed.ts'

const clock = new ManualClock()
const value = (text: string) => Buffer.from(text)
const texts = (bytes: readonly Buffer[] | null) => bytes?.flatMap((it) => [...batchesIn(it)].flatMap(valuesOf).map(String)) ?? null

async function feed(): Promise<MetadataFeed> {
  const created = new MetadataFeed(await snapshotToServe(clock, { offset: 10, epoch: 3 }, 99, [[value('s')]]))
  created.append(4, 100, [value('a'), value('b')])
  created.append(4, 101, [value('c')])
  return created
}

test('a fetch at the end of the snapshot or of a batch returns the following batches', async () => {
  const created = await feed()
  assert.deepEqual([created.startOffset, created.endOffset, created.endEpoch], [10, 13, 4])
  assert.deepEqual(texts(created.read(10, 3, 1e6)), ['a', 'b', 'c'])
  assert.deepEqual(texts(created.read(12, 4, 1e6)), ['c'])
  assert.deepEqual(texts(created.read(13, 4, 1e6)), [])
  assert.deepEqual(texts(created.read(10, 3, 1)), ['a', 'b'], 'at least one batch')
})

test("a batch keeps no block of Node's buffer pool alive", async () => {
  const batches = [...(await feed()).sinceSnapshot()]
  assert.deepEqual([batches.length, foreignBytesOf(batches)], [2, 0])
})

test('a fetch at another offset, or with a diverging epoch, needs the snapshot', async () => {
  const created = await feed()
  for (const [offset, epoch] of [
    [0, 0],
    [9, 3],
    [10, 2],
    [11, 4],
    [13, 3],
    [14, 4],
  ] as const)
    assert.equal(created.read(offset, epoch, 1e6), null)
  assert.deepEqual([...created.latestSnapshot.batches()].flat().map(String), ['s'])
})

test('a log without earlier records is read from offset 0', async () => {
  const created = new MetadataFeed(await snapshotToServe(clock, { offset: 0, epoch: 0 }, -1, []))
  assert.deepEqual(texts(created.read(0, 0, 1e6)), [])
  created.append(1, 5, [value('a')])
  assert.deepEqual(texts(created.read(0, 0, 1e6)), ['a'])
})

test('a new snapshot drops the batches before the previous snapshot', async () => {
  const created = await feed()
  await created.putSnapshot(clock, 12, [[value('t')]])
  assert.deepEqual([created.snapshotId, created.startOffset], [{ offset: 12, epoch: 4 }, 10])
  assert.notEqual(created.snapshotChunk({ offset: 10, epoch: 3 }), null)
  created.append(4, 102, [value('d')])
  await created.putSnapshot(clock, 14, [[value('u')]])
  assert.equal(created.startOffset, 12)
  assert.equal(created.snapshotChunk({ offset: 10, epoch: 3 }), null)
  assert.deepEqual(texts(created.read(12, 4, 1e6)), ['c', 'd'])
  assert.equal(created.read(10, 3, 1e6), null)
  created.append(5, 103, [value('e')])
  await created.putSnapshot(clock, 15, [[value('v')]])
  assert.deepEqual(texts(created.read(15, 5, 1e6)), [])
})
