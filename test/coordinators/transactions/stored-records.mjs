// Reads and writes the records of __transaction_state, and reads transaction markers. The formats are coded here, independently of the
// product, from Kafka's TransactionLogKey.json, TransactionLogValue.json and EndTxnMarker.json.
import { batchHeader, decodeRecords } from '../../rig/build.mjs'

const states = ['Empty', 'Ongoing', 'PrepareCommit', 'PrepareAbort', 'CompleteCommit', 'CompleteAbort', 'Dead', 'PrepareEpochFence']
const tagNames = ['previousProducerId', 'nextProducerId', 'clientTransactionVersion', 'nextProducerEpoch']
/** Holds the last producer epoch. Kafka skips it, and so does `decodeValue`. */
const odradekTag = 20_292

/** The complete batches in `bytes`, each as its header and records. @param {Buffer} [bytes] */
export function batchesOf(bytes) {
  return [...batchHeader.batchHeaders(bytes ?? Buffer.alloc(0))].map(({ at, header }) => ({ ...header, records: decodeRecords(bytes, at) }))
}

/** @param {{ key: Buffer, value: Buffer }} record of a control batch */
export function decodeMarker({ key, value }) {
  const result = { '00000000': 'ABORT', '00000001': 'COMMIT' }[key.toString('hex')]
  if (result === undefined || value.length !== 6 || value.readInt16BE(0) !== 0)
    throw new Error(`invalid marker: key ${key.toString('hex')}, value ${value.toString('hex')}`)
  return { result, coordinatorEpoch: value.readInt32BE(2) }
}

/** @param {string} transactionalId */
export function encodeKey(transactionalId) {
  return Buffer.concat([int(2, 0), string16(transactionalId)])
}

/**
 * Encodes a value in version 0.
 * @param {{ producerId: number, epoch: number, state: string, timeoutMs?: number, topic: string, partitions?: number[] }} transaction
 */
export function encodeValue({ producerId, epoch, state, timeoutMs = 900_000, topic, partitions }) {
  const topics =
    partitions === undefined ? [int(4, -1)] : [int(4, 1), string16(topic), int(4, partitions.length), ...partitions.map((it) => int(4, it))]
  const startTimestamp = partitions === undefined ? -1 : Date.now()
  const head = [int(2, 0), int(8, producerId), int(2, epoch), int(4, timeoutMs), int(1, states.indexOf(state))]
  return Buffer.concat([...head, ...topics, int(8, Date.now()), int(8, startTimestamp)])
}

/** Decodes a value of version 0 or 1 whose compact lengths are below 127. Only the tags that are stored appear. @param {Buffer} bytes */
export function decodeValue(bytes) {
  let at = 0
  const take = (size) => bytes.subarray(at, (at += size))
  const read = (size) => Number(BigInt.asIntN(size * 8, BigInt(`0x${take(size).toString('hex')}`)))
  const version = read(2)
  const length = (size) => (version === 0 ? read(size) : read(1) - 1)
  const list = (item) => {
    const count = length(4)
    return count < 0 ? null : Array.from({ length: count }, item)
  }
  const varint = () => {
    const [byte] = take(1)
    return byte < 128 ? byte : byte - 128 + 128 * varint()
  }
  const tags = () => {
    const fields = Array.from({ length: version === 0 ? 0 : read(1) }, () => [varint(), read(read(1))])
    return Object.fromEntries(fields.filter(([tag]) => tag !== odradekTag).map(([tag, value]) => [tagNames[tag], value]))
  }
  const value = {
    version,
    producerId: read(8),
    epoch: read(2),
    timeoutMs: read(4),
    state: states[read(1)],
    topics: list(() => ({ topic: take(length(2)).toString(), partitions: list(() => read(4)), ...tags() })),
    updateTimestamp: read(8),
    startTimestamp: read(8),
    tags: tags(),
  }
  if (at !== bytes.length) throw new Error(`invalid transaction log value ${bytes.toString('hex')}`)
  return value
}

/** @param {number} size in bytes @param {number} value */
function int(size, value) {
  const bytes = Buffer.alloc(8)
  bytes.writeBigInt64BE(BigInt(value))
  return bytes.subarray(8 - size)
}

const string16 = (/** @type {string} */ text) => Buffer.concat([int(2, Buffer.byteLength(text)), Buffer.from(text)])
