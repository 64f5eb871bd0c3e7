import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decompressedBytesMaxOf } from '../../protocol/records/leader-checks.ts'
import { decompressedBytesMaxDefault } from './batch-records.ts'

test('consumers and workers decompress as much as a leader accepts by default', () => {
  const maxMessageBytesDefault = 1_048_588
  assert.ok(decompressedBytesMaxDefault >= decompressedBytesMaxOf(maxMessageBytesDefault))
})
