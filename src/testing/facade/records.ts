import { types, TextEncoder } from 'node:util'
import { optional, timeoutMsDefault } from '../../client/arguments/checks.ts'
import { int32Max, ranges } from '../../client/arguments/values.ts'
import type { Cluster, TopicRecord } from '../types.ts'
import type { EncodedRecord, RecordSelection } from '../messages.ts'
import { check, timeoutOf } from './checks.ts'
import type { ClusterWorker } from './cluster-worker.ts'
import { convertRecords, isTyped } from './typed-records.ts'

const selectionKeys = ['partition', 'isolationLevel'] as const

export function recordMethods(worker: ClusterWorker): Pick<Cluster, 'produce' | 'records' | 'waitForRecords' | 'clearTopic'> {
  /** The overloads of `Cluster` give the keys and values their types. */
  async function decoded(topic: unknown, records: TopicRecord[], timeoutMs: number): Promise<never[]> {
    if (!isTyped(topic)) return records as never[]
    return convertRecords(worker, timeoutMs, records, async (converter, record) => {
      const headers = record.headers.map((it) => ({ ...it, key: Buffer.from(it.key) }))
      const { key, value } = await converter.decode(topic, { ...record, headers })
      return { ...record, key, value } as never
    })
  }
  return {
    produce: async (topic: unknown, records: unknown, options: unknown) => {
      const [name, timeoutMs] = [checkName(topic), timeoutOf('produce', options)]
      if (!isTyped(topic)) return worker.call('produce', name, checkRecords(records, checkBytes), timeoutMs)
      const given = checkRecords(records, (_name, it) => it)
      const encoded = await convertRecords(worker, timeoutMs, given, async (converter, record) => {
        const { key, value } = await converter.encode(topic, record)
        return { ...record, key: checkBytes('key', key), value: checkBytes('value', value) }
      })
      return worker.call('produce', name, encoded, timeoutMs)
    },
    records: async (topic: unknown, options: unknown) => {
      const selection = checkSelection(topic, check.options('the options of records', options, selectionKeys))
      return decoded(topic, await worker.call('records', selection, timeoutMsDefault), timeoutMsDefault)
    },
    waitForRecords: async (topic: unknown, count: unknown, options: unknown) => {
      const { timeoutMs: timeout, ...rest } = check.options('the options of waitForRecords', options, [...selectionKeys, 'timeoutMs'])
      const timeoutMs = check.timeout(timeout)
      const records = await worker.call(
        'waitForRecords',
        checkSelection(topic, rest),
        check.integer('count', count, 0, int32Max),
        timeoutMs,
      )
      return decoded(topic, records, timeoutMs)
    },
    clearTopic: async (topic, options) => worker.call('clearTopic', checkName(topic), timeoutOf('clearTopic', options)),
  }
}

function checkName(topic: unknown): string {
  return check.string('topic', isTyped(topic) ? topic.name : topic)
}

function checkSelection(topic: unknown, options: { readonly partition?: unknown; readonly isolationLevel?: unknown }): RecordSelection {
  const { partition, isolationLevel = 'read_committed' } = options
  return {
    topic: checkName(topic),
    partition: optional(partition, (it) => check.integer('partition', it, ...ranges.partition)),
    readCommitted: check.oneOf('isolationLevel', isolationLevel, ['read_uncommitted', 'read_committed']) === 'read_committed',
  }
}

function checkRecords<Field>(records: unknown, checkField: (name: string, value: unknown) => Field) {
  if (!Array.isArray(records)) throw check.invalid('records', "an array such as [{ value: 'a' }]", records)
  return Array.from(records, (record, index) => {
    const name = `records[${index}]`
    const {
      key = null,
      value,
      headers = [],
      partition,
      timestamp,
    } = check.options(name, record, ['key', 'value', 'headers', 'partition', 'timestamp'])
    return {
      key: checkField(`${name}.key`, key),
      value: checkField(`${name}.value`, value),
      headers: checkHeaders(`${name}.headers`, headers),
      partition: optional(partition, (it) => check.integer(`${name}.partition`, it, ...ranges.partition)),
      timestamp: optional(timestamp, (it) => check.integer(`${name}.timestamp`, it, 0, Number.MAX_SAFE_INTEGER)),
    }
  })
}

function checkHeaders(name: string, headers: unknown): EncodedRecord['headers'] {
  const entries = Array.isArray(headers)
    ? Array.from(headers, (it, index) => check.options(`${name}[${index}]`, it, ['key', 'value']))
    : check.entries(name, headers).map(([key, value]) => ({ key, value }))
  return entries.map(({ key, value }) => {
    if (typeof key !== 'string') throw check.invalid(`A key in ${name}`, 'a string', key)
    return { key, value: checkBytes(`${JSON.stringify(key)} in ${name}`, value) }
  })
}

/** Copies bytes, because posting a view would clone the whole buffer behind it. */
function checkBytes(name: string, value: unknown): Uint8Array | null {
  if (value === null) return null
  if (typeof value === 'string') return new TextEncoder().encode(value)
  if (types.isUint8Array(value)) return new Uint8Array(value)
  throw check.invalid(name, 'a string (such as the result of JSON.stringify), a Buffer or null', value)
}
