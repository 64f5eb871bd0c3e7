import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MalformedError } from '../../protocol/reader.ts'
import { recordBytes } from '../../protocol/records/record-size.ts'
import { decodeTransactionRecord, encodeTransactionRecord, recordBytesMax, tombstone, type TransactionRecord } from './records.ts'

const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex')
const key = hex('0000 0002 6964')
const times = '0000000000000009 0000000000000008'
const version0 = (state: string): Buffer => hex(`0000 0000000000000064 0005 0000ea60 ${state} 00000001 0001 74 00000001 00000003 ${times}`)
const version1 = (tags: string): Buffer => hex(`0001 0000000000000064 7fff 0000ea60 02 02 02 74 02 00000003 00 ${times} ${tags}`)
const knownTags = '00 08 0000000000000064 01 08 00000000000000c8 02 02 0002'
const lastEpochTag = 'c49e01 02 7ffe'

function decoded(value: Buffer | null): TransactionRecord {
  const record = decodeTransactionRecord(key, value)
  assert.ok(record.type === 'transaction')
  return record
}

test('both value versions and tombstones round-trip', () => {
  for (const value of [version0('01'), version1(`03 ${knownTags}`), version1(`04 ${knownTags} ${lastEpochTag}`), null])
    assert.deepEqual(encodeTransactionRecord(decoded(value)), { key, value })
})

test('unknown tags are ignored', () => {
  assert.deepEqual(decoded(version1(`05 ${knownTags} 03 02 0001 09 01 ff`)).metadata, {
    state: 'PrepareCommit',
    producerId: 100,
    producerEpoch: 32_767,
    previousProducerId: 100,
    nextProducerId: 200,
    lastProducerEpoch: -1,
    timeoutMs: 60_000,
    topics: [{ topic: 't', partitions: [3] }],
    startTimestamp: 8,
    lastUpdateTimestamp: 9,
    clientTransactionVersion: 2,
  })
})

test('unknown key and value versions are reported, and corrupt records throw', () => {
  assert.deepEqual(decodeTransactionRecord(hex('0001 ff'), null), { type: 'unknown', reason: 'key version 1' })
  assert.deepEqual(decodeTransactionRecord(key, hex('0002 ff')), { type: 'unknown', reason: 'value version 2' })
  for (const value of [version0('08'), version0('01').subarray(0, 20), hex('00')]) assert.throws(() => decoded(value), MalformedError)
  assert.throws(() => decodeTransactionRecord(null, null), MalformedError)
})

test('Dead and PrepareEpochFence can be read', () => {
  assert.equal(decoded(version0('06')).metadata, null)
  assert.equal(decoded(version0('07')).metadata?.state, 'Ongoing')
})

test('recordBytesMax is an upper bound', () => {
  const { metadata } = decoded(version1(`04 ${knownTags} ${lastEpochTag}`))
  assert.ok(metadata)
  const records = [tombstone('é'.repeat(16_000))]
  for (const count of [0, 1, 200]) {
    const topics = Array.from({ length: count }, () => ({ topic: 't'.repeat(249), partitions: Array.from({ length: count }, () => 1) }))
    for (const valueVersion of [0, 1])
      records.push({
        type: 'transaction',
        transactionalId: 'é'.repeat(16_000),
        valueVersion,
        metadata: { ...metadata, topics, clientTransactionVersion: 2 * valueVersion },
      })
  }
  for (const record of records) {
    const bytes = encodeTransactionRecord(record)
    assert.ok(recordBytes(1_000_000, bytes.key, bytes.value) <= recordBytesMax(record))
  }
})
