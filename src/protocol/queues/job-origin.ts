// The copies of a job have new offsets, so each names the job's first record in a header (decision 0188).
import { crc32c } from '../records/crc32c.ts'
import { isNamed, jobHeader, type JobHeader, type JobRecord } from './job-headers.ts'

export function isOrigin(header: JobHeader): boolean {
  return isNamed(header, 'origin') && header.value !== null
}

/** The timestamp distinguishes another job at the same offset, after a truncation or in a recreated topic. */
function ownOrigin({ partition, offset, timestamp }: JobRecord): string {
  return `${partition}-${offset}-${timestamp}`
}

function newOrigin(record: JobRecord, prefix: string): JobHeader {
  return jobHeader('origin', prefix + ownOrigin(record))
}

/** Takes a record of the queue's topic. */
export function originOf(record: JobRecord): JobHeader {
  return record.headers.findLast(isOrigin) ?? newOrigin(record, '')
}

/** Takes a record of the timer topic. */
export function headersWithOrigin(record: JobRecord): readonly JobHeader[] {
  return record.headers.some(isOrigin) ? record.headers : [...record.headers, newOrigin(record, 't')]
}

/** Most jobs have no headers, and V8 does not inline `findLast`. */
function originTextOf(headers: readonly JobHeader[]): string | undefined {
  return headers.length === 0 ? undefined : headers.findLast(isOrigin)?.value?.toString()
}

/** The timestamp of the job's first record. */
export function firstTimestampOf({ headers, timestamp }: Pick<JobRecord, 'headers' | 'timestamp'>): number {
  return Number(originTextOf(headers)?.match(/^t?\d+-\d+-(-?\d{1,16})$/)?.[1] ?? timestamp)
}

/** The checksum distinguishes the new jobs to which another client has forwarded one job's headers. */
export function idempotencyKeyOf(record: JobRecord & { readonly topic: string }): string {
  const checksum = [record.key, record.value].reduce((crc, it) => (it === null ? crc : crc32c(it, crc)), record.key?.length ?? 0) >>> 0
  const origin = originTextOf(record.headers) ?? ownOrigin(record)
  return `${record.topic}:${origin}:${checksum.toString(16)}`
}
