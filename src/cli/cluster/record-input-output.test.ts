import assert from 'node:assert/strict'
import { test } from 'node:test'
import fc from 'fast-check'
import { LineSplitter } from './lines.ts'
import { parsePosition } from './positions.ts'
import { recordText } from './record-text.ts'

test('lines do not depend on the boundaries of chunks', () => {
  const property = fc.property(fc.array(fc.string({ unit: fc.constantFrom('a', '\n', '\r') })), (chunks) => {
    const splitter = new LineSplitter(1_000)
    const lines = [...chunks.flatMap((it) => [...splitter.push(Buffer.from(it))]), ...splitter.end()].map(String)
    const expected = chunks.join('').split(/\r?\n/)
    assert.deepEqual(lines, expected.at(-1) === '' ? expected.slice(0, -1) : expected)
  })
  fc.assert(property, { seed: 1 })
})

test('a line above the limit is refused before it ends', () => {
  const splitter = new LineSplitter(3)
  assert.throws(() => [...splitter.push(Buffer.from('abc\nabcd'))], /limit of 3 bytes/)
  assert.equal(splitter.lineNumber, 2)
})

test('the text of any bytes has no control that a terminal acts on', () => {
  const piece = fc.oneof(fc.uint8Array(), fc.constantFrom('\u009b', '\u202e', '\u2066', '\u061c', 'é')).map((it) => Buffer.from(it))
  const property = fc.property(fc.array(piece), (pieces) => {
    assert.doesNotMatch(recordText(Buffer.concat(pieces)).text, /(?!\t)[\p{Cc}\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/u)
  })
  fc.assert(property, { seed: 1, numRuns: 300 })
  assert.deepEqual(recordText(Buffer.from('{"a":"\\n\u00a0"}')), { text: '{"a":"\\n\u00a0"}', isEscaped: false })
})

test('a time is UTC unless it has a zone, and an impossible one is refused', () => {
  const times = { '1970-01-02': 86_400_000, '1970-01-01 02:00+01:00': 3_600_000, '1970-01-01T00:00:01.5': 1_500, '@7': 7, '2s': 8_000 }
  for (const [text, timestamp] of Object.entries(times)) assert.deepEqual(parsePosition(text, 10_000), { type: 'time', timestamp })
  for (const text of ['', '1.5', '2026-02-30', '2026-13-01', '2026-01-01T25:00', '1969-12-31', 'May 5'])
    assert.equal(parsePosition(text, 0), null, text)
})
