import assert from 'node:assert/strict'
import { test } from 'node:test'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import { endTransactionBatch } from '../../protocol/records/control-batches.ts'
import { committedRecords } from './committed-records.ts'

const data = (value: string, producerId = -1): Buffer =>
  buildBatch({ producerId, isTransactional: producerId >= 0 }, [{ key: null, value: Buffer.from(value) }])
const marker = (producerId: number, committed: boolean): Buffer =>
  endTransactionBatch({ producerId, producerEpoch: 0, coordinatorEpoch: 0, committed }, 0)

test('committed records keep their order, and aborted and unfinished ones are omitted', async () => {
  async function* pieces() {
    yield { batches: Buffer.concat([data('a', 1), data('aborted', 2), data('b')]) }
    yield { batches: Buffer.concat([marker(2, false), data('c', 2), marker(1, true), marker(2, true), data('open', 1), data('d')]) }
  }
  const records = (await Array.fromAsync(committedRecords(pieces()))).flat()
  assert.deepEqual(
    records.map((it) => String(it.value)),
    ['a', 'b', 'c', 'd'],
  )
})
