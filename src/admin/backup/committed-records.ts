import { batchHeaders } from '../../protocol/records/batch-header.ts'
import { controlTypeOf } from '../../protocol/records/control-types.ts'
import { type DecodedRecord, decodeRecords } from '../../protocol/records/records.ts'

interface HeldBatch {
  readonly records: readonly DecodedRecord[]
  isCommitted: boolean
}

/**
 * The records of one partition's batches in offset order, without the transactions that are aborted or do not end. It holds the batches
 * from the start of an open transaction in memory, so it suits only small topics.
 */
export async function* committedRecords(pieces: AsyncIterable<{ readonly batches: Buffer }>): AsyncGenerator<readonly DecodedRecord[]> {
  const held: HeldBatch[] = []
  const openByProducer = new Map<number, HeldBatch[]>()
  const release = () => held.splice(0).flatMap((it) => (it.isCommitted ? it.records : []))
  for await (const { batches } of pieces) {
    for (const { at, header } of batchHeaders(batches)) {
      const records = decodeRecords(batches, at)
      if (header.isControl) {
        const isCommit = records.some((it) => controlTypeOf(it) === 'COMMIT')
        for (const batch of openByProducer.get(header.producerId) ?? []) batch.isCommitted = isCommit
        openByProducer.delete(header.producerId)
      } else {
        const batch = { records, isCommitted: !header.isTransactional }
        held.push(batch)
        if (header.isTransactional) openByProducer.getOrInsert(header.producerId, []).push(batch)
      }
      if (openByProducer.size === 0) yield release()
    }
  }
  yield release()
}
