// Reads and writes the headers that carry a job's state from one record to the next.
import type { Int64 } from '../../base/int64.ts'
import type { Offset } from '../../base/units.ts'
import { jobHeaders } from './job-timers.ts'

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
}
const allKeys = Object.values(keys)
/** Such a number is exact, also after the append time is added. */
const digitsMax = 15
const usedAttemptsMax = 9_999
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
export function readJobHeader(headers: readonly JobHeader[], name: Exclude<Name, 'origin'>): number | null {
  const digits = headers.findLast((it) => isNamed(it, name))?.value ?? null
  if (digits === null || digits.length === 0 || digits.length > digitsMax) return null
  let value = 0
  for (const digit of digits) {
    if (digit < zero || digit > zero + 9) return null
    value = 10 * value + digit - zero
  }
  return value
}

/** The attempts of the job's earlier copies. An invalid header counts as none. */
export function usedAttemptsOf({ headers }: WithHeaders): number {
  const used = readJobHeader(headers, 'attempts') ?? 0
  return used > usedAttemptsMax ? 0 : used
}

/** How often a handler has thrown `RetryJob`. */
export function retriesOf({ headers }: WithHeaders): number {
  return readJobHeader(headers, 'retries') ?? 0
}

export function withoutJobHeaders<T extends WithHeaders>(record: T): T {
  return record.headers.some(isJobHeader) ? { ...record, headers: record.headers.filter((it) => !isJobHeader(it)) } : record
}
