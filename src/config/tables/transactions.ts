import { atLeast, boolean, int, short } from '../config-key.ts'
import type { ConfigKey } from '../config-key.ts'

/** Transactions and producer ids. */
export const transactionsRows: readonly ConfigKey[] = [
  int('add.partitions.to.txn.retry.backoff.max.ms', 100, 'high', {
    valid: atLeast(0),
    does: 'Time for which a partition leader retries adding a partition while the previous transaction of the producer completes.',
  }),
  int('add.partitions.to.txn.retry.backoff.ms', 20, 'high', {
    valid: atLeast(1),
    does: 'Interval between the retries of `add.partitions.to.txn.retry.backoff.max.ms`.',
  }),
  int('producer.id.expiration.check.interval.ms', 600000, 'low', {
    valid: atLeast(1),
    internal: true,
    does: 'Interval between checks for expired producer IDs.',
  }),
  int('producer.id.expiration.ms', 86400000, 'low', {
    mode: 'cluster-wide',
    valid: atLeast(1),
    does: 'Time without a write after which a partition expires a producer ID.',
  }),
  int('transaction.abort.timed.out.transaction.cleanup.interval.ms', 10000, 'low', { valid: atLeast(1) }),
  int('transaction.max.timeout.ms', 900000, 'high', {
    valid: atLeast(1),
    does: 'Largest `transaction.timeout.ms` that a producer may request.',
  }),
  boolean('transaction.partition.verification.enable', true, 'low', {
    mode: 'cluster-wide',
    does: 'Whether a partition leader asks the transaction coordinator before it appends the first batch of a transaction. Transaction version 2 always asks.',
  }),
  int('transaction.remove.expired.transaction.cleanup.interval.ms', 3600000, 'low', {
    valid: atLeast(1),
    does: 'Interval between checks for expired transactional IDs.',
  }),
  int('transaction.state.log.load.buffer.size', 5242880, 'high', {
    valid: atLeast(1),
    does: 'Bytes read at a time while loading a partition of `__transaction_state`.',
  }),
  int('transaction.state.log.min.isr', 2, 'high', {
    valid: atLeast(1),
    does: '`min.insync.replicas` of `__transaction_state`. Applies when the topic is created. If it is not set, a topic with fewer than three replicas follows `min.insync.replicas`.',
  }),
  int('transaction.state.log.num.partitions', 50, 'high', {
    valid: atLeast(1),
    does: 'Number of partitions of `__transaction_state`. Applies when the topic is created.',
  }),
  short('transaction.state.log.replication.factor', 3, 'high', {
    valid: atLeast(1),
    does: 'Replication factor of `__transaction_state`. If it is not set, three, or the number of hosts if that is lower.',
  }),
  int('transaction.state.log.segment.bytes', 104857600, 'high', {
    valid: atLeast(1),
    does: '`segment.bytes` of `__transaction_state`. Applies when the topic is created.',
  }),
  boolean('transaction.two.phase.commit.enable', false, 'low'),
  int('transactional.id.expiration.ms', 604800000, 'high', {
    valid: atLeast(1),
    does: 'Time without a transaction after which the coordinator expires a transactional ID.',
  }),
]
