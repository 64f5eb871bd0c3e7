// @needs own-process
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeLeniently, decodeText } from './user-files.ts'

const text = 'first\nkey:é上😀\nnext'
const utf16 = (content: string): Buffer => Buffer.from(content, 'utf16le')
const utf32 = (content: string): Buffer => Buffer.from(Uint32Array.from(content, (it) => it.codePointAt(0) ?? 0).buffer)

test('UTF-8, and UTF-16 with a byte order mark, give the same text with any line end', () => {
  for (const lineEnd of ['\n', '\r\n', '\r']) {
    const saved = text.replaceAll('\n', lineEnd)
    const marked = `\ufeff${saved}`
    for (const bytes of [Buffer.from(saved), Buffer.from(marked), utf16(marked), utf16(marked).swap16()])
      assert.equal(decodeText('file', bytes), text)
  }
})

test('valid UTF-8 may be empty, or contain U+FFFD', () => {
  for (const content of ['', '# gr\ufffd\ufffde']) assert.equal(decodeText('file', Buffer.from(content)), content)
})

test('any other encoding is refused with the name and the line', () => {
  const cases: readonly (readonly [Buffer, line: number])[] = [
    [Buffer.from('first\r\n# größe', 'latin1'), 2],
    [utf16('a=b'), 1],
    [utf16(text).swap16(), 1],
    [utf16(`\ufeff${text}`).subarray(0, -1), 3],
    [utf32(`\ufeff${text}`), 1],
    [utf32(`\ufeff${text}`).swap32(), 1],
    [Buffer.concat([Buffer.from(`${text}\n`), utf16('a=b')]), 4],
  ]
  for (const [bytes, line] of cases)
    assert.throws(() => decodeText('a.txt', bytes), { message: `Cannot read a.txt: line ${line} is not UTF-8 text; save it as UTF-8.` })
})

test('lenient decoding honours the mark, and keeps the text around an invalid byte', () => {
  assert.equal(decodeLeniently(utf16(`\ufeff${text}`)), text)
  assert.equal(decodeLeniently(Buffer.from('friendlyName: é\n-----BEGIN', 'latin1')), 'friendlyName: \ufffd\n-----BEGIN')
})
