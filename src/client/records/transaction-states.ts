import type { Millis, NodeId, Offset, TopicPartition } from '../../base/units.ts'
import { clientApis } from '../../protocol/client-apis.ts'
import { type BatchAt, batchHeaders } from '../../protocol/records/batch-header.ts'
import { controlTypeOf } from '../../protocol/records/control-types.ts'
import { decodeRecords } from '../../protocol/records/records.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { isBrokerUnavailable } from '../../network/client/admin-error.ts'
import { singleAttempt } from './single-attempt.ts'
import type { TransactionState } from './topic-record.ts'
import { VisibleBatches } from './visible-batches.ts'

/** By the base offset of a batch. A transactional batch without an entry has an unknown state. */
export type BatchStates = Map<Offset, TransactionState>

interface FetchedBatches {
  readonly records: Buffer | null
  readonly highWatermark: Offset
  readonly lastStableOffset: Offset
}

/** Versions 13 and later identify topics only by id. */
export const fetchByNameMax = 12
export const fetchWaitMs: Millis = 500

/**
 * Finds the state of the transactions in one read_uncommitted response, which has no list of aborted transactions. Usually the response
 * holds the marker. Otherwise the leader is asked: with a read_committed fetch below the last stable offset, and for its producers above.
 */
export class TransactionStates {
  private readonly client: AdminClient
  private readonly leader: NodeId
  /** Keeps each further partition of the response from waiting for its own timeout. */
  private hasLeaderFailed = false

  constructor(client: AdminClient, leader: NodeId) {
    this.client = client
    this.leader = leader
  }

  /** Covers the batches below `endOffset`. */
  async of(at: TopicPartition, { records, highWatermark, lastStableOffset }: FetchedBatches, endOffset: Offset): Promise<BatchStates> {
    const states: BatchStates = new Map()
    if (records === null) return states
    const byProducer = new Map<number, BatchAt[]>()
    let nextOffset = 0
    for (const batch of batchHeaders(records)) {
      const { isTransactional, isControl, producerId, baseOffset, lastOffset } = batch.header
      if (baseOffset >= endOffset && byProducer.size === 0) break
      nextOffset = lastOffset + 1
      if (isTransactional && !isControl && baseOffset < endOffset) byProducer.getOrInsert(producerId, []).push(batch)
      const ended = isControl ? byProducer.get(producerId) : undefined
      if (ended === undefined) continue
      const [type] = decodeRecords(records, batch.at).map(controlTypeOf)
      if (type !== 'ABORT' && type !== 'COMMIT') continue
      for (const { header } of ended) states.set(header.baseOffset, type === 'ABORT' ? 'aborted' : 'committed')
      byProducer.delete(producerId)
    }
    const undecided = [...byProducer.values()].flat().sort((a, b) => a.at - b.at)
    const stable = undecided.filter((it) => it.header.baseOffset < lastStableOffset)
    const unstable = undecided.slice(stable.length)
    if (nextOffset >= highWatermark) for (const { header } of unstable.splice(0)) states.set(header.baseOffset, 'open')
    if (this.hasLeaderFailed) return states
    try {
      await this.addEnded(at, stable, states)
      await this.addOpen(at, unstable, states)
    } catch (error) {
      if (!isBrokerUnavailable(error)) throw error
      this.hasLeaderFailed = true
    }
    return states
  }

  private async addEnded({ topic, partition }: TopicPartition, batches: readonly BatchAt[], states: BatchStates): Promise<void> {
    const [first, last] = [batches[0], batches.at(-1)]
    if (first === undefined || last === undefined) return
    const maxBytes = last.at + last.header.sizeBytes - first.at
    const topics = [{ topic, partitions: [{ partition, fetchOffset: first.header.baseOffset, partitionMaxBytes: maxBytes }] }]
    const body = { maxWaitMs: fetchWaitMs, minBytes: 1, maxBytes, isolationLevel: 1, topics }
    const attempt = { ...singleAttempt(this.client), versionMax: fetchByNameMax }
    const data = (await this.client.toBroker(this.leader, clientApis.fetch, body, attempt)).responses[0]?.partitions[0]
    if (data === undefined || data.records === null) return
    const visible = new VisibleBatches(data.records, data.abortedTransactions ?? [])
    for (const batch of batchHeaders(data.records)) states.set(batch.header.baseOffset, visible.admit(batch) ? 'committed' : 'aborted')
  }

  private async addOpen({ topic, partition }: TopicPartition, batches: readonly BatchAt[], states: BatchStates): Promise<void> {
    if (batches.length === 0) return
    const body = { topics: [{ name: topic, partitionIndexes: [partition] }] }
    const { topics } = await this.client.toBroker(this.leader, clientApis.describeProducers, body, singleAttempt(this.client))
    const starts = new Map(topics[0]?.partitions[0]?.activeProducers.map((it) => [it.producerId, it.currentTxnStartOffset]))
    for (const { header } of batches) {
      const start = starts.get(header.producerId) ?? -1
      if (start >= 0 && start <= header.baseOffset) states.set(header.baseOffset, 'open')
    }
  }
}
