import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { LineSplitter } from './lines.ts'
import { RecordReader } from './record-reader.ts'
import { recordText } from './record-text.ts'

test('lines do not depend on the boundaries of chunks', async () => {
  const property = fc.property(fc.array(fc.string({ unit: fc.constantFrom('a', '\n', '\r') })), (chunks) => {
    const splitter = new LineSplitter(1_000)
    const lines = [...chunks.flatMap((it) => [...splitter.push(Buffer.from(it))]), ...splitter.end()].map(String)
    const expected = chunks.join('').split(/\r?\n/)
    assert.deepEqual(lines, expected.at(-1) === '' ? expected.slice(0, -1) : expected)
  })
  await fc.assert(property, { seed: 1 })
})

test('a line above the limit is refused before it ends', () => {
  const splitter = new LineSplitter(3)
  assert.throws(() => [...splitter.push(Buffer.from('abc\nabcd'))], /limit of 3 bytes/)
  assert.equal(splitter.lineNumber, 2)
})

test('the text of any bytes has no control that a terminal acts on', async () => {
  const piece = fc.oneof(fc.uint8Array(), fc.constantFrom('\u009b', '\u202e', '\u2066', '\u061c', 'é')).map((it) => Buffer.from(it))
  const property = fc.property(fc.array(piece), (pieces) => {
    assert.doesNotMatch(recordText(Buffer.concat(pieces)).text, /(?!\t)[\p{Cc}\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/u)
  })
  await fc.assert(property, { seed: 1, numRuns: 300 })
  assert.deepEqual(recordText(Buffer.from('{"a":"\\n\u00a0"}')), { text: '{"a":"\\n\u00a0"}', isEscaped: false })
})

/** The values, warnings and error of an input, in order. */
function eventsOf(input: 'text' | 'json', text: string): string {
  const events: string[] = []
  const reader = new RecordReader({ input, header: [] }, (it) => void events.push(it))
  try {
    for (const records of [reader.push(Buffer.from(text, 'latin1')), reader.end()]) for (const it of records) events.push(String(it.value))
  } catch (error) {
    events.push(`${reader.lineNumber}: ${String(error)}`)
  }
  return events.join('|')
}

test('JSON records may be indented or in an array, and a broken one is named by its first line', () => {
  const records = [{ value: '}"' }, { value: { a: [{}] } }]
  const concatenated = records.map((it) => `\xef\xbb\xbf${JSON.stringify(it, null, 2)}\r\n`).join('')
  for (const text of [JSON.stringify(records), JSON.stringify(records, null, 2), concatenated])
    assert.equal(eventsOf('json', text), '}"|{"a":[{}]}')
  assert.match(eventsOf('json', '{"value":1}\n{"value":2\n{"value":3}\n'), /^1\|2: .*object is not closed$/)
  assert.match(eventsOf('json', '[{"value":1},'), /^1\|1: .*array is not closed$/)
})

test('JSON in UTF-16 is refused', () => {
  for (const mark of ['', '\ufeff'])
    assert.match(eventsOf('json', Buffer.from(`${mark}{"value":1}\r\n`, 'utf16le').toString('latin1')), /^1: .*save it as UTF-8$/)
})

test('the bytes of a line pass unchanged, and with --raw also a final CR', () => {
  const valuesOf = (hex: string, raw: boolean): (string | undefined)[] =>
    [...new RecordReader({ input: 'text', header: [], raw }, () => {}).push(Buffer.from(hex, 'hex'))].map((it) => it.value?.toString('hex'))
  for (const raw of [false, true]) {
    for (const line of ['efbbbf61', 'fffe6100', '61006200', 'e9']) assert.deepEqual(valuesOf(`${line}0a`, raw), [line])
    assert.deepEqual(valuesOf('610d0a', raw), [raw ? '610d' : '61'])
  }
})

test('input that is probably not meant as it reads gets one warning', () => {
  assert.match(eventsOf('text', 'a\n\xe9\n\xe9'), /^a\|Line 2 is not plain UTF-8 text[^|]*\|.\|.$/)
  for (const text of ['a\rb\r', 'a\0', '\xef\xbb\xbfa']) assert.match(eventsOf('text', text), /^Line 1 is not plain UTF-8 text/)
  assert.match(eventsOf('json', '{"value":1,"timestamp":1769860800}'), /looks like seconds/)
})
