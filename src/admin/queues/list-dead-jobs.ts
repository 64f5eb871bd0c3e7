// Lists and counts single dead jobs by reading the dead-letter topic.
import type { Offset, Timestamp } from '../../base/units.ts'
import { Fetcher } from '../../client/records/fetcher.ts'
import { contentBytes } from '../../client/records/topic-record.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { jobHeaders } from '../../protocol/queues/job-timers.ts'
import { abbreviated } from '../abbreviated.ts'
import { lossOf, type RecordLoss } from '../loss/record-loss.ts'
import { countDeadJobs, deadRanges } from './dead-jobs.ts'
import { contextOf, type DeadLetter, DeadLetterReader, type DeadSelection, errorOf, headerOf } from './dead-letter.ts'
import { findQueue, type Queue } from './queue.ts'

export interface DeadJob {
  readonly id: string
  readonly diedAt: Timestamp
  readonly attempts: number
  readonly error: string
  readonly stack: string | null
  /** Like the value and the headers, decoded as UTF-8. The dead letter has the bytes. */
  readonly key: string | null
  readonly value: string | null
  readonly headers: readonly { readonly key: string; readonly value: string | null }[]
  /** The current place in the dead-letter topic. */
  readonly deadLetter: { readonly partition: number; readonly offset: Offset }
}

interface ListOptions {
  readonly selection?: DeadSelection
  readonly limit?: number | undefined
  readonly cursor?: string | undefined
  /** Truncates keys, values and header values. */
  readonly fieldBytesMax?: number
}

const pageJobsMaxDefault = 100
/** A page ends with the job that reaches this size. */
const pageBytesMax = 16 * 1024 * 1024

/** In log order. `cursor` is null on the last page. */
export async function listDeadJobs(
  client: AdminClient,
  name: string,
  { selection = 'all', limit = pageJobsMaxDefault, cursor, fieldBytesMax = Infinity }: ListOptions = {},
): Promise<{ jobs: DeadJob[]; cursor: string | null }> {
  const jobs: DeadJob[] = []
  let bytes = 0
  for await (const letter of selectedLetters(client, await findQueue(client, name), selection, cursor)) {
    const { record } = letter
    if (jobs.length >= limit || bytes >= pageBytesMax) return { jobs, cursor: `${record.partition}:${record.offset}` }
    jobs.push(jobOf(letter, fieldBytesMax))
    bytes += contentBytes(record)
  }
  return { jobs, cursor: null }
}

/** An upper bound for `all`. Rejects if an id belongs to no dead job. */
export async function countSelectedJobs(client: AdminClient, queue: Queue, selection: DeadSelection): Promise<number> {
  if (selection === 'all') return countDeadJobs(client, queue)
  const letters = selectedLetters(client, queue, selection)
  let count = 0
  while ((await letters.next()).done !== true) count += 1
  return count
}

export function discardLoss({ deadLetterTopic }: Queue, jobs: number): RecordLoss {
  // A loss names only the partitions that could not be counted.
  return lossOf('Discarding removes', [{ topic: deadLetterTopic, partition: 0, records: jobs }])
}

async function* selectedLetters(client: AdminClient, queue: Queue, selection: DeadSelection, cursor?: string): AsyncGenerator<DeadLetter> {
  if (cursor !== undefined && !/^\d{1,9}:\d{1,15}$/.test(cursor))
    throw new AdminError('INVALID_REQUEST', 'The cursor is invalid. Pass the cursor of the previous page.')
  const [firstPartition = 0, firstOffset = 0] = cursor?.split(':').map(Number) ?? []
  const missingIds = new Set(selection !== 'all' && 'ids' in selection ? selection.ids : [])
  for (const range of (await deadRanges(client, queue)).toSorted((a, b) => a.partition - b.partition)) {
    const offset = Math.max(range.logStartOffset, range.partition === firstPartition ? firstOffset : 0)
    if (range.partition < firstPartition || Math.max(offset, range.offset) >= range.endOffset) continue
    const reader = new DeadLetterReader(queue.name, range.offset, selection)
    for await (const { records } of new Fetcher(client, [{ ...range, offset }], { toEnd: true, readCommitted: true }).pages()) {
      for (const record of records) {
        const letter = reader.read(record)
        if (letter === null || !letter.isDead || !letter.isSelected) continue
        yield letter
        if (missingIds.delete(letter.id) && missingIds.size === 0) return
      }
    }
  }
  if (missingIds.size === 0 || cursor !== undefined) return
  const advice = 'It may have been retried or discarded. List the dead jobs again.'
  throw new AdminError('RESOURCE_NOT_FOUND', `Queue ${queue.name} has no dead job ${abbreviated([...missingIds])}. ${advice}`)
}

function jobOf({ id, record, headers }: DeadLetter, fieldBytesMax: number): DeadJob {
  const textOf = (field: Buffer | null) => field && field.subarray(0, fieldBytesMax).toString() + (field.length > fieldBytesMax ? '…' : '')
  const countIn = (text = ''): number => (/^\d{1,9}$/.test(text) ? Number(text) : 0)
  return {
    id,
    diedAt: Number(record.timestamp),
    attempts: countIn(headerOf(record, jobHeaders.attempts)) + countIn(contextOf(record, 'delivery.count')),
    error: errorOf(record),
    stack: contextOf(record, 'exception.stacktrace') ?? null,
    key: textOf(record.key),
    value: textOf(record.value),
    headers: headers.map((it) => ({ key: it.key.toString(), value: textOf(it.value) })),
    deadLetter: { partition: record.partition, offset: record.offset },
  }
}
