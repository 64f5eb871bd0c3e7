import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { MemoryDisk } from '../../sim/memory-disk.ts'
import { DurablePoint, readDurablePoint } from './durable-point.ts'

test('the offset is reset once after Kafka has opened the log, and a recorded loss stays', () => {
  const disk = new MemoryDisk()
  disk.makeDirectory('log')
  disk.syncDirectoryNow('')
  const loss = { endOffset: 120, epoch: 3 }
  const before = DurablePoint.open(disk, 'log').point
  before.recordLoss(loss)
  before.onHighWatermark(110)
  before.advance(100)
  before.close()
  assert.deepEqual(readDurablePoint(disk, 'log'), { offset: 100, committed: 100, loss })

  disk.replaceSmallSync('log/partition.metadata', 'version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAAQ')
  assert.deepEqual(readDurablePoint(disk, 'log'), { offset: 0, committed: 0, loss })
  DurablePoint.open(disk, 'log').point.close()
  disk.crash(new Prng(1))

  const after = DurablePoint.open(disk, 'log').point
  assert.deepEqual([after.offset, after.loss], [0, loss])
  after.advance(90)
  after.close()
  assert.equal(DurablePoint.open(disk, 'log').point.offset, 90)
})
