import type { ClusterView } from '../network/client/records/cluster-view.ts'
import type { ProducerOptions } from '../network/client/records/producer.ts'
import { TransactionError } from '../network/client/records/send-error.ts'
import { TransactionalProducer } from '../network/client/records/transactional-producer.ts'
import { Sender, type SenderDeps } from './sender.ts'
import type { Send, Transaction, TransactionOptions } from './types.ts'

interface Lane {
  readonly producer: TransactionalProducer
  /** Resolves when the transactions so far have ended. */
  tail: Promise<unknown>
}

/** Runs `client.transaction`. Those with the same id take turns. The others run concurrently, and reuse their random ids. */
export class Transactions {
  private readonly view: ClusterView
  private readonly options: ProducerOptions
  private readonly senderDeps: SenderDeps
  private readonly lanes = new Map<string, Lane>()
  private readonly idleIds: string[] = []
  private readonly cancellers = new Set<() => void>()

  constructor(view: ClusterView, options: ProducerOptions, senderDeps: SenderDeps) {
    this.view = view
    this.options = options
    this.senderDeps = senderDeps
  }

  async run<Result>(work: (transaction: Transaction) => Result, { id, signal }: TransactionOptions): Promise<Awaited<Result>> {
    const transactionalId = id ?? this.idleIds.pop() ?? `${this.view.client.options.clientId}-${this.view.client.randomUuid()}`
    const lane = this.lanes.get(transactionalId) ?? {
      producer: new TransactionalProducer(this.view, { ...this.options, transactionalId }),
      tail: Promise.resolve(),
    }
    this.lanes.set(transactionalId, lane)
    let cancel = (): void => {}
    const cancelled = new Promise<never>((_, reject) => {
      cancel = () => reject(new TransactionError('CANCELLED', 'The transaction was cancelled.', 'no'))
    })
    this.cancellers.add(cancel)
    signal?.addEventListener('abort', cancel)
    if (signal?.aborted === true) cancel()
    const result = Promise.race([cancelled, lane.tail]).then(() => this.attempt(lane.producer, work, cancelled, signal))
    lane.tail = Promise.allSettled([lane.tail, result]).then(() => {})
    try {
      return await result
    } finally {
      this.cancellers.delete(cancel)
      signal?.removeEventListener('abort', cancel)
      if (id === undefined) this.idleIds.push(transactionalId)
    }
  }

  /** Resolves when the transactions so far have ended. */
  async drain(): Promise<void> {
    await Promise.all([...this.lanes.values()].map((it) => it.tail))
  }

  /** Aborts the transactions that have not begun to commit. */
  cancel(): void {
    for (const cancel of this.cancellers) cancel()
  }

  close(): void {
    for (const { producer } of this.lanes.values()) producer.close()
  }

  private async attempt<Result>(
    producer: TransactionalProducer,
    work: (transaction: Transaction) => Result,
    cancelled: Promise<never>,
    signal: AbortSignal | undefined,
  ): Promise<Awaited<Result>> {
    await producer.begin(signal)
    const sender = new Sender(this.senderDeps, producer)
    let result: Awaited<Result>
    try {
      result = await Promise.race([cancelled, work({ send: sender.send as Send })])
      await Promise.race([cancelled, sender.drain()])
      const { failure: cause } = sender
      if (cause !== null) throw new TransactionError(cause.code, `${cause.message} The transaction was aborted.`, 'no', { cause })
    } catch (error) {
      sender.end()
      await producer.abort()
      throw error
    }
    sender.end()
    await producer.commit()
    return result
  }
}
