import assert from 'node:assert/strict'
import { test } from 'node:test'
import { gzipSync } from 'node:zlib'
import { objectKey } from './keys.ts'
import { orders } from './location-fixture.test.ts'
import { decodeManifest, encodeManifest, type Manifest, sha256Of, summaryOf } from './manifest.ts'
import { noSettings } from './settings-format.ts'

const id = '20260102T030405Z-0123abcd'
const key = objectKey(id, 0)
const objects = [0, 1].map((at) => ({
  key: objectKey(id, at),
  sizeBytes: 70,
  sha256: sha256Of(''),
  baseOffset: at * 5,
  nextOffset: at * 5 + 5,
}))
const topic = { ...orders, partitions: [{ logStartOffset: 2, endOffset: 10, objects, abortedMarkers: [9], continuation: null }] }
const manifest: Manifest = {
  version: 1,
  id,
  clusterId: '../cluster\n',
  startedAt: 1,
  cutAt: 2,
  selection: ['ord.*'],
  copiedBytes: 140,
  topics: [topic],
  groupOffsets: [{ group: '../é', topic: 'orders', partition: 0, offset: 4, metadata: '', isShare: false }],
  settings: noSettings,
  omissions: [],
}

/** Edits the content, and computes new checksums. */
function edited(from: string, to: string): Buffer {
  const json = JSON.stringify(manifest)
  assert.ok(json.includes(from), from)
  const content = gzipSync(json.replace(from, () => to))
  const header = JSON.stringify({ ...summaryOf(manifest), contentSha256: sha256Of(content) })
  return Buffer.concat([Buffer.from(`odradek-backup 1 ${sha256Of(header)}\n${header}\n`), content])
}

test('a manifest is read as it was written, and may have unknown fields', () => {
  assert.deepEqual(decodeManifest(encodeManifest(manifest), id, 'm'), manifest)
  assert.deepEqual(decodeManifest(edited('"omissions"', '"later":1,"omissions"'), id, 'm').topics, manifest.topics)
})

test('every changed byte and every truncation is detected', () => {
  const bytes = encodeManifest(manifest)
  for (let at = 0; at < bytes.length; at += 1) {
    const changed = Buffer.from(bytes)
    // A higher format version has another error, so the change must lower it.
    changed.writeUInt8(bytes.readUInt8(at) ^ 2, at)
    for (const it of [changed, bytes.subarray(0, at)])
      assert.throws(() => decodeManifest(it, id, 'm'), { code: 'CORRUPT_MESSAGE', message: /^m is damaged: / }, `byte ${at}`)
  }
})

test('an edited manifest with valid checksums is refused with the field that is wrong', () => {
  const badKey = /manifest\.topics\[0]\.partitions\[0]\.objects\[0]\.key is invalid/
  const edits: [string, string, RegExp][] = [
    [key, '../outside', badKey],
    [key, `/${key}`, badKey],
    [key, `${key}/../../../../outside`, badKey],
    [key, `${key}\\n`, badKey],
    [key, `odradek-backup/backups/${id}.manifest`, badKey],
    ['"name":"orders"', '"name":"../orders"', /topics\[0]\.name is invalid/],
    ['"offset":4', '"offset":"4"', /groupOffsets\[0]\.offset is invalid/],
    ['"topics":[', `"topics":[${JSON.stringify(topic)},`, /topic orders appears twice/],
    ['"topics":[', '"topics":[null,', /topics\[0] is invalid/],
    ['"baseOffset":5', '"baseOffset":4', /offsets of orders-0 are out of order/],
    ['"endOffset":10', '"endOffset":9', /offsets of orders-0 are out of order/],
    ['"continuation":null', '"continuation":{"nextOffset":10,"leaderEpoch":1e10}', /continuation\.leaderEpoch is invalid/],
    ['"acls":[]', '"acls":[{}]', /the field manifest\.settings\.acls\[0]\.principal is invalid\.$/],
    ['"cutAt":2', '"cutAt":3', /header and its content differ in cutAt/],
    ['{', '', /not gzip-compressed JSON/],
  ]
  for (const [from, to, message] of edits)
    assert.throws(() => decodeManifest(edited(from, to), id, 'm'), { code: 'CORRUPT_MESSAGE', message })
})

test('a newer format and a renamed manifest are refused', () => {
  assert.throws(() => decodeManifest(Buffer.from('odradek-backup 4'), id, 'm'), { code: 'UNSUPPORTED_VERSION', message: /newer release/ })
  assert.throws(() => decodeManifest(encodeManifest(manifest), id.replace('abcd', 'ffff'), 'm'), /renamed/)
})

test('a manifest that could not be read is not written', () => {
  assert.throws(() => encodeManifest({ ...manifest, topics: [{ ...topic, partitions: [] }] }), /topic orders has no partitions/)
})
