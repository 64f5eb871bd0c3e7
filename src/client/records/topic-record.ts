import type { Int64 } from '../../base/int64.ts'
import type { Offset, Timestamp, TopicPartition } from '../../base/units.ts'

/** The key is bytes, because brokers accept header keys that are not valid UTF-8. */
export interface RawHeader {
  readonly key: Buffer
  readonly value: Buffer | null
}

interface RecordContent {
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: readonly RawHeader[]
}

export const transactionStates = ['committed', 'aborted', 'open', 'unknown'] as const
export type TransactionState = (typeof transactionStates)[number]

/** The buffers are views into a fetch response or a decompressed batch. A caller that keeps a few of many records should copy them. */
export interface ConsumedRecord extends TopicPartition, RecordContent {
  readonly offset: Offset
  /** -1 means none. */
  readonly timestamp: Int64
  /** Set on transactional records, if the fetcher has `marksTransactions`. */
  readonly transaction?: TransactionState
}

export interface RecordToProduce extends RecordContent {
  /** Default: the partitioner's choice. */
  readonly partition?: number | undefined
  /** Default: the current time. */
  readonly timestamp?: Timestamp | undefined
  /** The default partitioner replaces one that fails, because the record's source partition waits for it. */
  readonly isDeadLetter?: boolean | undefined
}

/** A record cannot be parsed or cannot be produced. The records before it are not affected. */
export class InvalidRecordError extends Error {
  override readonly name = 'InvalidRecordError'
}

/** The last value of each header, in a new object that the application may change. */
export function headersByName(headers: readonly RawHeader[]): Record<string, Buffer | null> {
  return headers.length === 0 ? {} : Object.fromEntries(headers.map((it) => [it.key.toString(), it.value]))
}

/** The size of the key, the value and the headers. */
export function contentBytes({ key, value, headers }: RecordContent): number {
  return headers.reduce((sum, it) => sum + it.key.length + (it.value?.length ?? 0), (key?.length ?? 0) + (value?.length ?? 0))
}
