import type { Millis } from '../base/units.ts'
import type { ServerValues } from './server-values.ts'

/** The transaction coordinator's settings (TransactionLogConfig, TransactionStateManagerConfig). Field names are Kafka's keys in camel case. */
export interface TransactionConfigs {
  readonly transactionMaxTimeoutMs: Millis
  readonly transactionalIdExpirationMs: Millis
  readonly transactionRemoveExpiredTransactionCleanupIntervalMs: Millis
  readonly transactionStateLogLoadBufferSize: number
  readonly transactionStateLogMinIsr: number | null
  readonly transactionStateLogNumPartitions: number
  readonly transactionStateLogReplicationFactor: number | null
  readonly transactionStateLogSegmentBytes: number
}

/** Builds the typed settings from validated values. */
export function transactionConfigsOf(values: ServerValues): TransactionConfigs {
  return {
    transactionMaxTimeoutMs: values.number('transaction.max.timeout.ms'),
    transactionalIdExpirationMs: values.number('transactional.id.expiration.ms'),
    transactionRemoveExpiredTransactionCleanupIntervalMs: values.number('transaction.remove.expired.transaction.cleanup.interval.ms'),
    transactionStateLogLoadBufferSize: values.number('transaction.state.log.load.buffer.size'),
    transactionStateLogMinIsr: values.numberIfSet('transaction.state.log.min.isr'),
    transactionStateLogNumPartitions: values.number('transaction.state.log.num.partitions'),
    transactionStateLogReplicationFactor: values.numberIfSet('transaction.state.log.replication.factor'),
    transactionStateLogSegmentBytes: values.number('transaction.state.log.segment.bytes'),
  }
}
