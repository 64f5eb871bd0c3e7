// The copies of a job have new offsets, so each names the job's first record in a header (decision 0188).
import { jobHeaders } from '../../protocol/queues/job-timers.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import type { ConsumedRecord, RawHeader } from '../records/topic-record.ts'

const originKey = Buffer.from(jobHeaders.origin)

export function isOrigin({ key, value }: RawHeader): boolean {
  return key.length === originKey.length && key.equals(originKey) && value !== null
}

/** The timestamp distinguishes another job at the same offset, after a truncation or in a recreated topic. */
function ownOrigin({ partition, offset, timestamp }: ConsumedRecord): string {
  return `${partition}-${offset}-${timestamp}`
}

function newOrigin(record: ConsumedRecord, prefix: string): RawHeader {
  return { key: originKey, value: Buffer.from(prefix + ownOrigin(record)) }
}

/** Takes a record of the queue's topic. */
export function originOf(record: ConsumedRecord): RawHeader {
  return record.headers.findLast(isOrigin) ?? newOrigin(record, '')
}

/** Takes a record of the timer topic. */
export function headersWithOrigin(record: ConsumedRecord): readonly RawHeader[] {
  return record.headers.some(isOrigin) ? record.headers : [...record.headers, newOrigin(record, 't')]
}

/** The checksum distinguishes the new jobs to which another client has forwarded one job's headers. */
export function idempotencyKeyOf(record: ConsumedRecord): string {
  const checksum = [record.key, record.value].reduce((crc, it) => (it === null ? crc : crc32c(it, crc)), record.key?.length ?? 0) >>> 0
  const origin = record.headers.findLast(isOrigin)?.value?.toString() ?? ownOrigin(record)
  return `${record.topic}:${origin}:${checksum.toString(16)}`
}
