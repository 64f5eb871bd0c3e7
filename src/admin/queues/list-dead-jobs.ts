// Lists and counts single dead jobs by reading the dead-letter topic.
import type { Offset, Timestamp } from '../../base/units.ts'
import { Fetcher } from '../../client/records/fetcher.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { jobHeaders } from '../../protocol/queues/job-timers.ts'
import { abbreviated } from '../abbreviated.ts'
import { type LossBound, offsetBound } from '../loss/bound.ts'
import { lossOf, type RecordLoss } from '../loss/record-loss.ts'
import { describeTopic } from '../topics.ts'
import { awaitMarkers, countDeadJobs, type DeadRange, deadRanges } from './dead-jobs.ts'
import { contextOf, type DeadLetter, DeadLetterReader, type DeadSelection, errorOf, headerOf } from './dead-letter.ts'
import { type JobContent, PageBudget, type PageOptions, parseCursor } from './job-page.ts'
import { findQueue, formerNamesOf, type Queue } from './queue.ts'

export interface DeadJob extends JobContent {
  readonly id: string
  readonly diedAt: Timestamp
  readonly attempts: number
  readonly error: string
  readonly stack: string | null
  /** The current place in the dead-letter topic. */
  readonly deadLetter: { readonly partition: number; readonly offset: Offset }
}

interface ListOptions extends PageOptions {
  readonly selection?: DeadSelection
  /** Ends the page after a fixed amount of reading, even without a job. */
  readonly boundsScan?: boolean
}

/** A bounded scan sets `cursor` where it stops. */
interface Scan {
  readonly budget: PageBudget
  cursor: string | null
}

const searchesMax = 3

/** In log order. `cursor` is null on the last page. */
export async function listDeadJobs(
  client: AdminClient,
  name: string,
  { selection = 'all', boundsScan = false, ...options }: ListOptions = {},
): Promise<{ jobs: DeadJob[]; cursor: string | null; warning?: string }> {
  const jobs: DeadJob[] = []
  const notes: { warning?: string } = {}
  if (selection !== 'all' && 'match' in selection) selection = { ...selection, onIncomplete: (it) => void (notes.warning = it) }
  const scan: Scan = { budget: new PageBudget(options), cursor: null }
  for await (const letter of selectedLetters(
    client,
    await findQueue(client, name),
    selection,
    options.cursor,
    boundsScan ? scan : undefined,
  )) {
    const { record, headers } = letter
    if (scan.budget.isFull) return { jobs, cursor: `${record.partition}:${record.offset}`, ...notes }
    jobs.push(jobOf(letter, await scan.budget.take(record, headers)))
  }
  return { jobs, cursor: scan.cursor, ...notes }
}

/** An upper bound for `all`. Rejects if an id belongs to no dead job. */
export async function countSelectedJobs(client: AdminClient, queue: Queue, selection: DeadSelection): Promise<number> {
  if (selection === 'all') return countDeadJobs(client, queue)
  const letters = selectedLetters(client, queue, selection)
  let count = 0
  while ((await letters.next()).done !== true) count += 1
  return count
}

/** The offsets are read first, so that the count includes every selected job below them. */
export async function previewDeadJobs(
  client: AdminClient,
  queue: Queue,
  selection: DeadSelection,
): Promise<{ jobs: number; bound: LossBound }> {
  const { id } = await describeTopic(client, queue.deadLetterTopic)
  const endOffsets = (await deadRanges(client, queue)).toSorted((a, b) => a.partition - b.partition).map((it) => it.endOffset)
  const jobs = await countSelectedJobs(client, queue, selection)
  return { jobs, bound: offsetBound([{ id, records: jobs, endOffsets }]) }
}

export function discardLoss({ deadLetterTopic }: Queue, jobs: number): RecordLoss {
  // A loss names only the partitions that could not be counted.
  return lossOf('Discarding removes', [{ topic: deadLetterTopic, partition: 0, records: jobs }])
}

async function* selectedLetters(
  client: AdminClient,
  queue: Queue,
  selection: DeadSelection,
  cursor?: string,
  scan?: Scan,
): AsyncGenerator<DeadLetter> {
  const { partition: firstPartition, offset: firstOffset } = parseCursor(cursor)
  const hasIds = selection !== 'all' && 'ids' in selection
  const missingIds = new Set(hasIds ? selection.ids : [])
  let isFound = false
  let ranges = await deadRanges(client, queue)
  for (let searches = 1; ; searches += 1) {
    for (const range of ranges.toSorted((a, b) => a.partition - b.partition)) {
      if (range.partition < firstPartition) continue
      for await (const letter of lettersIn(client, queue, range, range.partition === firstPartition ? firstOffset : 0, selection, scan)) {
        if (hasIds && !missingIds.delete(letter.id)) continue
        isFound = true
        yield letter
        if (hasIds && missingIds.size === 0) return
      }
      if (scan?.cursor) return
    }
    if (selection === 'all' || cursor !== undefined || (hasIds ? missingIds.size === 0 : isFound)) return
    if (searches === searchesMax) break
    // A concurrent compaction may have moved the letters beyond the searched ranges.
    await awaitMarkers(client, ranges)
    const searchedEnds = new Map(ranges.map((it) => [it.partition, it.endOffset]))
    ranges = await deadRanges(client, queue)
    if (ranges.every((it) => it.endOffset === searchedEnds.get(it.partition))) break
  }
  if (!hasIds) return
  const advice = 'It may have been retried or discarded. List the dead jobs again.'
  throw new AdminError('RESOURCE_NOT_FOUND', `Queue ${queue.name} has no dead job ${abbreviated([...missingIds])}. ${advice}`)
}

async function* lettersIn(client: AdminClient, queue: Queue, range: DeadRange, from: Offset, selection: DeadSelection, scan?: Scan) {
  if (Math.max(from, range.offset) >= range.endOffset) return
  const reader = new DeadLetterReader(queue.name, await formerNamesOf(client, queue.name), range, selection)
  const offset = Math.max(from, range.logStartOffset)
  for await (const { records } of new Fetcher(client, [{ ...range, offset }], { toEnd: true, readCommitted: true }).pages()) {
    if (scan?.budget.isScanOver === true && records[0] !== undefined) return void (scan.cursor = `${range.partition}:${records[0].offset}`)
    scan?.budget.onScanned(records)
    for (const letter of await reader.read(client.ports.clock, records)) if (letter?.isDead === true && letter.isSelected) yield letter
  }
}

function jobOf({ id, record }: DeadLetter, content: JobContent): DeadJob {
  const countIn = (text = ''): number => (/^\d{1,9}$/.test(text) ? Number(text) : 0)
  return {
    id,
    diedAt: Number(record.timestamp),
    attempts: countIn(headerOf(record, jobHeaders.attempts)) + countIn(contextOf(record, 'delivery.count')),
    error: errorOf(record),
    stack: contextOf(record, 'exception.stacktrace') ?? null,
    ...content,
    deadLetter: { partition: record.partition, offset: record.offset },
  }
}
