import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { MalformedError, Reader } from '../reader.ts'
import { Writer } from '../writer.ts'
import { RecordCursor } from './record-cursor.ts'

type Seen = readonly (readonly number[])[] | 'malformed'

/** Each record's timestamp, offset, key, value and headers, according to the cursor. */
function byCursor(bytes: Buffer, count: number): Seen {
  const cursor = new RecordCursor(bytes)
  const seen = []
  try {
    for (let i = 0; i < count; i += 1) {
      cursor.next()
      const { timestampDelta, offsetDelta, keyLength, keyAt, valueLength, valueAt, headerCount, headersAt } = cursor
      seen.push([timestampDelta, offsetDelta, keyLength, keyAt, valueLength, valueAt, headerCount, headersAt, cursor.position])
    }
  } catch (error) {
    assert.ok(error instanceof MalformedError)
    return 'malformed'
  }
  return seen
}

/** The same fields from a straightforward reference parser. */
function byFormat(bytes: Buffer, count: number): Seen {
  let at = 0
  const seen = []
  try {
    for (let i = 0; i < count; i += 1) {
      const outer = new Reader(bytes, at)
      const length = outer.varint()
      if (length < 0 || length > outer.remaining) return 'malformed'
      const end = outer.position + length
      const reader = new Reader(bytes, outer.position, end)
      const field = (nullable: boolean): readonly [number, number] => {
        const size = reader.varint()
        if (size < (nullable ? -1 : 0)) throw new MalformedError('a negative length')
        const from = reader.position
        reader.slice(Math.max(0, size))
        return [size, from]
      }
      reader.int8()
      const numbers = [reader.varlong(), reader.varint(), ...field(true), ...field(true)]
      const headerCount = reader.varint()
      const headersAt = reader.position
      if (headerCount < 0) return 'malformed'
      for (let header = 0; header < headerCount; header += 1) {
        field(false)
        field(true)
      }
      if (reader.position !== end) return 'malformed'
      at = end
      seen.push([...numbers, headerCount, headersAt, end])
    }
  } catch (error) {
    assert.ok(error instanceof MalformedError)
    return 'malformed'
  }
  return seen
}

/** A random record whose numbers have any size and sign, but are mostly small. */
function recordOf(random: Prng): Buffer {
  const any = (): number => (random.below(4) === 0 ? random.uint32() - 2 ** 31 : random.below(random.below(3) === 0 ? 70_000 : 120))
  const body = new Writer()
  const field = (sizeMax: number): void => {
    const size = random.below(4) === 0 ? -1 : random.below(random.below(9) === 0 ? sizeMax : 100)
    body.varint(size)
    body.raw(Buffer.alloc(Math.max(0, size), random.below(256)))
  }
  body.int8(0)
  body.varlong(random.below(20) === 0 ? any() * 2 ** 20 : any())
  body.varint(any())
  field(9_000)
  field(20_000)
  const headers = random.below(5) === 0 ? 1 + random.below(3) : 0
  body.varint(headers)
  for (let i = 0; i < headers; i += 1) {
    body.varint(1)
    body.raw(Buffer.from('h'))
    field(10)
  }
  const whole = new Writer()
  const bytes = body.toBuffer()
  whole.varint(bytes.length)
  whole.raw(bytes)
  return whole.toBuffer()
}

test('the cursor agrees with the reference parser on valid, mutated and truncated records', () => {
  const outcomes = { valid: 0, malformed: 0 }
  for (let seed = 1; seed <= 6_000; seed += 1) {
    const random = new Prng(seed)
    const records = Array.from({ length: 1 + random.below(4) }, () => recordOf(random))
    const whole = Buffer.concat(records)
    const bytes = random.below(5) === 0 ? whole.subarray(0, random.below(whole.length)) : whole
    for (let mutated = random.below(3); mutated > 0 && bytes.length > 0; mutated -= 1) {
      const at = random.below(2) === 0 ? random.below(Math.min(12, bytes.length)) : random.below(bytes.length)
      bytes[at] = random.below(2) === 0 ? random.below(256) : (bytes[at] ?? 0) ^ (1 << random.below(8))
    }
    const found = byCursor(bytes, records.length)
    assert.deepEqual(found, byFormat(bytes, records.length), `seed ${seed}`)
    outcomes[found === 'malformed' ? 'malformed' : 'valid'] += 1
  }
  assert.ok(outcomes.valid > 1_000 && outcomes.malformed > 1_000, JSON.stringify(outcomes))
})
