import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type BorrowedBytes, copyBytes, poisonByte, poisonReleasedMemory } from '../../base/borrowed.ts'
import { BufferPool } from '../../base/buffer-pool.ts'
import type { ConnectionEvents } from '../../base/ports.ts'
import type { Peer } from '../client/peer.ts'
import type { TailLocation } from '../../log/tail-memory.ts'
import { apis } from '../../protocol/apis.ts'
import { FrameAssembler } from '../../protocol/frame-assembler.ts'
import { retainBytes } from '../../protocol/frame-memory.ts'
import { LargeFrames } from '../../protocol/large-frames.ts'
import { MemoryDisk } from '../../sim/memory-disk.ts'
import { reportSent } from '../../sim/sent-memory.ts'
import { type Handler, noResponse } from './handlers.ts'

const keep = (_bytes: Buffer | null | undefined): void => {}

/** Never called: the compiler runs this test, and fails if one of the marked lines compiles. */
export function keepingBorrowedBytesDoesNotCompile(
  bytes: BorrowedBytes,
  assembler: FrameAssembler,
  peer: Peer,
  tail: TailLocation,
): unknown {
  keep(copyBytes(bytes))
  keep(retainBytes(bytes))
  // @ts-expect-error a slice is borrowed too
  keep(bytes.subarray(1))
  // @ts-expect-error a frame
  keep(assembler.next())
  // @ts-expect-error a slice of the log tail
  keep(tail.records)
  // @ts-expect-error socket data
  const onData: ConnectionEvents['onData'] = (data) => keep(data)
  // @ts-expect-error a receiver cannot declare socket data as a Buffer
  const onBuffer: ConnectionEvents['onData'] = (data: Buffer) => keep(data)
  const produce: Handler<'produce'> = (request) => {
    // @ts-expect-error the records of a Produce request
    keep(request.topicData[0]?.partitionData[0]?.records)
    return noResponse
  }
  const fetched = peer.requestInPlace(apis.fetch, 4, { maxWaitMs: 0, minBytes: 0, topics: [] }, { timeoutMs: 0 }, (response) => {
    // @ts-expect-error the records of a follower's Fetch response
    keep(response.responses[0]?.partitions[0]?.records)
  })
  return [onData, onBuffer, produce, fetched]
}

const isPoisoned = (bytes: Buffer): boolean => bytes.every((byte) => byte === poisonByte)

test('in simulation, released pool blocks, large frames and sent buffers are overwritten', () => {
  poisonReleasedMemory()
  const pool = new BufferPool({ largestBytes: 8_192, keptBytesMax: 8_192 })
  const block = pool.take(8_192).fill(1)
  pool.release(block)
  assert.ok(isPoisoned(block))

  const frames = new LargeFrames()
  const frame = frames.take(100).subarray(0, 100).fill(1)
  frames.retain(frame)
  frames.release(frame)
  assert.equal(isPoisoned(frame), false)
  frames.release(frame)
  assert.ok(isPoisoned(frame))

  const sent = new MemoryDisk().bufferToSend(100).fill(1)
  reportSent([sent.subarray(10)])
  assert.ok(isPoisoned(sent))
})

test('in simulation, an assembled frame is overwritten when the assembler moves on, and its copy is not', () => {
  poisonReleasedMemory()
  const assembler = new FrameAssembler(100)
  assembler.push(Buffer.from([0, 0, 0, 2, 1]))
  assembler.push(Buffer.from([2]))
  const frame = assembler.next()
  assert.ok(frame !== null)
  const copy = copyBytes(frame)
  assembler.copyUnread()
  assert.ok(isPoisoned(copyBytes(frame)))
  assert.deepEqual([...copy], [1, 2])
})
