// Reads the end of each log for a cut: the transactional batches, and the offset commits in `__consumer_offsets`.
import { NO_UUID, type Offset, type TopicPartition, type Uuid } from '../../base/units.ts'
import { decodeGroupRecord } from '../../coordinators/groups/records/record-bytes.ts'
import type { AdminClient, PartitionResult } from '../../network/client/admin-client.ts'
import { AdminError, brokerError, check } from '../../network/client/admin-error.ts'
import { isDecodingError } from '../../client/records/batch-records.ts'
import { fetchByNameMax, fetchWaitMs } from '../../client/records/transaction-states.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { OFFSETS_TOPIC } from '../../protocol/internal-topics.ts'
import { MalformedError } from '../../protocol/reader.ts'
import { type BatchAt, batchCrcIsValid, batchHeaders } from '../../protocol/records/batch-header.ts'
import { readControlRecord, transactionNumberOf } from '../../protocol/records/control-batches.ts'
import { decodeRecords } from '../../protocol/records/records.ts'
import { nameOf } from '../topics.ts'
import { PartitionError, voidCut } from './cut-errors.ts'
import type { ScannedLog } from './group-offsets.ts'
import { PartitionScan, type Rounds } from './transactions.ts'

export interface ScanContext {
  /** By name, the topics whose offsets are wanted. */
  readonly topicIds: ReadonlyMap<string, Uuid>
  readonly mirrorTopics: ReadonlySet<string>
}

interface Cursor extends TopicPartition, ScannedLog {
  offset: Offset
}

const responseBytesMax = 4 * 1024 * 1024
const partitionBytesMax = 1024 * 1024

/** The producers of a mirror topic belong to another cluster. They get negative ids, so that none is taken for a local producer. */
export function scannedId(producerId: number, isMirror: boolean): number {
  return isMirror ? -1 - producerId : producerId
}

/** Reads [scanFrom, E3) of each partition. The cut is void if a record of that range is gone. */
export async function scanLogs(client: AdminClient, partitions: readonly Rounds[], context: ScanContext): Promise<ScannedLog[]> {
  const cursors = partitions.map((it): Cursor => ({
    topic: it.topic,
    partition: it.partition,
    offset: it.scanFrom,
    scan: new PartitionScan(it),
    changes: [],
  }))
  for (;;) {
    const pending = cursors.filter((it) => it.offset < it.scan.rounds.e3)
    const [first] = pending
    if (first === undefined) return cursors
    const before = pending.map((it) => it.offset)
    for (const [index, result] of (await fetchOnce(client, pending)).entries()) {
      if (result.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) throw voidCut(`Records of ${nameOf(result)} were deleted during the cut.`)
      if (result.errorCode !== ErrorCode.NONE) throw new PartitionError(brokerError(result.errorCode, `read ${nameOf(result)}`), [result])
      const cursor = pending[index]
      if (cursor !== undefined && 'records' in result && result.records !== null) advance(cursor, result.records, context)
    }
    if (pending.every((it, index) => it.offset === before[index]))
      throw voidCut(`The leader of ${nameOf(first)} returned no records at offset ${first.offset}.`)
  }
}

function fetchOnce(client: AdminClient, cursors: readonly Cursor[]) {
  return client.toLeaders(cursors, async (leader, own, attempt): Promise<(PartitionResult & { records: Buffer | null })[]> => {
    const topics = [...Map.groupBy(own, (it) => it.topic)].map(([topic, all]) => ({
      topic,
      partitions: all.map((it) => ({ partition: it.partition, fetchOffset: it.offset, partitionMaxBytes: partitionBytesMax })),
    }))
    const body = { maxWaitMs: fetchWaitMs, minBytes: 1, maxBytes: responseBytesMax, isolationLevel: 0, topics }
    const response = await client.toBroker(leader, apis.fetch, body, { ...attempt, versionMax: fetchByNameMax })
    check(response.errorCode, `fetch from broker ${leader}`)
    if (response.throttleTimeMs > 0) await client.sleep(response.throttleTimeMs)
    // A throttled response has no partitions.
    if (response.responses.length === 0)
      return own.map(({ topic, partition }) => ({ topic, partition, errorCode: ErrorCode.REQUEST_TIMED_OUT, records: null }))
    return response.responses.flatMap(({ topic, partitions }) => partitions.map((it) => ({ ...it, topic, partition: it.partitionIndex })))
  })
}

function advance(cursor: Cursor, bytes: Buffer, context: ScanContext): void {
  try {
    for (const batch of batchHeaders(bytes)) {
      const { header } = batch
      if (cursor.offset >= cursor.scan.rounds.e3) return
      if (header.lastOffset < cursor.offset) continue
      if (!batchCrcIsValid(bytes, batch.at, header.sizeBytes)) throw new MalformedError('the checksum is wrong')
      if (header.baseOffset > cursor.offset || header.recordCount <= header.lastOffsetDelta || header.hasDeleteHorizon)
        throw voidCut(`Compaction changed ${nameOf(cursor)} during the cut.`)
      onBatch(cursor, bytes, batch, context)
      cursor.offset = header.lastOffset + 1
    }
  } catch (error) {
    if (!isDecodingError(error)) throw error
    const message = `Cannot decode ${nameOf(cursor)} at offset ${cursor.offset}: ${error.message}.`
    throw new PartitionError(new AdminError('CORRUPT_MESSAGE', message), [cursor])
  }
}

function onBatch({ topic, scan, changes }: Cursor, bytes: Buffer, { at, header }: BatchAt, { topicIds, mirrorTopics }: ScanContext): void {
  const producer = { producerId: scannedId(header.producerId, mirrorTopics.has(topic)), producerEpoch: header.producerEpoch }
  if (header.isControl) {
    for (const { type } of decodeRecords(bytes, at).map(readControlRecord))
      if (type === 'COMMIT' || type === 'ABORT')
        scan.onMarker(header.baseOffset, producer, type === 'COMMIT', transactionNumberOf(bytes, { at, header }))
    return
  }
  const part = header.isTransactional ? scan.onRecords(header.baseOffset, producer) : null
  if (topic !== OFFSETS_TOPIC) return
  for (const { key, value, offset: recordOffset } of decodeRecords(bytes, at)) {
    const record = decodeGroupRecord(key, value)
    if (record.type !== 'offsetCommit') continue
    const topicId = topicIds.get(record.key.topic)
    // The offset may belong to a deleted topic with the same name.
    if (topicId === undefined || ![NO_UUID, topicId].includes(record.value?.topicId ?? NO_UUID)) continue
    const { group, topic: consumedTopic, partition } = record.key
    changes.push({ group, topic: consumedTopic, partition, value: record.value, recordOffset, part })
    if (record.value !== null) part?.consumed.push({ topic: consumedTopic, partition, offset: record.value.offset })
  }
}
