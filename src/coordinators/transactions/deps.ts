import type { Millis, Timestamp } from '../../base/units.ts'
import type { Site } from '../../metadata/site.ts'
import type { TransactionMetadata } from './metadata.ts'

/** The transaction coordinator's settings, named after Kafka's configuration keys in camel case. */
export interface TransactionSettings {
  /** The finalized `transaction.version`. Level 0 writes records without tagged fields. */
  readonly transactionVersion: number
  readonly transactionMaxTimeoutMs: Millis
  /** `max.message.bytes` of `__transaction_state`: the largest batch that can be written. */
  readonly recordBatchBytesMax: number
}

/** The coordinator's dependencies. Values are read on every use, because configuration and topics change. */
export interface TransactionsDeps {
  readonly settings: TransactionSettings
  /** Wall-clock time, for timestamps in records. Deadlines use monotonic time. */
  wallTime(): Timestamp
  /** Takes an unused producer id. Returns null while the broker has none. */
  nextProducerId(): number | null
  hasPartition(topic: string, partition: number): boolean
  readonly site: Site
  /** Whether the topic is fenced for a switch to another cluster. */
  isFenced(topic: string): boolean
  /** Whether clients are being sent to another cluster, or are about to be. */
  isRedirecting(): boolean
  /** Called when the coordinator decides to abort a transaction that has exceeded its timeout. */
  onTimeout(transactionalId: string): void
  /** Called when the coordinator decides to fence all producers of an id, because its log may have lost records. */
  onRecovery(transactionalId: string, stored: TransactionMetadata): void
  /** Called when the coordinator fences a producer whose transactional id it does not know, because a loss may have taken the id. */
  onUnknownProducer(transactionalId: string, producerId: number): void
}
