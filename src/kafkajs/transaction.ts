// A transaction that commits only if all its sends have succeeded.
import type { Partitioner, Transaction } from './client-types.ts'
import { OrderedSender, senderOf } from './ordered-sender.ts'

/** `onEnd` runs once, after the commit or abort, with the errors of the sends and of that last step. */
export function wrapTransaction(inner: Transaction, partitioner: Partitioner, onEnd: (errors: readonly unknown[]) => void): Transaction {
  const errors: unknown[] = []
  let isActive = true

  function recordError(error: unknown): never {
    errors.push(error)
    throw error
  }

  function checkActive(): void {
    if (!isActive) throw new Error('The transaction has ended; start another with producer.transaction()')
  }

  function checkNoErrors(): void {
    if (errors.length > 0) throw new Error('A send of this transaction has failed; abort the transaction', { cause: errors[0] })
  }

  const sender = new OrderedSender(
    {
      read: (call) => call(inner),
      write(call) {
        checkNoErrors()
        return call(inner).catch(recordError)
      },
      // One queue for all partitions: concurrent AddPartitionsToTxn requests fail with CONCURRENT_TRANSACTIONS, and use up the retries.
      queueOf: () => '',
    },
    partitioner,
  )

  async function end(result: 'commit' | 'abort'): Promise<void> {
    checkActive()
    isActive = false
    await sender.drain()
    if (result === 'commit') {
      // A refused commit leaves the transaction open for the abort.
      isActive = errors.length > 0
      checkNoErrors()
    }
    await inner[result]()
      .catch(recordError)
      .finally(() => onEnd(errors))
  }

  return {
    ...senderOf(async (batch) => {
      checkActive()
      return sender.sendBatch(batch).catch(recordError)
    }),
    sendOffsets: (offsets) => inner.sendOffsets(offsets),
    commit: () => end('commit'),
    abort: () => end('abort'),
    isActive: () => isActive,
  }
}
