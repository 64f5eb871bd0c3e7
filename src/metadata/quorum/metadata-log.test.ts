import assert from 'node:assert/strict'
import { test } from 'node:test'
import { foreignBytesOf } from '../../base/own-bytes-fixture.test.ts'
import { dataBatch } from './metadata-batch.ts'
import { MetadataLog, type MetadataLogPorts } from './metadata-log.ts'

test('the batches in memory do not keep the fetch response alive that brought them', () => {
  // A log in memory uses no port for an append.
  const log = MetadataLog.inMemory({} as MetadataLogPorts)
  const batches = [0, 1].map((baseOffset) => dataBatch({ baseOffset, epoch: 1, timestamp: 0 }, [Buffer.from('record')]))
  log.append(Buffer.concat(batches), 1)
  assert.deepEqual([log.endOffset, foreignBytesOf(log)], [2, 0])
})
