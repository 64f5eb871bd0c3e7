import assert from 'node:assert/strict'
import { test } from 'node:test'
import { buildTestBatch } from '../../sim/log-world.ts'
import { MemoryDisk } from '../../sim/memory-disk.ts'
import { rewriteBatches } from './rewrite.ts'

test('a rewrite fails if the kernel has evicted an unwritten page since its verification', async () => {
  const batch = buildTestBatch({ valueBytes: 900 })
  const file = new MemoryDisk().open('segment', { create: true })
  file.write(0, [batch])
  await rewriteBatches(file, 0, batch.length)
  file.write(512, [Buffer.alloc(batch.length - 512)])
  await assert.rejects(rewriteBatches(file, 0, batch.length), { code: 'EIO' })
})
