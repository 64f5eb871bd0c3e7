// Converts between an application's records and the bytes of the producer and the fetcher.
import { OdradekError } from '../base/odradek-error.ts'
import { type ConsumedRecord, headersByName, type RawHeader, type RecordToProduce } from './records/topic-record.ts'
import { isBytes, isDate } from '../schemas/plain-values.ts'
import { messageOf } from './thrown-values.ts'
import type { Codec, CodecContext, IncomingRecord, OutgoingRecord, Topic, TopicRef } from './types.ts'

export type MaybePromise<T> = T | Promise<T>
export type AnyRecord = IncomingRecord<string, unknown, unknown>
type Part = CodecContext['part']

/** Also matches the promises of another realm. */
export function isPromise(value: unknown): value is Promise<unknown> {
  return typeof (value as Partial<Promise<unknown>> | null | undefined)?.then === 'function'
}

/** Stays synchronous if it can. */
export function andThen<T, Result>(value: MaybePromise<T>, next: (value: T) => MaybePromise<Result>): MaybePromise<Result> {
  return isPromise(value) ? value.then(next) : next(value)
}

/** Converts the items in order, and stays synchronous until a conversion is not. */
export function mapInOrder<T, Result>(items: readonly T[], convert: (item: T) => MaybePromise<Result>): MaybePromise<Result[]> {
  const results: Result[] = []
  async function finish(pending: Promise<Result>): Promise<Result[]> {
    results.push(await pending)
    for (const item of items.slice(results.length)) results.push(await convert(item))
    return results
  }
  for (const item of items) {
    const result = convert(item)
    if (isPromise(result)) return finish(result)
    results.push(result)
  }
  return results
}

export function nameOf(topic: TopicRef): string {
  return typeof topic === 'string' ? topic : topic.name
}

const recordFields: ReadonlySet<string> = new Set(['key', 'value', 'headers', 'partition', 'timestamp', 'delay', 'at'])
const noRawHeaders: readonly RawHeader[] = []

function invalid(message: string): OdradekError {
  return new OdradekError('INVALID_ARGUMENT', message)
}

/** kafkajs writes offsets and timestamps as text. Returns NaN for anything but digits, whereas `Number` reads '' as 0. */
export function parseDigits(text: string): number {
  return /^\d+$/.test(text) ? Number(text) : NaN
}

function timestampOf(time: OutgoingRecord['timestamp']): number | undefined {
  if (typeof time === 'string') return parseDigits(time)
  return typeof time === 'object' && isDate(time) ? time.getTime() : (time ?? undefined)
}

/** Shares the memory of bytes. */
export function toBuffer(value: unknown, name: string): Buffer {
  if (typeof value === 'string') return Buffer.from(value)
  if (Buffer.isBuffer(value)) return value
  if (isBytes(value)) return Buffer.from(value.buffer, value.byteOffset, value.length)
  const advice = name === 'value' && value !== undefined ? ' To send JSON, use topic() with json().' : ''
  throw invalid(`The ${name} must be a string or a Uint8Array, but its type is ${typeof value}.${advice}`)
}

export function copyOf<T extends RecordToProduce | ConsumedRecord>(record: T): T {
  const { key, value, headers } = record
  return {
    ...record,
    key: key && Buffer.from(key),
    value: value && Buffer.from(value),
    headers: headers.map((it) => ({ key: Buffer.from(it.key), value: it.value && Buffer.from(it.value) })),
  }
}

function encodeHeaders(headers: unknown): readonly RawHeader[] {
  if (headers === undefined) return noRawHeaders
  const header = (key: unknown, value: unknown): RawHeader => ({
    key: toBuffer(key, 'key of a header'),
    value: value === null ? null : toBuffer(value, `header ${String(key)}`),
  })
  if (Array.isArray(headers)) return headers.map((it: Partial<RawHeader> | null) => header(it?.key, it?.value))
  if (Object.prototype.toString.call(headers) !== '[object Object]') throw invalid('The headers must be an object or an array.')
  return Object.entries(headers as object).flatMap(([key, value]) => {
    if (Array.isArray(value)) return value.map((it) => header(key, it))
    return value === undefined ? [] : header(key, value)
  })
}

interface Conversion<T> {
  readonly verb: 'encode' | 'decode'
  readonly run: (codec: Codec<never, unknown>, input: unknown, context: CodecContext) => MaybePromise<T>
}

const encoding: Conversion<Buffer> = {
  verb: 'encode',
  run: (codec, input, context) => andThen(codec.encode(input as never, context), (bytes) => toBuffer(bytes, 'result of the codec')),
}
const decoding: Conversion<unknown> = { verb: 'decode', run: (codec, input, context) => codec.decode(input as Buffer, context) }

function fail(verb: Conversion<unknown>['verb'], topic: Topic, part: Part, cause: unknown): never {
  const code = cause instanceof OdradekError && cause.code.startsWith('REGISTRY_') ? cause.code : `${verb.toUpperCase()}_FAILED`
  throw new OdradekError(code, `Cannot ${verb} a ${part} of topic ${topic.name}: ${messageOf(cause).replace(/\.$/, '')}.`, { cause })
}

/** The members that the context of each codec also has, for the library's own codecs. */
export interface CodecServices {
  readonly formats?: unknown
}

export class RecordConverter {
  private readonly services: CodecServices

  constructor(services: CodecServices) {
    this.services = services
  }

  /** Fails with an OdradekError. */
  encode(topic: TopicRef, record: unknown): MaybePromise<RecordToProduce> {
    if (typeof record !== 'object' || record === null || isPromise(record))
      throw invalid("A record must be an object, such as { value: 'tea' }.")
    for (const field in record) {
      if (!recordFields.has(field))
        throw invalid(`A record has no field ${JSON.stringify(field)}. Its fields are ${[...recordFields].join(', ')}.`)
    }
    const { key = null, value, partition: wanted, timestamp: time, headers: givenHeaders } = record as OutgoingRecord<unknown, unknown>
    // As in kafkajs, null stands for the default.
    const partition = wanted ?? undefined
    const timestamp = timestampOf(time)
    if (partition !== undefined && !(Number.isInteger(partition) && partition >= 0))
      throw invalid('The partition must be an integer from 0.')
    if (timestamp !== undefined && !(Number.isSafeInteger(timestamp) && timestamp >= 0))
      throw invalid('The timestamp must be a Date, or whole milliseconds since 1970.')
    const headers = encodeHeaders(givenHeaders)
    if (typeof topic === 'string') {
      const keyBytes = key === null ? null : toBuffer(key, 'key')
      return { key: keyBytes, value: value === null ? null : toBuffer(value, 'value'), headers, partition, timestamp }
    }
    if (value === undefined) throw invalid('The record has no value.')
    return andThen(this.apply(encoding, topic, 'key', key, headers), (keyBytes) =>
      andThen(this.apply(encoding, topic, 'value', value, headers), (valueBytes) => ({
        key: keyBytes,
        value: valueBytes,
        headers,
        partition,
        timestamp,
      })),
    )
  }

  /** Fails with an OdradekError. */
  decode(topic: Topic | undefined, record: ConsumedRecord): MaybePromise<AnyRecord> {
    if (topic === undefined) return incoming(record, record.key, record.value)
    return andThen(this.apply(decoding, topic, 'key', record.key, record.headers), (key) =>
      andThen(this.apply(decoding, topic, 'value', record.value, record.headers), (value) => incoming(record, key, value)),
    )
  }

  private apply<T>(
    { verb, run }: Conversion<T>,
    topic: Topic,
    part: Part,
    input: unknown,
    headers: readonly RawHeader[],
  ): MaybePromise<T | null> {
    if (input === null)
      return part === 'key' || topic.tombstones ? null : fail(verb, topic, part, new Error('it is null; set tombstones: true in topic()'))
    const { formats } = this.services
    const context: CodecContext & Required<CodecServices> = { topic: topic.name, part, headers, formats }
    try {
      const result = run(part === 'key' ? topic.key : topic.value, input, context)
      return isPromise(result)
        ? result.then(
            (it) => it,
            (error: unknown) => fail(verb, topic, part, error),
          )
        : result
    } catch (error) {
      return fail(verb, topic, part, error)
    }
  }
}

export function incoming(
  { topic, partition, offset, timestamp, headers: rawHeaders }: ConsumedRecord,
  key: unknown,
  value: unknown,
): AnyRecord {
  return { topic, partition, offset, timestamp: Number(timestamp), key, value, headers: headersByName(rawHeaders), rawHeaders }
}
