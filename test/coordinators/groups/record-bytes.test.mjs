// @tier integration
// @always stored data
// @seconds 15
// Compares the encoding of every record type and version of __consumer_offsets and __share_group_state with Kafka's generated classes and
// serdes, in both directions. The records are random; set WIRE_SEED=n for another seed.
import assert from 'node:assert/strict'
import { before, describe, test } from 'node:test'
import { without } from '../../rig/peers.mjs'
import { runJava } from '../../protocol/java.mjs'
import { load } from '../../protocol/schemas.mjs'
import { javaClass, recordTypes, shareStateRecordTypes, withoutGroupCoordinator } from './record-schemas.mjs'

const seed = Number(process.env.WIRE_SEED ?? 1)
const samplesEach = 25
const skip = without('java') || withoutGroupCoordinator()

const int16 = (value) => {
  const bytes = Buffer.alloc(2)
  bytes.writeInt16BE(value)
  return bytes
}

const hasUnknownTags = (value) =>
  value !== null &&
  typeof value === 'object' &&
  !Buffer.isBuffer(value) &&
  ('unknownTags' in value || Object.values(value).some(hasUnknownTags))

/**
 * Converts a value to the form that Kafka's JsonConverter classes expect. Numbers are wrapped in marks, because JSON.stringify cannot print
 * every int64.
 */
function json(value) {
  if (Buffer.isBuffer(value)) return value.toString('base64')
  if (Array.isArray(value)) return value.map(json)
  if (typeof value === 'number') return `#${value >= 2 ** 63 ? 2n ** 63n - 1n : BigInt(value)}#`
  if (value === null || typeof value !== 'object') return value
  return Object.fromEntries(Object.entries(value).map(([name, inner]) => [name, json(inner)]))
}
const jsonText = (value) => JSON.stringify(json(value)).replace(/"#(-?\d+)#"/g, '$1')

describe('encoding of group records', { skip }, () => {
  /** Individual key and value messages. */
  const messages = []
  /** Whole records. */
  const records = []

  before(async () => {
    const { encode } = await load('protocol', 'codec.js')
    const { Prng } = await load('base', 'prng.js')
    const { randomMessage } = await load('sim', 'wire', 'random-message.js')
    const { decodeGroupRecord, encodeGroupRecord } = await load('coordinators', 'groups', 'records', 'record-bytes.js')
    const { decodeShareStateRecord, encodeShareStateRecord } = await load('coordinators', 'share', 'state', 'records.js')
    const types = [
      ...(await recordTypes()).map((it) => ({ ...it, coordinator: 'group', read: decodeGroupRecord, write: encodeGroupRecord })),
      ...(await shareStateRecordTypes()).map((it) => ({
        ...it,
        coordinator: 'share',
        read: decodeShareStateRecord,
        write: encodeShareStateRecord,
      })),
    ]
    const prng = new Prng(seed)
    const draw = (coordinator, schema, version) => {
      const message = randomMessage(prng, schema, version)
      const bytes = encode(schema, version, message)
      const line = [javaClass(coordinator, schema), version, bytes.toString('hex'), hasUnknownTags(message) ? '-' : jsonText(message)].join(
        '\t',
      )
      messages.push({ what: `${schema.name} version ${version}`, hex: bytes.toString('hex'), line, hasJson: !hasUnknownTags(message) })
      return bytes
    }
    for (const { type, key, value, coordinator, read, write } of types) {
      for (let version = value.validVersions.from; version <= value.validVersions.to; version += 1) {
        for (let i = 0; i < samplesEach; i += 1) {
          const keyBytes = Buffer.concat([int16(key.apiKey), draw(coordinator, key, 0)])
          const valueBytes = i === 0 && type !== 'shareUpdate' ? null : Buffer.concat([int16(version), draw(coordinator, value, version)])
          const what = `${type} version ${version}`
          records.push({ what, coordinator, keyName: key.name, key: keyBytes, value: valueBytes })
          // The same record in the version that Odradek writes
          const written = write(read(keyBytes, valueBytes))
          records.push({ what: `${what}, re-encoded`, coordinator, keyName: key.name, key: written.key, value: written.value })
        }
      }
    }
    const ask = (program, asked) => {
      const outputs = runJava(
        program,
        [],
        asked.map((it) => it.line),
      )
      assert.equal(outputs.length, asked.length)
      outputs.forEach((output, i) => (asked[i].output = output))
    }
    for (const record of records)
      record.line = `${record.key.toString('hex')}\t${record.value?.toString('hex') ?? '-'}\t${record.coordinator}`
    ask('JsonBytes', messages)
    ask('RecordSerde', records)
  })

  test("Kafka's classes write the same bytes for the same message", () => {
    const compared = messages.filter((it) => it.hasJson)
    assert.ok(compared.length > 500)
    for (const { what, hex, output, line } of compared) {
      assert.ok(!output.startsWith('!'), `${what}: ${output} for ${line}`)
      assert.equal(hex, output.split('\t')[0], `${what}: ${line}`)
    }
  })

  test("Kafka's classes round-trip our bytes, including unknown tags", () => {
    for (const { what, hex, output } of messages) {
      assert.ok(!output.startsWith('!'), `${what}: ${output}`)
      assert.equal(output.split('\t')[1], hex, what)
    }
  })

  // Kafka's loader skips a record with this exception, and fails with any other.
  test("Kafka's serde reports a kept offset as an unknown type", async () => {
    const { encodeGroupRecord } = await load('coordinators', 'groups', 'records', 'record-bytes.js')
    const topicId = 'VmG1Xq2yRg2k3sTnJw7ZQA'
    const { key, value } = encodeGroupRecord({
      type: 'keptOffset',
      key: { groupId: 'g', topicId, partition: 0 },
      value: { topic: 't', offset: 1, leaderEpoch: 0, metadata: '', keptAt: 1, isDeleted: true, isStaged: false, replacedTopicId: topicId },
    })
    const lines = [value.toString('hex'), '-'].map((it) => `${key.toString('hex')}\t${it}\tgroup`)
    const outputs = runJava('RecordSerde', [], lines)
    assert.deepEqual(
      outputs.map((it) => /^!\S*(UnknownRecordTypeException)/.exec(it)?.[1] ?? it),
      lines.map(() => 'UnknownRecordTypeException'),
    )
  })

  test("Kafka's serde round-trips our records, including tombstones", () => {
    for (const { what, keyName, key, value, output } of records) {
      assert.ok(!output.startsWith('!'), `${what}: ${output}`)
      const [name, version, keyHex, valueHex] = output.split('\t')
      assert.equal(name, keyName, what)
      assert.equal(version, value === null ? '-' : String(value.readInt16BE(0)), what)
      assert.equal(keyHex, key.toString('hex'), what)
      assert.equal(valueHex, value?.toString('hex') ?? '-', what)
    }
  })
})
