import assert from 'node:assert/strict'
import { test } from 'node:test'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import { lastOffsetAt, lastOffsetDeltaAtByte, stampCrc } from '../../protocol/records/batch-header.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { SegmentComparison } from './segment-comparison.ts'

/** Spans three offsets. With fewer than three letters, compaction has removed its last records. */
function batch(baseOffset: number, letters: string): Buffer {
  const bytes = buildBatch(
    { baseOffset, timestamp: 1 },
    Array.from(letters, (it) => ({ value: Buffer.from(it) })),
  )
  bytes.writeInt32BE(2, lastOffsetDeltaAtByte)
  stampCrc(bytes, 0, bytes.length)
  return bytes
}

async function compare(local: Buffer[], stored: Buffer[], range = { startOffset: 0, endOffset: 9 }): Promise<string> {
  const file = Buffer.concat(local)
  const readUnverified = (position: number, into: Buffer) => Promise.resolve(file.subarray(position).copy(into))
  const comparison = new SegmentComparison({ sizeBytes: file.length, readUnverified }, new ManualClock())
  const endOffset = lastOffsetAt(stored.at(-1) ?? assert.fail('no batch'), 0) + 1
  if (!(await comparison.matches(Buffer.concat(stored), endOffset, range))) return 'different'
  return comparison.isConclusive ? 'stored' : 'unknown'
}

function flipped(bytes: Buffer, at: number): Buffer {
  const copy = Buffer.from(bytes)
  copy.writeUInt8(copy.readUInt8(at) ^ 1, at)
  return copy
}

const [a, b, c] = [batch(0, 'abc'), batch(3, 'def'), batch(6, 'ghi')]

test('other records of the same size and time differ, whatever the boundaries', async () => {
  const middle = { startOffset: 3, endOffset: 6 }
  for (const [stored, expected] of [
    [b, 'stored'],
    [batch(3, 'dXf'), 'different'],
  ] as const) {
    assert.equal(await compare([a, b, c], [a, stored, c]), expected)
    assert.equal(await compare([b], [a, stored, c], middle), expected)
    assert.equal(await compare([a, b], [stored, c], middle), expected)
  }
})

test('differently compacted copies match only if their shared records do', async () => {
  for (const [compacted, expected] of [
    [batch(3, 'de'), 'stored'],
    [batch(3, 'dX'), 'different'],
  ] as const) {
    assert.equal(await compare([a, b, c], [compacted]), expected)
    assert.equal(await compare([compacted], [a, b, c]), expected)
  }
})

test('no corrupt local byte is taken for another history, or hides one', async () => {
  for (let at = 0; at < b.length; at++) {
    assert.equal(await compare([a, flipped(b, at), c], [a, b, c]), 'stored', `byte ${at}`)
    assert.equal(await compare([a, flipped(b, at), c], [a, b, batch(6, 'gXi')]), 'different', `byte ${at}`)
  }
})

test('a corrupt local batch that the store has in another size proves nothing', async () => {
  assert.equal(await compare([a, flipped(b, 70), c], [a, batch(3, 'd'), c]), 'unknown')
})
