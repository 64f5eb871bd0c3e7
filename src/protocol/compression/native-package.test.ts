// @needs own-process
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { buildBatch } from '../records/batch-builder.ts'
import { decodeRecords } from '../records/records.ts'
import { beforeLoadingPackages } from '../../base/lazy-package.ts'

test('every codec lets the node free descriptors before its package is loaded, and not on later batches', () => {
  const prepared: string[] = []
  beforeLoadingPackages((name) => prepared.push(name))
  for (const codec of ['lz4', 'snappy', 'zstd', 'lz4', 'snappy', 'zstd'] as const)
    decodeRecords(buildBatch({ codec, timestamp: 0 }, [{ value: Buffer.alloc(1_000) }]), 0)
  assert.deepEqual(prepared, ['lz4-napi', 'snappy'])
})
