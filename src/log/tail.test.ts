import assert from 'node:assert/strict'
import { test } from 'node:test'
import { viewBytes } from '../base/borrowed.ts'
import { Prng } from '../base/prng.ts'
import { largeFrames } from '../protocol/frame-memory.ts'
import { type TailLocation, type Sender, retainForSend } from './tail-memory.ts'
import { Tail, TailBudget } from './tail.ts'

/** Reports slices as sent when the test calls `sent`. */
class Connections implements Sender {
  readonly watched = new Map<ArrayBufferLike, () => void>()

  watchSent(memory: Buffer, onSent: () => void): void {
    this.watched.set(memory.buffer, onSent)
  }

  sent(places: readonly TailLocation[]): void {
    for (const { records } of places) this.watched.get(viewBytes(records).buffer)?.()
  }
}

test('all tails together stay within the budget, and the oldest append is evicted first', () => {
  const budget = new TailBudget({ tailBytesMax: 10_000, tailBytesPerLogMax: 6_000 }, new Connections())
  const tails = [new Tail(budget), new Tail(budget)]
  for (let i = 0; i < 100; i++) {
    for (const tail of tails) tail.push(i, i, Buffer.alloc(700))
    assert.ok(budget.bytes <= 10_000)
  }
  for (const tail of tails) {
    assert.ok(tail.startOffset > 90 && tail.startOffset < 100)
    assert.equal(tail.take(tail.startOffset, Infinity).appends.length, 100 - tail.startOffset)
    tail.clear()
    assert.equal(tail.startOffset, Infinity)
  }
  assert.equal(budget.bytes, 0)
})

test('a tail returns the appended bytes and their size despite appends and evictions in other tails', () => {
  const budget = new TailBudget({ tailBytesMax: 400_000, tailBytesPerLogMax: 150_000 }, new Connections())
  const tails = [0, 1, 2].map(() => new Tail(budget))
  const sizes = tails.map((): number[] => [])
  const random = new Prng(5)
  const received = Buffer.alloc(60_000)
  for (let i = 0; i < 3_000; i++) {
    const which = random.below(3)
    const tail = tails[which]
    const ofTail = sizes[which]
    assert.ok(tail !== undefined && ofTail !== undefined)
    const offset = ofTail.length
    const records = received.subarray(0, 1 + random.below(i % 50 === 0 ? received.length : 900)).fill(offset & 0xff)
    tail.push(offset, offset, records)
    ofTail.push(records.length)
    received.fill(0xdb)
    if (random.below(200) === 0) tails[random.below(3)]?.clear()
    for (const [at, other] of tails.entries()) {
      const from = other.startOffset
      if (from === Infinity) continue
      const found = other.take(from, Infinity).appends.map((it) => it.location)
      const expected = sizes[at]?.slice(from) ?? []
      assert.deepEqual(
        found.map((it) => it.records.length),
        expected,
      )
      assert.ok(found.every((it, index) => viewBytes(it.records).equals(Buffer.alloc(it.records.length, (from + index) & 0xff))))
      assert.equal(
        other.bytesFrom(from),
        expected.reduce((sum, bytes) => sum + bytes, 0),
      )
    }
  }
})

test('small appends to idle logs are evicted, so that they do not keep whole blocks alive', () => {
  const budget = new TailBudget({ tailBytesMax: 1 << 20, tailBytesPerLogMax: 1 << 17 }, new Connections())
  const busy = new Tail(budget)
  const quiet = Array.from({ length: 500 }, () => new Tail(budget))
  for (const [i, tail] of quiet.entries()) {
    tail.push(0, 0, Buffer.alloc(10))
    for (let j = 0; j < 10; j++) busy.push(i * 10 + j, i * 10 + j, Buffer.alloc(8_000))
  }
  assert.ok(quiet.at(-1)?.startOffset === 0 && quiet[0]?.startOffset === Infinity)
})

test('the number of tiny appends is bounded too', () => {
  const budget = new TailBudget({ tailBytesMax: 1 << 20, tailBytesPerLogMax: 1 << 16 }, new Connections())
  const tail = new Tail(budget)
  for (let i = 0; i < 10_000; i++) tail.push(i, i, Buffer.alloc(70))
  assert.ok(tail.take(0, Infinity).appends.length < 250)
})

test('a slice is not overwritten until it is sent, and its memory is then reused', () => {
  const connections = new Connections()
  const tail = new Tail(new TailBudget({ tailBytesMax: 1 << 18, tailBytesPerLogMax: 1 << 18 }, connections))
  const random = new Prng(7)
  const unsent: { readonly places: readonly TailLocation[]; readonly offset: number }[] = []
  for (let offset = 0; offset < 2_000; offset++) {
    tail.push(offset, offset, Buffer.alloc(1 + random.below(20_000), offset & 0xff))
    const appends = tail.take(offset, 1).appends.map((it) => it.location)
    for (const it of appends) retainForSend(it, it.records)
    unsent.push({ places: appends, offset })
    if (random.below(50) === 0) tail.clear()
    while (unsent.length > random.below(30)) {
      const first = unsent.shift()
      assert.ok(first?.places.every(({ records }) => viewBytes(records).every((byte) => byte === (first.offset & 0xff))))
      connections.sent(first?.places ?? [])
    }
  }
  assert.ok(connections.watched.size < 200, `${connections.watched.size} blocks`)
})

test('a lent large frame is reused once the tail has released it and all its slices are sent', () => {
  const connections = new Connections()
  const tail = new Tail(new TailBudget({ tailBytesMax: 1 << 18, tailBytesPerLogMax: 1 << 18 }, connections))
  const frame = largeFrames.take(17_000_000)
  const isUsedAgain = (): boolean => largeFrames.take(17_000_000).buffer === frame.buffer
  tail.lend(0, 0, frame.subarray(100))
  largeFrames.release(frame)
  assert.equal(isUsedAgain(), false)
  const appends = tail.take(0, 1).appends.map((it) => it.location)
  for (const it of appends) retainForSend(it, it.records)
  for (const it of appends) retainForSend(it, it.records)
  tail.dropBelow(1)
  connections.sent(appends)
  assert.equal(isUsedAgain(), false)
  connections.sent(appends)
  assert.equal(isUsedAgain(), true)
})
