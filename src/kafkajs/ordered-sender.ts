// Turns each call into one kafkajs call per partition, because a kafkajs retry skips every broker that has responded to the call.
// A partition has one call in flight, because kafkajs gives the sequence numbers of a failed request to whichever request comes next.
import { toSafeProducerTimeout } from '../protocol/safe-producer-mark.ts'
import type { Batch, Partitioner, RecordMetadata, Sender, SendOptions } from './client-types.ts'
import { loadMetadata, type PartitionBatch, splitByPartition } from './partitioning.ts'

/** kafkajs's default for the `timeout` of a call. */
const defaultTimeoutMs = 30_000

export interface SendTarget {
  /** Runs a call that sends no records. */
  read<T>(call: (sender: Sender) => Promise<T>): Promise<T>
  /** Runs a call whose failure leaves the sequence numbers unknown. */
  write<T>(call: (sender: Sender) => Promise<T>): Promise<T>
  /** Batches with the same queue name are sent one after another. */
  queueOf(batch: PartitionBatch): string
}

/** Keeps a promise in the map until it has settled or is replaced. */
function setUntilSettled<Key>(map: Map<Key, Promise<unknown>>, key: Key, promise: Promise<unknown>): void {
  const remove = (): boolean => map.get(key) === promise && map.delete(key)
  map.set(key, promise)
  promise.then(remove, remove)
}

async function sendPartition(
  sender: Sender,
  options: SendOptions,
  { topic, partition, messages }: PartitionBatch,
): Promise<RecordMetadata[]> {
  const results = await sender.send({ ...options, timeout: toSafeProducerTimeout(options.timeout ?? defaultTimeoutMs), topic, messages })
  if (options.acks !== 0 && results.length === 0)
    throw new Error(`No broker acknowledged the records for ${topic}-${partition}; send them again`)
  return results
}

export class OrderedSender {
  private readonly target: SendTarget
  private readonly partitioner: Partitioner
  private readonly calls = new Map<unknown, Promise<unknown>>()
  /** By topic, the last call that has not queued its batches yet. Metadata can arrive out of call order. */
  private readonly lastUnqueued = new Map<string, Promise<unknown>>()
  private readonly lastInQueue = new Map<string, Promise<unknown>>()

  constructor(target: SendTarget, partitioner: Partitioner) {
    this.target = target
    this.partitioner = partitioner
  }

  sendBatch(batch: Batch): Promise<RecordMetadata[]> {
    const call = this.splitAndSend(batch)
    setUntilSettled(this.calls, call, call)
    return call
  }

  /** Waits until all calls so far have settled. */
  async drain(): Promise<void> {
    await Promise.allSettled(this.calls.values())
  }

  private async splitAndSend({ topicMessages = [], ...options }: Batch): Promise<RecordMetadata[]> {
    const topics = topicMessages.map(({ topic, messages }) => ({ topic, messages: [...messages] }))
    const metadata = this.target.read((sender) => loadMetadata(sender, options, topics))
    const earlierCalls = topics.flatMap(({ topic }) => this.lastUnqueued.get(topic) ?? [])
    const queued = Promise.allSettled([metadata, ...earlierCalls]).then(async () =>
      splitByPartition(topics, await metadata, this.partitioner).map((batch) => this.enqueue(options, batch)),
    )
    for (const { topic } of topics) setUntilSettled(this.lastUnqueued, topic, queued)
    const results = await queued
    // A rejected call must leave nothing in flight, or its records could follow an abort.
    await Promise.allSettled(results)
    return (await Promise.all(results)).flat()
  }

  /** A failure also rejects the batches behind it. Otherwise each would use up its retries in turn, and an outage would grow the queue. */
  private enqueue(options: SendOptions, batch: PartitionBatch): Promise<RecordMetadata[]> {
    const queue = this.target.queueOf(batch)
    const previous = this.lastInQueue.get(queue) ?? Promise.resolve()
    const result = previous.then(() => this.target.write((sender) => sendPartition(sender, options, batch)))
    setUntilSettled(this.lastInQueue, queue, result)
    return result
  }
}

/** Derives `send` from `sendBatch`. Like kafkajs's own, both work without `this`. */
export function senderOf(sendBatch: Sender['sendBatch']): Sender {
  return { sendBatch, send: async ({ topic, messages, ...options }) => sendBatch({ ...options, topicMessages: [{ topic, messages }] }) }
}
