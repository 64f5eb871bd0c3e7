// The transactions of one `queue retry`. Their size and timeout follow the measured rate, so that they commit under a quota too.
import { OdradekError } from '../../base/odradek-error.ts'
import type { Millis } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { ClusterView } from '../../network/client/cluster-view.ts'
import { TransactionError } from '../../client/records/send-error.ts'
import { TransactionLimits } from '../../client/records/transaction-limits.ts'
import { TransactionalId } from '../../client/records/transactional-id.ts'
import { TransactionalProducer } from '../../client/records/transactional-producer.ts'
import type { Codec } from '../../protocol/records/batch-header.ts'

/** The open transaction of a killed run delays the later jobs of its partitions for this long, unless another run ends it. */
const firstTimeoutMs: Millis = 20_000
/** Each one doubles the timeout, so this many reach the brokers' default maximum. */
const timeoutsInRowMax = 6

export class RetryTransactions {
  private readonly view: ClusterView
  private id: TransactionalId
  private readonly limits = new TransactionLimits(firstTimeoutMs)
  private producer: TransactionalProducer | null = null
  private codec: Codec | undefined
  private timeoutsInRow = 0

  constructor(client: AdminClient, transactionalId: string) {
    this.view = new ClusterView(client)
    this.id = new TransactionalId(transactionalId, { staysFenced: true })
  }

  /** The size at which the next transaction is full. */
  get bytes(): number {
    return this.limits.bytes
  }

  /** Also takes the transactional id back from a run that has fenced this one. */
  async fenceEarlierRuns(): Promise<void> {
    this.close()
    this.id = new TransactionalId(this.id.name, { staysFenced: true })
    await (await this.begin(undefined)).abort()
  }

  /** Returns false if the transaction was too slow and is aborted. The caller then repeats it with the new `bytes`. */
  async commit(bytes: number, codec: Codec | undefined, write: (producer: TransactionalProducer) => Promise<void>): Promise<boolean> {
    const { clock } = this.view.client.ports
    const producer = await this.begin(codec)
    const startedAt = clock.mono()
    try {
      await write(producer)
      await producer.commit()
    } catch (error) {
      const elapsedMs = clock.mono() - startedAt
      await producer.abort()
      if (!(error instanceof OdradekError) || (error instanceof TransactionError && error.committed !== 'no')) throw error
      // Without a quota, a send that times out means an outage.
      const isSlow = error.code === 'TRANSACTION_TIMED_OUT' || (producer.throttledMs > 0 && elapsedMs >= this.limits.timeoutMs)
      if (!isSlow || this.timeoutsInRow === timeoutsInRowMax) throw error
      this.timeoutsInRow += 1
      this.limits.onTimedOut({ bytes, elapsedMs })
      return false
    }
    this.timeoutsInRow = 0
    this.limits.onCommitted({ bytes, elapsedMs: clock.mono() - startedAt })
    return true
  }

  close(): void {
    this.producer?.close()
    this.producer = null
  }

  private async begin(codec: Codec | undefined): Promise<TransactionalProducer> {
    for (;;) {
      const producer = this.producerFor(codec)
      try {
        await producer.begin()
        return producer
      } catch (error) {
        const isRefused = error instanceof OdradekError && error.code === 'INVALID_TRANSACTION_TIMEOUT'
        if (!isRefused || !this.limits.onTimeoutRefused()) throw error
      }
    }
  }

  /** A producer's codec and send timeout are fixed. */
  private producerFor(codec: Codec | undefined): TransactionalProducer {
    const { timeoutMs } = this.limits
    if (this.producer?.transactionTimeoutMs === timeoutMs && this.codec === codec) return this.producer
    this.close()
    this.codec = codec
    const options = { transactionalId: this.id, transactionTimeoutMs: timeoutMs, sendTimeoutMs: timeoutMs, codec, createsTopics: false }
    return (this.producer = new TransactionalProducer(this.view, options))
  }
}
