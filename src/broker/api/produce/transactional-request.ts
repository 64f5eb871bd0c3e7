import { type Borrowed, viewBytes } from '../../../base/borrowed.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { attributesAtByte, batchHeaderBytes, type BatchHeader, transactionalBit } from '../../../protocol/records/batch-header.ts'
import { headerOrProblem } from '../../../log/segments/batch.ts'
import type { Access } from '../../../network/server/authorization/access.ts'
import type { RequestOf } from '../../../network/server/handlers.ts'

export interface RequestRefusal {
  readonly error: ErrorCode
  readonly message: string | null
}

/**
 * The checks that fail a whole Produce request: its transactional batches need a transactional id that the client may write, and must share
 * one producer id and epoch. It runs for every request, so it reads a header only if the batch is transactional.
 * Malformed batches are refused later, one by one.
 */
export function transactionalRefusal(
  { transactionalId, topicData }: Borrowed<RequestOf<'produce'>>,
  access: Access,
): RequestRefusal | null {
  let first: BatchHeader | null = null
  for (const { partitionData } of topicData) {
    for (const { records } of partitionData) {
      const header = records === null ? null : transactionalHeader(viewBytes(records))
      if (header === null) continue
      if (transactionalId === null || !access.authorize(apis.produce.rules.transactionalId, transactionalId))
        return { error: ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, message: null }
      if (header.producerId < 0) continue
      first ??= header
      if (header.producerId !== first.producerId || header.producerEpoch !== first.producerEpoch)
        return { error: ErrorCode.INVALID_PRODUCER_ID_MAPPING, message: 'Transactional records contained more than one producer ID' }
    }
  }
  return null
}

function transactionalHeader(records: Buffer): BatchHeader | null {
  if (records.length < batchHeaderBytes || ((records[attributesAtByte + 1] ?? 0) & transactionalBit) === 0) return null
  const header = headerOrProblem(records, 0)
  return typeof header === 'string' ? null : header
}
