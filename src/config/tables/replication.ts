import { atLeast, boolean, int, long, string } from '../config-key.ts'
import type { ConfigKey } from '../config-key.ts'

/** Replication and leader election. */
export const replicationRows: readonly ConfigKey[] = [
  boolean('auto.leader.rebalance.enable', true, 'high', { does: 'Enables periodic election of preferred leaders.' }),
  int('default.replication.factor', 1, 'medium', {
    ours: 3,
    because:
      'A topic with one replica is lost with its disk. If the key is not set and the cluster has fewer than three hosts, a topic gets one replica on each.',
    does: 'Default replication factor for a new topic. If it is not set, three, or the number of hosts if that is lower.',
  }),
  int('delete.records.purgatory.purge.interval.requests', 1, 'medium'),
  int('fetch.max.bytes', 57671680, 'medium', {
    valid: atLeast(1024),
    does: 'Maximum size of a fetch response. The first batch is returned even if it is larger.',
  }),
  int('fetch.purgatory.purge.interval.requests', 1000, 'medium'),
  long('leader.imbalance.check.interval.seconds', 300, 'high', {
    valid: atLeast(1),
    does: "Interval between the controller's checks for partitions whose leader is not the preferred replica.",
  }),
  int('max.incremental.fetch.session.cache.slots', 1000, 'medium', {
    valid: atLeast(0),
    does: 'Maximum number of cached incremental fetch sessions.',
  }),
  int('min.insync.replicas', 1, 'high', {
    mode: 'cluster-wide',
    valid: atLeast(1),
    ours: 2,
    because:
      'With 1, an acknowledged record can have a single copy. If the key is not set, a partition with fewer than three replicas uses 1.',
    does: 'Minimum ISR size for a write with acks=all to succeed. If it is not set, 2 with three or more replicas, and otherwise 1. With eligible leader replicas enabled, it can be updated only cluster-wide.',
  }),
  int('num.replica.fetchers', 1, 'high', {
    mode: 'cluster-wide',
    valid: atLeast(1),
  }),
  int('producer.purgatory.purge.interval.requests', 1000, 'medium'),
  int('replica.fetch.backoff.ms', 1000, 'medium', {
    valid: atLeast(0),
  }),
  int('replica.fetch.max.bytes', 1048576, 'medium', {
    valid: atLeast(0),
    does: 'Bytes a follower fetches per partition. The first batch is returned even if it is larger.',
  }),
  int('replica.fetch.min.bytes', 1, 'high', {
    does: 'Minimum bytes in a response to a follower. The leader waits up to `replica.fetch.wait.max.ms` for them.',
  }),
  int('replica.fetch.response.max.bytes', 10485760, 'medium', {
    valid: atLeast(0),
    does: 'Maximum size of a fetch response to a follower. The first batch is returned even if it is larger.',
  }),
  int('replica.fetch.wait.max.ms', 500, 'high', {
    does: "Maximum time the leader holds a follower's fetch while it waits for data. An idle follower requests up to four times this value.",
  }),
  long('replica.high.watermark.checkpoint.interval.ms', 5000, 'high', { does: 'Interval between high watermark checkpoints.' }),
  long('replica.lag.time.max.ms', 30000, 'high', {
    does: 'The leader removes a follower from the ISR if it has not caught up for this long.',
    ours: 10000,
    because: 'A slow follower delays acks=all writes for a third as long.',
  }),
  string('replica.selector.class', null, 'medium', {
    does: '`org.apache.kafka.common.replica.RackAwareReplicaSelector` lets consumers fetch from an in-sync replica in their `client.rack` (KIP-392).',
  }),
  int('replica.socket.receive.buffer.bytes', 65536, 'high'),
  int('replica.socket.timeout.ms', 30000, 'high'),
  boolean('unclean.leader.election.enable', false, 'high', {
    mode: 'cluster-wide',
    does: 'Allows a replica outside the ISR to become leader as a last resort. This can lose data.',
  }),
  long('unclean.leader.election.interval.ms', 300000, 'medium', {
    valid: atLeast(1),
    internal: true,
    does: "Interval between the controller's checks for partitions that need an unclean election.",
  }),
]
