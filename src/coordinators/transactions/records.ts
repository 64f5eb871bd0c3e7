import type { Epoch, Offset, Timestamp } from '../../base/units.ts'
import { codec } from '../../protocol/codec.ts'
import { privateTags } from '../../protocol/private-tags.ts'
import { MalformedError, Reader } from '../../protocol/reader.ts'
import { ownerFields } from '../../protocol/messages/move-transactions.ts'
import {
  array,
  bool,
  int16,
  int32,
  int64,
  int8,
  message,
  type Message,
  string,
  struct,
  structs,
  type UnknownTag,
  within,
} from '../../protocol/schema.ts'
import { Writer } from '../../protocol/writer.ts'
import { NO_PRODUCER_EPOCH, NO_PRODUCER_ID, stateNames, type TransactionMetadata } from './metadata.ts'

// The records of `__transaction_state`. A key is an int16 record type followed by the key message. A value is an int16 version followed by
// the value message.

export const transactionLogKey = message('TransactionLogKey', 0, { versions: '0', flexible: 'none' }, { transactionalId: string('0') })

export const transactionLogValue = message(
  'TransactionLogValue',
  0,
  { versions: '0-1', flexible: '1+' },
  {
    producerId: int64('0+'),
    previousProducerId: int64('1+', { tag: 0, default: -1 }),
    nextProducerId: int64('1+', { tag: 1, default: -1 }),
    producerEpoch: int16('0+'),
    nextProducerEpoch: int16('1+', { tag: 3, default: -1 }),
    transactionTimeoutMs: int32('0+'),
    transactionStatus: int8('0+'),
    transactionPartitions: structs('0+', { topic: string('0+'), partitionIds: array('0+', 'int32') }, { nullable: '0+' }),
    transactionLastUpdateTimestampMs: int64('0+'),
    transactionStartTimestampMs: int64('0+'),
    clientTransactionVersion: int16('1+', { tag: 2, default: 0 }),
  },
)

/**
 * A tagged field of value version 1 holds the last producer epoch as an int16, so that the next coordinator recognizes a retried epoch bump
 * (KAFKA-20357). Kafka 4.4 has no such field and skips it. The tag is far above Kafka's, and stays out of the schema, which mirrors Kafka's.
 */
const lastProducerEpochTag = privateTags.LastProducerEpoch
/** Another such field holds the `MoveState`. */
const moveTag = privateTags.MoveState
export const moveValue = message(
  'MoveState',
  0,
  { versions: '0', flexible: '0+' },
  {
    switchNumber: int64('0+'),
    isInterrupted: bool('0+'),
    retiredProducerId: int64('0+'),
    replacedProducerId: int64('0+'),
    remote: struct('0+', ownerFields, { nullable: '0+', default: null }),
  },
)

export interface TransactionRecord {
  readonly type: 'transaction'
  readonly transactionalId: string
  /** Null for a tombstone. */
  readonly metadata: TransactionMetadata | null
  readonly valueVersion: number
  /** Only for a record that was read from the log. */
  readonly batch?: StoredBatch
}

/** The place of a record's batch in the log. Compaction keeps both fields. */
export interface StoredBatch {
  readonly leaderEpoch: Epoch
  readonly baseOffset: Offset
  readonly timestamp: Timestamp
}

/** A record from a newer Kafka. The loader skips it, as Kafka does after an aborted upgrade. */
export interface UnknownRecord {
  readonly type: 'unknown'
  /** For example 'key version 1'. */
  readonly reason: string
}

/**
 * The value version follows the finalized `transaction.version`. Version 0 cannot hold the state of a producer that uses transaction
 * version 2. Kafka fails such a write, which blocks the transactional id after a downgrade; this function selects version 1 instead.
 */
export function transactionRecord(transactionalId: string, metadata: TransactionMetadata, transactionVersion: number): TransactionRecord {
  const valueVersion = transactionVersion >= 1 || metadata.clientTransactionVersion !== 0 || metadata.move !== undefined ? 1 : 0
  return { type: 'transaction', transactionalId, metadata, valueVersion }
}

export function tombstone(transactionalId: string): TransactionRecord {
  return { type: 'transaction', transactionalId, metadata: null, valueVersion: 0 }
}

export function encodeTransactionRecord(record: TransactionRecord): { readonly key: Buffer; readonly value: Buffer | null } {
  const { transactionalId, metadata, valueVersion } = record
  const key = new Writer()
  key.int16(transactionLogKey.apiKey)
  codec(transactionLogKey, 0).write(key, { transactionalId })
  return { key: key.toBuffer(), value: metadata === null ? null : encodeValue(metadata, valueVersion) }
}

function encodeValue(metadata: TransactionMetadata, version: number): Buffer {
  const writer = new Writer()
  writer.int16(version)
  codec(transactionLogValue, version).write(writer, {
    producerId: metadata.producerId,
    previousProducerId: version >= 1 ? metadata.previousProducerId : NO_PRODUCER_ID,
    nextProducerId: version >= 1 ? metadata.nextProducerId : NO_PRODUCER_ID,
    producerEpoch: metadata.producerEpoch,
    transactionTimeoutMs: metadata.timeoutMs,
    transactionStatus: stateNames.indexOf(metadata.state),
    transactionPartitions:
      metadata.state === 'Empty' ? null : metadata.topics.map(({ topic, partitions }) => ({ topic, partitionIds: partitions })),
    transactionLastUpdateTimestampMs: metadata.lastUpdateTimestamp,
    transactionStartTimestampMs: metadata.startTimestamp,
    clientTransactionVersion: metadata.clientTransactionVersion,
    unknownTags: version >= 1 ? [...lastProducerEpochFields(metadata), ...moveFields(metadata)] : [],
  })
  return writer.toBuffer()
}

function lastProducerEpochFields({ lastProducerEpoch }: TransactionMetadata): UnknownTag[] {
  if (lastProducerEpoch === NO_PRODUCER_EPOCH) return []
  const bytes = Buffer.alloc(2)
  bytes.writeInt16BE(lastProducerEpoch)
  return [{ tag: lastProducerEpochTag, bytes }]
}

function lastProducerEpochOf({ unknownTags }: Message<typeof transactionLogValue>): number {
  const field = unknownTags?.find((it) => it.tag === lastProducerEpochTag)
  return field === undefined ? NO_PRODUCER_EPOCH : new Reader(field.bytes).int16()
}

function moveFields({ move }: TransactionMetadata): UnknownTag[] {
  if (move === undefined) return []
  const writer = new Writer()
  codec(moveValue, 0).write(writer, move)
  return [{ tag: moveTag, bytes: writer.toBuffer() }]
}

function moveOf({ unknownTags }: Message<typeof transactionLogValue>): Pick<TransactionMetadata, 'move'> {
  const field = unknownTags?.find((it) => it.tag === moveTag)
  return field === undefined ? {} : { move: codec(moveValue, 0).read(new Reader(field.bytes)) }
}

/** @throws MalformedError if the bytes are not a valid record. */
export function decodeTransactionRecord(key: Buffer | null, value: Buffer | null): TransactionRecord | UnknownRecord {
  if (key === null) throw new MalformedError('transaction state record has no key')
  const keyReader = new Reader(key)
  const keyType = keyReader.int16()
  if (keyType !== transactionLogKey.apiKey) return { type: 'unknown', reason: `key version ${keyType}` }
  const { transactionalId } = codec(transactionLogKey, 0).read(keyReader)
  if (value === null) return tombstone(transactionalId)
  const reader = new Reader(value)
  const valueVersion = reader.int16()
  if (!within(transactionLogValue.validVersions, valueVersion)) return { type: 'unknown', reason: `value version ${valueVersion}` }
  return { type: 'transaction', transactionalId, metadata: metadataOf(codec(transactionLogValue, valueVersion).read(reader)), valueVersion }
}

/** Kafka defines Dead and PrepareEpochFence but does not write them. They are read as a tombstone and as the transaction to be fenced. */
function metadataOf(value: Message<typeof transactionLogValue>): TransactionMetadata | null {
  const state = stateNames[value.transactionStatus]
  if (state === undefined) throw new MalformedError(`transaction state record has the unknown state ${value.transactionStatus}`)
  if (state === 'Dead') return null
  const topics = state === 'Empty' ? [] : (value.transactionPartitions ?? [])
  return {
    state: state === 'PrepareEpochFence' ? 'Ongoing' : state,
    producerId: value.producerId,
    producerEpoch: value.producerEpoch,
    previousProducerId: value.previousProducerId,
    nextProducerId: value.nextProducerId,
    lastProducerEpoch: lastProducerEpochOf(value),
    timeoutMs: value.transactionTimeoutMs,
    topics: topics.map(({ topic, partitionIds }) => ({ topic, partitions: partitionIds })),
    startTimestamp: value.transactionStartTimestampMs,
    lastUpdateTimestamp: value.transactionLastUpdateTimestampMs,
    clientTransactionVersion: value.clientTransactionVersion,
    ...moveOf(value),
  }
}

/** Upper bounds: a record's framing with the key's type and length; a value's numbers and tagged fields; a topic's lengths and tags. */
const framingBytesMax = 24
const valueFixedBytesMax = 70
const topicFixedBytesMax = 8
const partitionBytes = 4
const moveBytesMax = 80

/**
 * An upper bound on the record's size in a batch. It depends only on the id and the partitions, so a transaction whose Ongoing record is
 * within a limit can also be committed or aborted.
 */
export function recordBytesMax({ transactionalId, metadata }: TransactionRecord): number {
  let bytes = framingBytesMax + Buffer.byteLength(transactionalId)
  if (metadata === null) return bytes
  bytes += valueFixedBytesMax + (metadata.move === undefined ? 0 : moveBytesMax)
  for (const { topic, partitions } of metadata.topics)
    bytes += topicFixedBytesMax + Buffer.byteLength(topic) + partitionBytes * partitions.length
  return bytes
}
