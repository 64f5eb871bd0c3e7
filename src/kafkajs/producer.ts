// The producer that the application sees. It decides which failures replace the underlying kafkajs producer.
import type { Kafka, Producer, ProducerConfig, Sender, Transaction } from './client-types.ts'
import { retryDuringHandshake } from './handshake-retry.ts'
import { OrderedSender, senderOf } from './ordered-sender.ts'
import { createDefaultPartitioner, fixedPartitioner } from './partitioning.ts'
import { type Lease, ReplaceableProducer } from './replaceable-producer.ts'
import { wrapTransaction } from './transaction.ts'

/** At kafkajs's request versions, brokers report fencing as INVALID_PRODUCER_EPOCH. */
function isFencing(error: unknown): error is Error {
  if (typeof error !== 'object' || error === null) return false
  return ('type' in error && error.type === 'INVALID_PRODUCER_EPOCH') || ('cause' in error && isFencing(error.cause))
}

export function createProducer(kafka: Kafka, config: ProducerConfig): Producer {
  const partitioner = (config.createPartitioner ?? createDefaultPartitioner)()
  const inner = new ReplaceableProducer(() => kafka.producer({ ...config, createPartitioner: () => fixedPartitioner }))
  let isConnected = false
  let isInTransaction = false
  let fencingError: Error | undefined

  function checkConnected(): void {
    if (!isConnected) throw new Error('The producer is disconnected; call connect() first')
  }

  async function run<T>(call: (sender: Sender) => Promise<T>, usesSequences: boolean): Promise<T> {
    const lease = await inner.acquire()
    try {
      return await retryDuringHandshake(() => call(lease.producer))
    } catch (error) {
      if (usesSequences) lease.replace()
      throw error
    } finally {
      lease.release()
    }
  }

  async function transaction(): Promise<Transaction> {
    checkConnected()
    // A new epoch would fence the instance that has taken over the transactional id.
    if (fencingError !== undefined) throw fencingError
    if (isInTransaction) throw new Error('The producer has an ongoing transaction; commit or abort it first')
    isInTransaction = true
    let lease: Lease | undefined
    const onEnd = (errors: readonly unknown[]): void => {
      isInTransaction = false
      fencingError = errors.find(isFencing)
      if (errors.length > 0) lease?.replace()
      lease?.release()
    }
    try {
      lease = await inner.acquire()
      return wrapTransaction(await lease.producer.transaction(), partitioner, onEnd)
    } catch (error) {
      onEnd([error])
      throw error
    }
  }

  const sender = new OrderedSender(
    {
      read: (call) => run(call, false),
      write: (call) => run(call, inner.current.isIdempotent()),
      queueOf: ({ topic, partition }) => `${topic}:${partition}`,
    },
    partitioner,
  )

  return {
    ...senderOf(async (batch) => {
      checkConnected()
      return sender.sendBatch(batch)
    }),
    transaction,
    async connect() {
      const lease = await inner.acquire()
      lease.release()
      isConnected = true
    },
    async disconnect() {
      isConnected = false
      await sender.drain()
      await inner.disconnect()
    },
    events: inner.current.events,
    on: (eventName, listener) => inner.on(eventName, listener),
    isIdempotent: () => inner.current.isIdempotent(),
    logger: () => inner.current.logger(),
  }
}
