// The records of a topic: scan, live tail, export, one record and produce.
import * as v from 'valibot'
import { partitionForKey } from '../../../client/records/partitioner.ts'
import { selectPartitions } from '../../../client/records/positions.ts'
import { TopicWriter } from '../../../client/records/topic-writer.ts'
import { ranges } from '../../../client/arguments/values.ts'
import type { DecodedRecord, RecordDecoder } from '../../../client/records/decoded-record.ts'
import { exportRecords } from '../../records/export.ts'
import { parseFieldCondition } from '../../records/json-field.ts'
import { recordExcerpt as excerptOf, singleRecordLimits } from '../../records/record-excerpt.ts'
import type { RecordFilter } from '../../records/record-filter.ts'
import { objectText, parseJsonRecord } from '../../records/record-json.ts'
import { readRecord, Scan, type ScanOptions } from '../../records/scan.ts'
import { parsePlaces, stopReasons } from '../../records/scan-update.ts'
import { tailRecords } from '../../records/tail.ts'
import {
  type ConsumedRecord,
  contentBytes,
  InvalidRecordError,
  type RecordToProduce,
  transactionStates,
} from '../../../client/records/topic-record.ts'
import { posixQuoted } from '../../../base/shell-quoted.ts'
import type { Millis } from '../../../base/units.ts'
import { commandLine, withOperand } from './command.ts'
import { perNode, type RequestContext } from './context.ts'
import { AdminError } from '../../../network/client/admin-error.ts'
import { ApiError } from './errors.ts'
import type { EventStream } from './event-stream.ts'
import { requireOnTopic } from './permissions.ts'
import { decoderOf } from './registry-access.ts'
import { change, described, integerField, integerParam, route, type Route, type Shape, streamRoute } from './route.ts'
import { schemaFileId, uploadOf } from './schema-files.ts'
import { encodeOptions, encodeRecord, encodeRequest, fieldSchema } from './schemas.ts'
import { topicName, topicParams } from './topics.ts'

/** Per node. Each holds at most one fetch response per broker and one decompressed batch. */
export const readersMax = { scans: 4, 'live tails': 4, exports: 2, 'record lookups': 2 } as const
const scanRecordsDefault = 50
const scanRecordsMax = 500
const scanBytesMax = 1024 * 1024 * 1024
const scanDurationMsMax: Millis = 30_000
const tailRecordsPerSecondMax = 50
const tailBytesPerSecondMax = 8 * 1024 * 1024
const tailDurationMsMax: Millis = 3_600_000
/** The browser holds the whole file before it saves it. */
const exportBytesMax = 256 * 1024 * 1024
const exportDurationMsMax: Millis = 300_000
const filterCharsMax = 256
const exactFilterCharsMax = 1_024

const bytesExcerpt = v.object({
  sizeBytes: described(v.number(), 'The size before truncation.'),
  isTruncated: v.boolean(),
  encoding: v.picklist(['utf8', 'base64']),
  data: v.string(),
  schema: fieldSchema,
})

const recordExcerpt = v.object({
  partition: v.number(),
  offset: v.number(),
  timestamp: described(v.nullable(v.string()), 'Milliseconds since 1970, as a decimal int64.'),
  key: v.nullable(bytesExcerpt),
  value: v.nullable(bytesExcerpt),
  headers: v.array(v.object({ key: bytesExcerpt, value: v.nullable(bytesExcerpt) })),
  headerCount: described(v.number(), 'Includes the headers that are omitted.'),
  transaction: described(v.optional(v.picklist(transactionStates)), 'For a transactional record, except with read_committed.'),
})

const update = v.object({
  records: described(v.array(recordExcerpt), 'The matches since the previous update. The other fields are totals.'),
  scanned: v.number(),
  matched: v.number(),
  skipped: described(v.number(), 'The offsets that a live tail passed over to stay within its rate limits.'),
  bytesRead: v.number(),
  offsetsRemaining: v.number(),
  offsetsWithheld: described(v.number(), 'The offsets behind open transactions, which read_committed does not reach.'),
  warnings: v.array(v.object({ partition: v.number(), message: v.string() })),
  cursor: described(v.nullable(v.string()), 'Repeat the request with this cursor to continue. Null if nothing remains.'),
  stopReason: described(v.nullable(v.picklist(stopReasons)), 'Set in the last update.'),
})

const isolationLevelField = v.optional(v.picklist(['read_uncommitted', 'read_committed']), 'read_committed')
const exactFilter = v.optional(v.pipe(v.string(), v.maxLength(exactFilterCharsMax)))
const decodeQuery = v.object({
  decode: described(v.optional(v.picklist(['true', 'false']), 'true'), 'false ignores all schemas, and returns the stored bytes.'),
  keySchemaFile: schemaFileId,
  valueSchemaFile: schemaFileId,
})
const readQuery = {
  ...decodeQuery.entries,
  partition: described(v.optional(v.array(integerParam(...ranges.partition))), 'Repeatable. Default: all.'),
  filter: described(
    v.optional(v.pipe(v.string(), v.maxLength(filterCharsMax)), ''),
    'Text in the key, the value or a header, in any case.',
  ),
  key: described(exactFilter, 'The whole key, as text.'),
  field: described(exactFilter, 'PATH=VALUE: a field of a JSON value, such as customer.id=42 or items[*].sku=A7.'),
  isolationLevel: described(isolationLevelField, 'read_uncommitted also returns open and aborted transactions.'),
  cursor: described(v.optional(v.string()), 'From an update of the same request.'),
}

const scanQuery = v.object({
  ...readQuery,
  from: described(v.optional(v.picklist(['newest', 'oldest'])), 'newest, the default, scans backward.'),
  offset: described(v.optional(integerParam(0)), 'Scans forward from this offset.'),
  timestamp: described(v.optional(integerParam(0)), 'Scans forward, and omits the records before this time, in milliseconds since 1970.'),
  until: described(v.optional(integerParam(0)), 'Omits the records from this time on.'),
  limit: described(v.optional(integerParam(1, scanRecordsMax)), `The records to return. Default: ${scanRecordsDefault}.`),
  bytesMax: described(v.optional(integerParam(1, scanBytesMax)), 'Lowers the bytes after which the scan stops.'),
})

const exportQuery = v.object({
  ...v.omit(scanQuery, ['cursor', 'from', 'limit', 'bytesMax']).entries,
  only: described(v.optional(v.string()), 'Restricts the export to these records: PARTITION-OFFSET, joined by underscores.'),
  bytesMax: described(v.optional(integerParam(1, exportBytesMax)), 'Lowers the size at which the export stops.'),
})

const exportUpdate = v.object({
  lines: described(v.string(), 'The next part of the file, in the format of `odradek consume -o json`. The other fields are totals.'),
  exported: v.number(),
  sizeBytes: v.number(),
  ...v.pick(update, ['scanned', 'warnings', 'stopReason']).entries,
})

const jsonBytes = v.union([v.string(), v.strictObject({ base64: v.string() })])
const newRecord = v.strictObject({
  key: v.optional(v.nullable(jsonBytes)),
  value: described(v.nullable(jsonBytes), 'Null is a tombstone.'),
  headers: v.optional(v.array(v.strictObject({ key: jsonBytes, value: v.nullable(jsonBytes) }))),
  partition: described(v.optional(integerField(...ranges.partition)), 'Default: by key.'),
  encode: described(
    v.optional(encodeRequest),
    'The fields whose text is JSON, to be encoded with a file, or the subject TOPIC-key or TOPIC-value.',
  ),
})

const produceImpact = v.object({
  command: v.string(),
  partition: described(v.nullable(v.number()), 'Null if the record has neither a key nor a partition.'),
  sizeBytes: v.number(),
})
const producedRecord = v.object({
  partition: v.number(),
  offset: described(v.nullable(v.number()), 'Null if the broker acknowledged a retry without the offset.'),
})

const recordParams = v.object({ ...topicParams.entries, partition: integerParam(...ranges.partition), offset: integerParam(0) })
const copyRequest = v.strictObject({
  topic: topicName,
  partition: described(v.optional(integerField(...ranges.partition)), 'Default: the same partition of the same topic; otherwise by key.'),
  keepTimestamp: described(v.optional(v.boolean(), false), 'Default: the copy has the current time.'),
  isolationLevel: described(isolationLevelField, 'Only read_uncommitted copies a record whose transaction is not committed.'),
})
const copyImpact = v.object({
  ...produceImpact.entries,
  hasKey: v.boolean(),
  isTombstone: v.boolean(),
  transaction: recordExcerpt.entries.transaction,
})

export type CopyImpact = Shape<typeof copyImpact>
export type ProduceImpact = Shape<typeof produceImpact>
export type ProducedRecord = Shape<typeof producedRecord>

const readers = perNode(() => ({ scans: 0, 'live tails': 0, exports: 0, 'record lookups': 0 }))

async function asReader<T>({ node }: RequestContext, kind: keyof typeof readersMax, read: () => Promise<T>): Promise<T> {
  const counts = readers(node)
  if (counts[kind] >= readersMax[kind])
    throw new ApiError(
      429,
      'TOO_MANY_READERS',
      `This node already runs ${readersMax[kind]} ${kind}. Try again later, or use another broker.`,
    )
  counts[kind] += 1
  try {
    return await read()
  } finally {
    counts[kind] -= 1
  }
}

/** The next update is read only when the socket has taken the previous one. */
async function sendUpdates<Update>(updates: AsyncIterable<NoInfer<Update>>, stream: EventStream<{ update: Update }>): Promise<void> {
  for await (const it of updates) await stream.send('update', it)
}

type ReadQuery = Pick<Shape<typeof scanQuery>, keyof typeof readQuery>

function filterOf({ filter, key, field }: ReadQuery): RecordFilter | undefined {
  if (filter === '' && key === undefined && field === undefined) return undefined
  return {
    text: filter === '' ? undefined : filter,
    key: key === undefined ? undefined : Buffer.from(key),
    field: field === undefined ? undefined : parseFieldCondition(field),
  }
}

function decoderFor(context: RequestContext, query: Shape<typeof decodeQuery>): RecordDecoder | undefined {
  if (query.decode === 'false') return undefined
  return decoderOf(context, { key: uploadOf(context, query.keySchemaFile), value: uploadOf(context, query.valueSchemaFile) })
}

function readOptions(context: RequestContext, topic: string, query: ReadQuery) {
  const { partition, isolationLevel, cursor } = query
  const decoder = decoderFor(context, query)
  return { topic, decoder, partitions: partition, filter: filterOf(query), cursor, readCommitted: isolationLevel === 'read_committed' }
}

function startOf({ from, offset, timestamp }: Shape<typeof scanQuery>): ScanOptions['from'] {
  if ([from, offset, timestamp].filter((it) => it !== undefined).length > 1)
    throw new ApiError(400, 'INVALID_REQUEST', 'Give only one of from, offset and timestamp.')
  if (offset !== undefined) return { type: 'offset', offset }
  return timestamp === undefined ? { type: from === 'oldest' ? 'start' : 'end' } : { type: 'time', timestamp }
}

/** Rejects a missing topic, which a producer might otherwise create. */
async function planRecord(context: RequestContext, topic: string, { encode, ...body }: Shape<typeof newRecord>): Promise<RecordToProduce> {
  const partitions = await selectPartitions(context.admin, topic, body.partition === undefined ? undefined : [body.partition])
  try {
    const given = parseJsonRecord(Buffer.from(JSON.stringify(body)))
    const record = encode === undefined ? given : await encodeRecord(context, topic, given, encode)
    return { ...record, partition: record.partition ?? (record.key === null ? undefined : partitionForKey(record.key, partitions.length)) }
  } catch (error) {
    throw error instanceof InvalidRecordError ? new ApiError(400, 'INVALID_RECORD', `The record is not valid: ${error.message}.`) : error
  }
}

/** The record holds its whole batch in memory, so `use` counts as part of the lookup. */
function withRecord<T>(
  context: RequestContext,
  { topic, partition, offset }: Shape<typeof recordParams>,
  decoder: RecordDecoder | undefined,
  use: (record: DecodedRecord) => T | Promise<T>,
): Promise<T> {
  return asReader(context, 'record lookups', async () => {
    const record = await readRecord(context.admin, topic, partition, offset, decoder)
    if (record !== null) return use(record)
    const causes = 'It may have been deleted or compacted, or the offset may hold a transaction marker.'
    throw new ApiError(404, 'RECORD_NOT_FOUND', `Partition ${partition} has no record at offset ${offset}. ${causes}`)
  })
}

async function planCopy(context: RequestContext, source: ConsumedRecord, target: Shape<typeof copyRequest>): Promise<RecordToProduce> {
  const { key, value, headers } = source
  requireOnTopic(context, 'WRITE', target.topic, 'copy the record')
  if (target.isolationLevel === 'read_committed' && (source.transaction ?? 'committed') !== 'committed')
    throw new ApiError(
      409,
      'RECORD_NOT_COMMITTED',
      `The record's transaction is ${source.transaction}, but all consumers would receive a copy. To copy it anyway, use read_uncommitted.`,
    )
  // The record's producer may use another partitioner, so a replay stays in its partition.
  const chosen = target.partition ?? (target.topic === source.topic ? source.partition : undefined)
  const partitions = await selectPartitions(context.admin, target.topic, chosen === undefined ? undefined : [chosen])
  const timestamp = target.keepTimestamp ? source.timestamp : undefined
  if (typeof timestamp === 'bigint' || (timestamp ?? 0) < -1)
    throw new ApiError(400, 'INVALID_TIMESTAMP', `The timestamp ${timestamp} is out of range. Copy the record with the current time.`)
  return { key, value, headers, timestamp, partition: chosen ?? (key === null ? undefined : partitionForKey(key, partitions.length)) }
}

async function produceOne(context: RequestContext, topic: string, record: RecordToProduce): Promise<ProducedRecord> {
  let produced: ProducedRecord = { partition: -1, offset: null }
  const onWritten = (partition: number, offset: number): void => void (produced = { partition, offset: offset < 0 ? null : offset })
  const producer = await TopicWriter.open(context.admin, { topic, onWritten })
  producer.append(record, 0)
  try {
    await producer.flush()
  } catch (error) {
    if (producer.inDoubtCount === 0 || !(error instanceof AdminError)) throw error
    throw new AdminError(error.code, `${error.message} The write may still take effect.`, { isInDoubt: true })
  }
  return produced
}

export const recordRoutes: readonly Route[] = [
  streamRoute({
    id: 'scanRecords',
    path: '/topics/{topic}/records/scan',
    summary: 'Read or search the records of a topic',
    params: topicParams,
    query: scanQuery,
    events: { update },
    open: (context, { params, query }, stream) => {
      const scan = new Scan(context.admin, {
        ...readOptions(context, params.topic, query),
        from: startOf(query),
        until: query.until,
        recordsMax: query.limit ?? scanRecordsDefault,
        bytesMax: query.bytesMax ?? scanBytesMax,
        durationMsMax: scanDurationMsMax,
      })
      return asReader(context, 'scans', () => sendUpdates(scan.updates(), stream))
    },
  }),
  streamRoute({
    id: 'tailRecords',
    path: '/topics/{topic}/records/tail',
    summary: 'Follow the new records of a topic',
    params: topicParams,
    query: v.object(readQuery),
    events: { update },
    open: (context, { params, query }, stream) => {
      const updates = tailRecords(context.admin, {
        ...readOptions(context, params.topic, query),
        recordsPerSecondMax: tailRecordsPerSecondMax,
        bytesPerSecondMax: tailBytesPerSecondMax,
        durationMsMax: tailDurationMsMax,
      })
      return asReader(context, 'live tails', () => sendUpdates(updates, stream))
    },
  }),
  streamRoute({
    id: 'exportRecords',
    path: '/topics/{topic}/records/export',
    summary: 'Export whole records as JSON Lines',
    params: topicParams,
    query: exportQuery,
    events: { update: exportUpdate },
    open: (context, { params, query }, stream) => {
      const updates = exportRecords(context.admin, {
        ...readOptions(context, params.topic, query),
        from: startOf(query),
        until: query.until,
        only: query.only === undefined ? undefined : parsePlaces(query.only, "Invalid 'only' in the query. Write a list such as 0-17_2-5."),
        outputBytesMax: query.bytesMax ?? exportBytesMax,
        durationMsMax: exportDurationMsMax,
      })
      return asReader(context, 'exports', () => sendUpdates(updates, stream))
    },
  }),
  route({
    id: 'getRecord',
    method: 'GET',
    path: '/topics/{topic}/partitions/{partition}/records/{offset}',
    summary: 'Read one record',
    params: recordParams,
    query: decodeQuery,
    response: recordExcerpt,
    handle: (context, { params, query }) =>
      withRecord(context, params, decoderFor(context, query), (it) => excerptOf(it, singleRecordLimits)),
  }),
  change({
    id: 'copyRecord',
    method: 'POST',
    path: '/topics/{topic}/partitions/{partition}/records/{offset}/copy',
    summary: 'Append the stored key, value and headers of a record to a topic',
    params: recordParams,
    body: copyRequest,
    audit: ({ body }) => `to ${body.topic}`,
    impact: copyImpact,
    response: producedRecord,
    preview: (context, { params, body }) =>
      withRecord(context, params, undefined, async (source) => {
        const { partition = null } = await planCopy(context, source, body)
        // With read_committed, the command would wait behind an open transaction, or take the record after an aborted one.
        const place = ['-p', String(source.partition), '--from', String(source.offset), '--isolation-level', 'read_uncommitted']
        const command = [
          commandLine(context, ['consume', ...withOperand(source.topic, [...place, '-n', '1', '-o', 'json'])]),
          ...(body.keepTimestamp ? [] : [`sed 's/"timestamp":[^,]*,//'`]),
          commandLine(context, [
            'produce',
            ...withOperand(body.topic, ['-i', 'json', ...(partition === null ? [] : ['-p', String(partition)])]),
          ]),
        ].join(' | ')
        return {
          command,
          partition,
          sizeBytes: contentBytes(source),
          hasKey: source.key !== null,
          isTombstone: source.value === null,
          transaction: source.transaction,
        }
      }),
    apply: (context, { params, body }) =>
      withRecord(context, params, undefined, async (source) => produceOne(context, body.topic, await planCopy(context, source, body))),
  }),
  change({
    id: 'produceRecord',
    method: 'POST',
    path: '/topics/{topic}/records',
    summary: 'Produce one record',
    params: topicParams,
    body: newRecord,
    impact: produceImpact,
    response: producedRecord,
    preview: async (context, { params: { topic }, body }) => {
      const record = await planRecord(context, topic, body)
      const { partition, encode, ...content } = body
      const options = ['-i', 'json', ...(partition === undefined ? [] : ['-p', String(partition)])]
      if (encode !== undefined) options.push(...encodeOptions(context, topic, encode))
      const line = objectText(content, new Set(Object.keys(encode ?? {})))
      const produce = commandLine(context, ['produce', ...withOperand(topic, options)])
      const command = `printf '%s\\n' ${posixQuoted(line)} | ${produce}`
      return { command, partition: record.partition ?? null, sizeBytes: contentBytes(record) }
    },
    apply: async (context, { params: { topic }, body }) => {
      const record = await planRecord(context, topic, body)
      return produceOne(context, topic, record)
    },
  }),
]
