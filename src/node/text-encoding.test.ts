// @needs own-process
import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { test } from 'node:test'
import { decodeText, toByteEncodedStream } from './text-encoding.ts'

const bytewise = (bytes: Buffer) => buffer(toByteEncodedStream('input', Readable.from([...bytes].map((it) => Buffer.of(it))), () => {}))

test('a file and a stream give the same text in every encoding', async () => {
  const text = 'key:é上😀\nnext'
  for (const saved of [text, `\ufeff${text}`]) {
    for (const bytes of [Buffer.from(saved), Buffer.from(saved, 'utf16le'), Buffer.from(saved, 'utf16le').swap16()])
      assert.deepEqual([decodeText('file', bytes), String(await bytewise(bytes))], [text, text])
  }
})

test('binary and short streams are unchanged, and an unreadable encoding is named', async () => {
  for (const hex of ['', '61', 'efbb', '0000000001ff', '01000200'])
    assert.equal((await bytewise(Buffer.from(hex, 'hex'))).toString('hex'), hex)
  await assert.rejects(bytewise(Buffer.from('fffe000061000000', 'hex')), /UTF-32/)
  await assert.rejects(bytewise(Buffer.from('fffe610062', 'hex')), /UTF-16, but is truncated/)
})
