import assert from 'node:assert/strict'
import { test } from 'node:test'
import { asRead, LogWorld, buildTestBatch } from '../sim/log-world.ts'
import { CorruptLogError } from './outcomes.ts'

const batches = 600
const batchBytes = buildTestBatch({}).length
/** Enough batches to exceed the smallest file read. */
const batchesPerRead = 200

async function logInOneFile() {
  const world = new LogWorld({ segmentBytes: 1_000_000 }).withoutTail()
  const log = await world.open()
  for (let i = 0; i < batches; i++) log.appendAsLeader(buildTestBatch({}), 1, 0)
  await log.flush()
  return { world, log }
}

test('a sequential read takes a buffer of its size limit, and returns every batch that fits', async (t) => {
  const { world, log } = await logInOneFile()
  const bufferToSend = t.mock.method(world.disk, 'bufferToSend')
  for (let extra = 0; extra < batchBytes; extra++) {
    const maxBytes = batchesPerRead * batchBytes + extra
    bufferToSend.mock.resetCalls()
    for (const offset of [0, batchesPerRead]) {
      const read = asRead(await log.readToSend(offset, maxBytes, batches, true))
      assert.deepEqual([read.startOffset, read.endOffset], [offset, offset + batchesPerRead])
    }
    assert.deepEqual(
      bufferToSend.mock.calls.map((call) => call.arguments[0]),
      [maxBytes, maxBytes],
    )
  }
})

test('a read that fills its buffer still checks the order of the batch after it', async () => {
  const { world, log } = await logInOneFile()
  const file = world.disk.open('logs/t-0/00000000000000000000.log', { create: false })
  file.write(batchesPerRead * batchBytes, [Buffer.alloc(8)])
  file.close()
  await assert.rejects(async () => log.readToSend(0, batchesPerRead * batchBytes, batches, true), CorruptLogError)
})

test('a follower caches its appends once a consumer asks for a file range', async () => {
  const leader = await new LogWorld().open()
  const follower = await new LogWorld().open()
  const isNextAppendCached = async () => {
    const offset = leader.logEndOffset
    leader.appendAsLeader(buildTestBatch({}), 1, 0)
    follower.appendAsFollower(Buffer.concat(asRead(await leader.read(offset, 1, Infinity, true)).records), 1)
    return follower.bytesFrom(offset) < Infinity
  }
  assert.equal(await isNextAppendCached(), false)
  follower.readAsRange({ offset: 0, maxBytes: 1_000_000, untilOffset: 1 })
  assert.equal(await isNextAppendCached(), true)
})

test('the tail returns the same batches as the file, for all bounds', async () => {
  const [cached, uncached] = [await new LogWorld().open(), await new LogWorld().withoutTail().open()]
  for (const log of [cached, uncached])
    for (const counts of [[1], [2], [1, 2], [1]])
      log.appendAsLeader(Buffer.concat(counts.map((records) => buildTestBatch({ records }))), 1, 0)
  const end = cached.logEndOffset
  assert.deepEqual([end, cached.bytesFrom(0) < Infinity], [7, true])
  for (let offset = 0; offset < end; offset++)
    for (let until = offset; until <= end; until++)
      for (const maxBytes of [batchBytes - 1, batchBytes, 3 * batchBytes, 1_000_000]) {
        const readFrom = async (log: typeof cached) => {
          const { records, startOffset, endOffset } = asRead(await log.read(offset, maxBytes, until, offset % 2 === 0))
          return { bytes: Buffer.concat(records), startOffset, endOffset }
        }
        assert.deepEqual(await readFrom(cached), await readFrom(uncached), `${maxBytes} bytes from ${offset} until ${until}`)
      }
})
