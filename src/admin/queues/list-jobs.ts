// Lists the jobs of a queue by state. Leaders name the offsets, and the records are fetched with the user's own rights.
import { chunked } from '../../base/grouped.ts'
import type { NodeId, Offset, Timestamp, TopicPartition } from '../../base/units.ts'
import { Fetcher } from '../../client/records/fetcher.ts'
import type { ConsumedRecord } from '../../client/records/topic-record.ts'
import type { AdminClient, RetryOptions } from '../../network/client/admin-client.ts'
import { AdminError, check } from '../../network/client/admin-error.ts'
import { ClusterView } from '../../network/client/cluster-view.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../protocol/errors.ts'
import { failedAtOf, usedAttemptsOf, withoutJobHeaders } from '../../protocol/queues/job-headers.ts'
import { firstTimestampOf } from '../../protocol/queues/job-origin.ts'
import { findJobsField, jobRangesField, type JobState } from '../../protocol/queues/job-ranges.ts'
import { jobHeaders, timerTopicOf } from '../../protocol/queues/job-timers.ts'
import { dueTimeOf } from '../../protocol/queues/job-times.ts'
import type { Message } from '../../protocol/schema.ts'
import { abbreviated } from '../abbreviated.ts'
import { briefWait } from '../brief-wait.ts'
import { describeTopic, nameOf } from '../topics.ts'
import { headerOf } from './dead-letter.ts'
import { type JobMatch, matchingJobs } from './job-match.ts'
import { type JobContent, PageBudget, type PageOptions, parseCursor } from './job-page.ts'
import { listDeadJobs } from './list-dead-jobs.ts'
import { findQueue } from './queue.ts'
import { lookUpTimerTopic } from './timer-topic.ts'

/** The present place of a job's record. */
type Place = TopicPartition & { readonly offset: Offset }

export interface ListedJob extends Place, JobContent {
  /** Only for a dead job. */
  readonly id: string | null
  /** When the job was sent, or when it died. */
  readonly timestamp: Timestamp
  readonly attempts: number
  readonly dueAt: Timestamp | null
  readonly error: string | null
  readonly worker: string | null
}

export interface JobPage {
  readonly jobs: ListedJob[]
  readonly cursor: string | null
  readonly warnings: string[]
}

interface ListOptions extends PageOptions {
  readonly state: JobState
  readonly search?: JobMatch | undefined
}

type Found = Message<typeof jobRangesField.schema>
type JobRange = Found['ranges'][number]

/** Marks a cursor in the timer topic. */
const timerPrefix = 't'
const requestPartitionsMax = 32
/** A fetch reads through a shorter gap between two ranges. */
const gapOffsetsMax = 256
const fetchBytesMax = 128 * 1024

/** By partition and offset: first the queue's topic, then its timer topic. A page that is short can still have a cursor. */
export async function listJobs(client: AdminClient, name: string, options: ListOptions): Promise<JobPage> {
  const { deadLetterTopic: topic } = await findQueue(client, name)
  if (options.state !== 'dead') return new JobListing(client, name, options).page()
  const page = await listDeadJobs(client, name, { ...options, selection: options.search ?? 'all', boundsScan: true })
  const jobs = page.jobs.map(({ deadLetter, diedAt, stack: _stack, ...job }) => ({
    topic,
    ...deadLetter,
    timestamp: diedAt,
    dueAt: null,
    worker: null,
    ...job,
  }))
  return { jobs, cursor: page.cursor, warnings: page.warning === undefined ? [] : [page.warning] }
}

class JobListing {
  private readonly client: AdminClient
  private readonly queue: string
  private readonly options: ListOptions
  private readonly budget: PageBudget
  private readonly jobs: ListedJob[] = []
  /** The topics and partitions whose jobs may be missing, by reason. */
  private readonly omitted = new Map<string, string[]>()
  private readonly warnings = new Set<string>()

  constructor(client: AdminClient, queue: string, options: ListOptions) {
    this.client = client
    this.queue = queue
    this.options = options
    this.budget = new PageBudget(options)
  }

  async page(): Promise<JobPage> {
    const { client, queue } = this
    const { state, cursor } = this.options
    const isInTimers = cursor?.startsWith(timerPrefix) === true
    const start = parseCursor(cursor?.slice(isInTimers ? timerPrefix.length : 0))
    let next = isInTimers ? null : await this.listTopic(queue, start)
    const timers = next === null && (state === 'delayed' || state === 'retrying') ? await lookUpTimerTopic(client, queue) : null
    if (timers === 'forbidden') this.omitted.getOrInsert('TOPIC_AUTHORIZATION_FAILED', []).push(timerTopicOf(queue))
    else if (timers !== null) next = await this.listTopic(timers.name, isInTimers ? start : parseCursor())
    for (const [reason, places] of this.omitted)
      this.warnings.add(`The list may lack jobs of ${abbreviated([...new Set(places)])} (${reason}).`)
    return {
      jobs: this.jobs,
      cursor: next && `${next.topic === queue ? '' : timerPrefix}${next.partition}:${next.offset}`,
      warnings: [...this.warnings],
    }
  }

  /** Returns the start of the next page, or null at the end of the topic. */
  private async listTopic(topic: string, start: Omit<Place, 'topic'>): Promise<Place | null> {
    const view = new ClusterView(this.client, [topic])
    const places = (await describeTopic(this.client, topic)).partitions
      .filter((it) => it.partition >= start.partition)
      .map(({ partition }) => ({ topic, partition, offset: partition === start.partition ? start.offset : 0 }))
    for (const some of chunked(places, requestPartitionsMax)) {
      const pending = await this.find(some)
      for (let found = pending.shift(); found !== undefined; found = pending.shift()) {
        for (const run of runsOf(found.ranges)) {
          const next = await this.listRun(view, found, run)
          if (next !== null) return next
        }
        const last = found.ranges.at(-1)
        if (found.hasMore && last !== undefined) pending.unshift(...(await this.find([{ ...found, offset: last.lastOffset + 1 }])))
      }
    }
    return null
  }

  private async find(places: readonly Place[]): Promise<(TopicPartition & Found)[]> {
    const { client, queue } = this
    const topic = places[0]?.topic ?? queue
    const send = async (leader: NodeId, own: readonly Place[], attempt: RetryOptions) => {
      const partitions = own.map((it) => ({
        partitionIndex: it.partition,
        ...findJobsField.write({ state: this.options.state, offset: it.offset }),
      }))
      const response = await client.toBroker(
        leader,
        apis.describeSharePartitions,
        { groupId: queue, topics: [{ name: topic, partitions }] },
        attempt,
      )
      return (response.topics[0]?.partitions ?? []).map((it) => ({
        topic,
        partition: it.partitionIndex,
        errorCode: it.errorCode,
        found: jobRangesField.read(it),
      }))
    }
    return (await client.toLeaders(places, send, { ...briefWait(client), waitForLeaders: false })).flatMap((it) => {
      const [found, reason] = ['found' in it ? it.found : null, errorName(it.errorCode)]
      if (found === null && it.errorCode === ErrorCode.NONE)
        throw new AdminError(
          'UNSUPPORTED_VERSION',
          `Cannot list the jobs of queue ${queue}: the leader of ${nameOf(it)} does not list jobs. Upgrade it.`,
        )
      if (topic === queue && reason.endsWith('AUTHORIZATION_FAILED')) check(it.errorCode, `list the jobs of queue ${queue}`)
      if (found === null || found.hasBlocked)
        this.omitted.getOrInsert(found === null ? reason : 'behind an open transaction', []).push(nameOf(it))
      return found === null ? [] : [{ topic, partition: it.partition, ...found }]
    })
  }

  private async listRun(view: ClusterView, found: TopicPartition & Found, run: readonly JobRange[]): Promise<Place | null> {
    const { client, budget } = this
    const search = this.options.search && { ...this.options.search, onIncomplete: (it: string) => this.warnings.add(it) }
    const { topic, partition, readCommitted } = found
    const span = { topic, partition, offset: run[0]?.firstOffset ?? 0, endOffset: (run.at(-1)?.lastOffset ?? -1) + 1 }
    const fetcher = new Fetcher(client, [span], {
      view,
      readCommitted,
      toEnd: true,
      partitionBytesMax: fetchBytesMax,
      onUndecodable: (at, reason) => this.omitted.getOrInsert(reason, []).push(nameOf(at)),
    })
    for await (const { records } of fetcher.pages()) {
      if (budget.isScanOver && records[0] !== undefined) return records[0]
      budget.onScanned(records)
      const details = new Map(records.map((it) => [it, this.detailsOf(it, run, found.deliveryDelayMs)]))
      const inState = records.filter((it) => details.get(it) !== null)
      const matches = search && (await matchingJobs(client.ports.clock, inState, search, (it) => details.get(it)?.error ?? ''))
      for (const [record, own] of details) {
        if (own === null || matches?.has(record) === false) continue
        if (budget.isFull) return record
        const content = await budget.take(record, withoutJobHeaders(record).headers)
        this.jobs.push({ topic, partition, offset: record.offset, id: null, timestamp: firstTimestampOf(record), ...own, ...content })
      }
    }
    return null
  }

  /** Null if the record is no job in the wanted state. */
  private detailsOf(record: ConsumedRecord, run: readonly JobRange[], deliveryDelayMs: number) {
    const { state } = this.options
    const range = run.find((it) => it.lastOffset >= record.offset)
    if (range === undefined || range.firstOffset > record.offset) return null
    const attempts = Math.max(range.attempts, range.deliveryCount + usedAttemptsOf(record))
    const timestamp = Number(record.timestamp)
    if (record.topic === this.queue) {
      const dueAt = range.dueAt >= 0 ? range.dueAt : state === 'delayed' ? timestamp + deliveryDelayMs : null
      return { attempts, dueAt, error: range.error || null, worker: range.worker || null }
    }
    if (state !== (failedAtOf(record) === null ? 'delayed' : 'retrying')) return null
    const error = state === 'retrying' ? headerOf(record, jobHeaders.error) : null
    return { attempts, dueAt: dueTimeOf(record, timestamp), error: error ?? null, worker: null }
  }
}

/** Groups the ranges that are close enough to share their fetches. */
function runsOf(ranges: readonly JobRange[]): JobRange[][] {
  const runs: JobRange[][] = []
  for (const [at, range] of ranges.entries()) {
    if (range.firstOffset - (ranges[at - 1]?.lastOffset ?? -Infinity) > gapOffsetsMax) runs.push([])
    runs.at(-1)?.push(range)
  }
  return runs
}
