// Interprets the records of a queue's dead-letter topic. Listing, retrying and discarding share these rules.
import type { Clock } from '../../base/ports.ts'
import type { Offset } from '../../base/units.ts'
import type { ConsumedRecord, RawHeader, RecordToProduce } from '../../client/records/topic-record.ts'
import type { RetryProgress } from '../../network/client/queue-retry.ts'
import { deadLetterHeaderPrefix } from '../../protocol/dead-letter-headers.ts'
import { isJobHeader } from '../../protocol/queues/job-headers.ts'
import { jobHeaders, moverGroupOf, timerTopicOf } from '../../protocol/queues/job-timers.ts'
import { unreadableTimesOf } from '../../protocol/queues/job-times.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import { type JobMatch, matchingJobs } from './job-match.ts'

export type DeadSelection = { readonly ids: readonly string[] } | JobMatch | 'all'

export interface DeadLetter {
  readonly record: ConsumedRecord
  /** The partition, offset and checksum of the job's record, so it does not depend on the dead letter's own offset. */
  readonly id: string
  /** The queue's topic or its timer topic, by its present name. */
  readonly sourceTopic: string
  /** The headers with which a retry sends the job. */
  readonly headers: readonly RawHeader[]
  readonly hasCopy: boolean
  /** False for a duplicate, and for a letter that an earlier run has handled. */
  readonly isDead: boolean
  readonly isSelected: boolean
}

/** The previous offset of a dead letter that a run has appended again. It keeps the new one from counting as a duplicate. */
const movedField = 'moved.from.offset'
/** A retried job is a new one, with all its attempts and another idempotency key. */
const resetHeaders: readonly string[] = [jobHeaders.attempts, jobHeaders.retries, jobHeaders.origin]
/** The two dead letters of one job are close together, so this many recent ones are compared. */
const recentLettersMax = 100_000

/** Takes the records of one partition, in order. */
export class DeadLetterReader {
  private readonly seenIds = new RecentKeys()
  private readonly deadIds = new RecentKeys()
  private readonly queue: string
  private readonly names: readonly string[]
  private readonly progress: RetryProgress
  /** The index of the first handled range that the reader has not passed. */
  private handledAt = 0
  private readonly selection: ReadonlySet<string> | JobMatch | 'all'

  constructor(queue: string, formerNames: readonly string[], progress: RetryProgress, selection: DeadSelection) {
    this.queue = queue
    this.names = [queue, ...formerNames]
    this.progress = progress
    this.selection = selection !== 'all' && 'ids' in selection ? new Set(selection.ids) : selection
  }

  /** One entry for each record. It is null for a record of another group or topic. */
  async read(clock: Clock, records: readonly ConsumedRecord[]): Promise<(DeadLetter | null)[]> {
    const letters = records.map((it) => this.letterOf(it))
    if (this.selection === 'all' || !('match' in this.selection)) return letters
    // A handled letter without a copy can still be discarded.
    const searched = letters.flatMap((it) => (it !== null && (it.isDead || !it.hasCopy) ? it.record : []))
    const matches = await matchingJobs(clock, searched, this.selection, errorOf)
    return letters.map((it) => (it !== null && matches.has(it.record) ? { ...it, isSelected: true } : it))
  }

  private isHandled({ offset }: ConsumedRecord): boolean {
    const { handled } = this.progress
    while ((handled[this.handledAt]?.lastOffset ?? Infinity) < offset) this.handledAt += 1
    return offset < this.progress.offset || offset >= (handled[this.handledAt]?.firstOffset ?? Infinity)
  }

  private letterOf(record: ConsumedRecord): DeadLetter | null {
    const { queue, names } = this
    const { key, value } = record
    const [group, sourceTopic = ''] = [contextOf(record, 'group'), contextOf(record, 'topic')]
    const isTimer = names.some((it) => sourceTopic === timerTopicOf(it) && group === moverGroupOf(it))
    if (!isTimer && (sourceTopic !== group || !names.includes(sourceTopic))) return null
    const copied = record.headers.filter((it) => !it.key.toString().startsWith(deadLetterHeaderPrefix))
    // The checksum distinguishes the jobs that a recreated topic has at the same offset.
    const seed = crc32c(Buffer.from([sourceTopic, key?.length, value?.length].join()))
    const checksum = [key, value].reduce((crc, it) => (it === null ? crc : crc32c(it, crc)), seed) >>> 0
    const id = [contextOf(record, 'partition'), contextOf(record, 'offset'), checksum.toString(16).padStart(8, '0')].join('-')
    const isNew = this.seenIds.add(id) || isMoved(record)
    return {
      record,
      id,
      sourceTopic: isTimer ? timerTopicOf(queue) : queue,
      headers: isTimer ? timerHeadersOf(copied) : copied.filter((it) => !isJobHeader(it)),
      hasCopy: key !== null || value !== null || copied.length > 0,
      isDead: isNew && !this.isHandled(record) && this.deadIds.add(id),
      isSelected: this.selection === 'all' || (this.selection instanceof Set && this.selection.has(id)),
    }
  }
}

/** A job that returns to the timer topic still needs its time and partition. With an unreadable time, it would die again. */
function timerHeadersOf(headers: readonly RawHeader[]): RawHeader[] {
  const removed = [...resetHeaders, ...unreadableTimesOf(headers).map((it) => jobHeaders[it])]
  return headers.filter((it) => !removed.includes(it.key.toString()))
}

export function headerOf({ headers }: ConsumedRecord, name: string): string | undefined {
  return headers.findLast((it) => it.key.toString() === name)?.value?.toString()
}

export function contextOf(record: ConsumedRecord, field: string): string | undefined {
  return headerOf(record, deadLetterHeaderPrefix + field)
}

/** Other clients than Odradek's report no error, so their dead letters have only the broker's reason. */
export function errorOf(record: ConsumedRecord): string {
  return contextOf(record, 'exception.message') ?? contextOf(record, 'message') ?? ''
}

export function isMoved(record: ConsumedRecord): boolean {
  return contextOf(record, movedField) !== undefined
}

/** The letter's offset before the latest compaction that has moved it. */
export function previousOffsetOf(record: ConsumedRecord): Offset {
  return Number(contextOf(record, movedField) ?? record.offset)
}

/** The copy that keeps a job dead when the committed offset passes its letter. */
export function movedLetter({ key, value, headers, partition, offset, timestamp }: ConsumedRecord): RecordToProduce {
  const moved = { key: Buffer.from(deadLetterHeaderPrefix + movedField), value: Buffer.from(String(offset)) }
  const others = headers.filter((it) => !moved.key.equals(it.key))
  return { key, value, partition, timestamp: timestamp < 0 ? undefined : Number(timestamp), headers: [...others, moved] }
}

/** Holds at least the latest `recentLettersMax` keys. */
class RecentKeys {
  private current = new Set<string>()
  private previous = new Set<string>()

  /** Returns false if the key is present. */
  add(key: string): boolean {
    if (this.current.has(key) || this.previous.has(key)) return false
    if (this.current.size === recentLettersMax) [this.previous, this.current] = [this.current, new Set()]
    this.current.add(key)
    return true
  }
}
