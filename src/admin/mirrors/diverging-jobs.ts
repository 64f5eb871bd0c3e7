// A site that returns after a failover moves its delayed jobs until it is fenced, and each move writes a diverging record. An operator who
// resent all those records would run each job many times, even a job that the other site has.
import { Fetcher } from '../../client/records/fetcher.ts'
import { resolvePosition, selectPartitions } from '../../client/records/positions.ts'
import type { ConsumedRecord } from '../../client/records/topic-record.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { headersWithOrigin, idempotencyKeyOf, isOrigin } from '../../protocol/queues/job-origin.ts'
import type { TopicDivergence } from './divergence.ts'

/** Limits memory. All records of further jobs are saved. */
const jobsMax = 1_000_000

/** The jobs of one queue that have been moved since the sites diverged. */
export class DivergingJobs {
  /** By job: whether the source or a copy of this run has it. */
  private readonly isSafe = new Map<string, boolean>()
  private readonly timers: TopicDivergence

  constructor(timers: TopicDivergence) {
    this.timers = timers
  }

  /** Takes the diverging records of the queue's topic and of its timer topic. */
  add(record: ConsumedRecord): void {
    if (isMove(record) && this.isSafe.size < jobsMax) this.isSafe.set(this.idOf(record), false)
  }

  /** The source runs the job of a shared timer record, because its movers' position never passes a record whose successor it lacks. */
  async findShared(client: AdminClient): Promise<void> {
    if (this.isSafe.size === 0) return
    const { name: topic, partitions } = this.timers
    const starts = await resolvePosition(client, await selectPartitions(client, topic), { type: 'start' })
    const shared = starts.map((it) => ({ ...it, endOffset: partitions[it.partition]?.offset ?? 0 }))
    for await (const { records } of new Fetcher(client, shared, { toEnd: true, readCommitted: true }).pages())
      for (const record of records) this.markSafe(record)
  }

  markSafe(record: ConsumedRecord): void {
    const id = this.idOf(record)
    if (this.isSafe.has(id)) this.isSafe.set(id, true)
  }

  /** An origin outside a move proves nothing, because a producer may have forwarded it to a new job. */
  isRedundant(record: ConsumedRecord): boolean {
    return (isMove(record) || !record.headers.some(isOrigin)) && this.isSafe.get(this.idOf(record)) === true
  }

  private idOf(record: ConsumedRecord): string {
    const headers = record.topic === this.timers.name ? headersWithOrigin(record) : record.headers
    return idempotencyKeyOf({ ...record, topic: '', headers })
  }
}

function isMove(record: ConsumedRecord): boolean {
  return record.transaction !== undefined && record.headers.some(isOrigin)
}
