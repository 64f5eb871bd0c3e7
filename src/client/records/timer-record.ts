// The headers of a job while it waits in its queue's timer topic.
import { jobHeaders } from '../../protocol/queues/job-timers.ts'
import type { RawHeader } from './topic-record.ts'

const keys = { delay: Buffer.from(jobHeaders.delay), due: Buffer.from(jobHeaders.due), partition: Buffer.from(jobHeaders.partition) }
type TimerHeader = keyof typeof keys
/** Such a number is exact, also after the append time is added. */
const digitsMax = 15
const zero = '0'.charCodeAt(0)

function isNamed({ key }: RawHeader, name: TimerHeader): boolean {
  return key.length === keys[name].length && key.equals(keys[name])
}

export function timerHeader(name: TimerHeader, value: number): RawHeader {
  return { key: keys[name], value: Buffer.from(String(value)) }
}

/** Null if the header is missing, or is no decimal integer. */
export function readTimerHeader(headers: readonly RawHeader[], name: TimerHeader): number | null {
  const digits = headers.findLast((it) => isNamed(it, name))?.value ?? null
  if (digits === null || digits.length === 0 || digits.length > digitsMax) return null
  let value = 0
  for (const digit of digits) {
    if (digit < zero || digit > zero + 9) return null
    value = 10 * value + digit - zero
  }
  return value
}

export function withoutTimerHeaders(headers: readonly RawHeader[]): RawHeader[] {
  return headers.filter((it) => !isNamed(it, 'due') && !isNamed(it, 'delay') && !isNamed(it, 'partition'))
}
