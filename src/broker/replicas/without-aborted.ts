// kafkajs 2.2.4 misreads a fetch's list of aborted transactions (`consumer/filterAbortedMessages.js`). It takes at most one entry for each
// record, and it takes any record whose key is four zero bytes for an abort marker. No order of the list avoids the second fault, so the
// broker leaves the aborted batches out. Such a response is correct for any `read_committed` consumer.
import type { Read, ReadOutcome } from '../../log/outcomes.ts'
import { baseOffsetAt, type BatchHeader } from '../../protocol/records/batch-header.ts'
import { endTransactionBatch } from '../../protocol/records/control-batches.ts'
import { type CommittedRead, type Hosted, readCommitted } from './committed-read.ts'
import { batchesOf, type ConsumerFetch } from './consumer-read.ts'

/** Like `readCommitted`, but the result has no aborted batch, and lists no transaction. */
export function readWithoutAborted(source: Hosted, fetch: ConsumerFetch): ReadOutcome | Promise<ReadOutcome> {
  const filtered = (read: ReadOutcome | CommittedRead): ReadOutcome | Promise<ReadOutcome> => {
    if (!('aborted' in read)) return read
    return read.range === undefined ? withoutAbortedBatches(read) : readWithoutAborted(source, { ...fetch, acceptsRange: false })
  }
  const outcome = readCommitted(source, fetch)
  return outcome instanceof Promise ? outcome.then(filtered) : filtered(outcome)
}

/** The read must hold `records`, not a range, and at least one batch. */
export function withoutAbortedBatches(read: CommittedRead): Read {
  const byProducer = Map.groupBy(read.aborted ?? [], (it) => it.producerId)
  const isAborted = ({ isTransactional, isControl, producerId, baseOffset }: BatchHeader): boolean =>
    isTransactional &&
    !isControl &&
    (byProducer.get(producerId) ?? []).some((it) => it.firstOffset <= baseOffset && baseOffset <= it.lastOffset)
  const batches = batchesOf(read)
  const lastAborted = batches.findLast((it) => isAborted(it.header))
  const kept = batches.filter((it) => it === lastAborted || !isAborted(it.header))
  const records = Buffer.concat(kept.map((it) => (it === lastAborted ? markerAtEndOf(it.header) : it.bytes)))
  return { kind: 'read', records: [records], sizeBytes: records.length, startOffset: baseOffsetAt(records, 0), endOffset: read.endOffset }
}

/** kafkajs advances only by the records that it receives, so an abort marker takes the place of the last aborted record. */
function markerAtEndOf({ producerId, producerEpoch, lastOffset }: BatchHeader): Buffer {
  const marker = endTransactionBatch({ producerId, producerEpoch, coordinatorEpoch: 0, committed: false }, 0)
  // The checksum does not cover the base offset.
  marker.writeBigInt64BE(BigInt(lastOffset))
  return marker
}
