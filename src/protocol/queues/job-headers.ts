// Reads and writes the headers that carry a job's state from one record to the next.
import type { Int64 } from '../../base/int64.ts'
import type { Offset } from '../../base/units.ts'
import { deadLetterHeaderPrefix } from '../dead-letter-headers.ts'
import { Reader } from '../reader.ts'
import type { EncodedHeaders } from '../records/batch-builder.ts'
import { checkedHeadersMax } from '../records/record-cursor.ts'
import { originHeader } from '../set-aside-headers.ts'
import { jobHeaders, jobHeadersMax } from './job-timers.ts'

export interface JobHeader {
  readonly key: Buffer
  readonly value: Buffer | null
}

export interface JobRecord {
  readonly partition: number
  readonly offset: Offset
  readonly timestamp: Int64
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: readonly JobHeader[]
}

type Name = keyof typeof jobHeaders
type WithHeaders = Pick<JobRecord, 'headers'>

const keys: Record<Name, Buffer> = {
  delay: Buffer.from(jobHeaders.delay),
  due: Buffer.from(jobHeaders.due),
  partition: Buffer.from(jobHeaders.partition),
  attempts: Buffer.from(jobHeaders.attempts),
  retries: Buffer.from(jobHeaders.retries),
  origin: Buffer.from(jobHeaders.origin),
  failed: Buffer.from(jobHeaders.failed),
  error: Buffer.from(jobHeaders.error),
}
export const attemptsKey = keys.attempts
const deadLetterKey = Buffer.from(`${deadLetterHeaderPrefix}topic`)
const recoveredKey = Buffer.from(originHeader)
const decodedHeadersMax = jobHeadersMax + Object.keys(keys).length
const allKeys = Object.values(keys)
/** Such a number is exact, also after the append time is added. */
const digitsMax = 15
const usedAttemptsMax = 9_999
const underscore = '_'.charCodeAt(0)
const zero = '0'.charCodeAt(0)

export function isNamed({ key }: JobHeader, name: Name): boolean {
  return key.length === keys[name].length && key.equals(keys[name])
}

export function isJobHeader({ key }: JobHeader): boolean {
  return allKeys.some((it) => it.length === key.length && it.equals(key))
}

export function jobHeader(name: Name, value: number | string): JobHeader {
  return { key: keys[name], value: Buffer.from(String(value)) }
}

/** Null if the header is missing, or is no decimal integer. */
export function readJobHeader(headers: readonly JobHeader[], name: Exclude<Name, 'origin' | 'error'>): number | null {
  const digits = headers.findLast((it) => isNamed(it, name))?.value ?? null
  if (digits === null || digits.length === 0 || digits.length > digitsMax) return null
  let value = 0
  for (const digit of digits) {
    if (digit < zero || digit > zero + 9) return null
    value = 10 * value + digit - zero
  }
  return value
}

/** Null if there are too many. @throws MalformedError */
export function decodeHeaders(encoded: EncodedHeaders | undefined): JobHeader[] | null {
  if (encoded === undefined) return []
  if (encoded.count > decodedHeadersMax) return null
  const reader = new Reader(encoded.bytes, 0)
  return Array.from({ length: encoded.count }, () => {
    const key = reader.slice(reader.varint())
    const length = reader.varint()
    return { key, value: length < 0 ? null : reader.slice(length) }
  })
}

/** Whether the key may be that of a job's header, a dead letter's or a recovered record's. */
function mayBeReserved(bytes: Buffer, keyAt: number, keyLength: number): boolean {
  if (keyLength >= keys.due.length && bytes[keyAt] === underscore && bytes[keyAt + 1] === underscore) return true
  return keyLength === recoveredKey.length && recoveredKey.compare(bytes, keyAt, keyAt + keyLength) === 0
}

/** Skips the application's own headers, so they cost no allocation. @throws MalformedError */
export function decodeReservedHeaders(bytes: Buffer, at: number, count: number): JobHeader[] {
  const headers: JobHeader[] = []
  if (count === 0) return headers
  const reader = new Reader(bytes, at)
  // The bound keeps the time for one record short.
  for (let left = Math.min(count, checkedHeadersMax); left > 0; left -= 1) {
    const keyLength = reader.varint()
    const keyAt = reader.position
    reader.skip(keyLength)
    const length = reader.varint()
    if (mayBeReserved(bytes, keyAt, keyLength))
      headers.push({ key: bytes.subarray(keyAt, keyAt + keyLength), value: length < 0 ? null : reader.slice(length) })
    else if (length > 0) reader.skip(length)
  }
  return headers
}

/** Whether the header is the first of those that a dead letter adds. */
export function isDeadLetterMark({ key }: JobHeader): boolean {
  return key.length === deadLetterKey.length && key.equals(deadLetterKey)
}

/** Whether the header marks the copy of a set-aside record. */
export function isRecoveryMark({ key }: JobHeader): boolean {
  return key.equals(recoveredKey)
}

/** A dead-letter topic can be a queue itself. The headers before a dead letter's own describe the job in its former queue. */
function sinceDeadLetter(headers: readonly JobHeader[]): readonly JobHeader[] {
  const index = headers.findLastIndex(isDeadLetterMark)
  return index < 0 ? headers : headers.slice(index + 1)
}

/** The `queue retry` of release 0.6.0 removes the origin, but does not know these headers. */
function readBesideOrigin({ headers }: WithHeaders, name: 'retries' | 'due' | 'failed'): number | null {
  return headers.some((it) => isNamed(it, 'origin')) ? readJobHeader(sinceDeadLetter(headers), name) : null
}

/** The attempts of the job's earlier copies. Null unless the record is the copy of a released job, with a valid header. */
export function copiedAttemptsOf({ headers }: WithHeaders): number | null {
  const used = headers.length === 0 ? null : readJobHeader(sinceDeadLetter(headers), 'attempts')
  return used !== null && used <= usedAttemptsMax ? used : null
}

export function usedAttemptsOf(record: WithHeaders): number {
  return copiedAttemptsOf(record) ?? 0
}

/** How often a handler has thrown `RetryJob`. */
export function retriesOf(record: WithHeaders): number {
  return readBesideOrigin(record, 'retries') ?? 0
}

/** The due time of a job in the queue's topic that has come from the timer topic. */
export function dueHeaderOf(record: WithHeaders): number | null {
  return readBesideOrigin(record, 'due')
}

/** Null unless the timer record is a retrying job: one that waits after a failed attempt. */
export function failedAtOf(record: WithHeaders): number | null {
  return readBesideOrigin(record, 'failed')
}

export function withoutJobHeaders<T extends WithHeaders>(record: T): T {
  return record.headers.some(isJobHeader) ? { ...record, headers: record.headers.filter((it) => !isJobHeader(it)) } : record
}
