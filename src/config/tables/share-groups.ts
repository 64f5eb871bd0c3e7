import { anyList, atLeast, between, boolean, int, list, short, string } from '../config-key.ts'
import type { ConfigKey } from '../config-key.ts'

/** Share groups. */
export const shareGroupsRows: readonly ConfigKey[] = [
  int('group.share.assignment.interval.ms', 1000, 'medium', {
    mode: 'cluster-wide',
    valid: atLeast(0),
    does: 'Minimum interval between assignment updates for a share group. A group can override it.',
  }),
  boolean('group.share.assignor.offload.enable', true, 'medium', { mode: 'cluster-wide', internal: true }),
  list('group.share.assignors', 'simple', 'medium', {
    valid: anyList({ empty: false }),
    does: 'The assignor of share groups. Only `simple` is supported.',
  }),
  int('group.share.delivery.count.limit', 5, 'medium', {
    valid: between(2, 10),
    ours: null,
    because: 'Without a dead-letter topic, the limit drops records, and a short outage of a database uses it up.',
    does: 'Default of the group config `share.delivery.count.limit`. If it is set, groups without a dead-letter topic drop failing records.',
  }),
  string('group.share.dlq.manager.class.name', 'org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager', 'medium', {
    internal: true,
  }),
  int('group.share.heartbeat.interval.ms', 5000, 'medium', {
    valid: atLeast(1),
    does: 'Heartbeat interval given to the members of a share group. A group can override it.',
  }),
  int('group.share.initialize.retry.interval.ms', 30000, 'low', {
    valid: atLeast(1),
    internal: true,
    does: 'Time after which an initialization of share state that has no result is repeated.',
  }),
  int('group.share.max.assignment.interval.ms', 15000, 'medium', {
    valid: atLeast(0),
    does: 'Maximum value of the group config `share.assignment.interval.ms`.',
  }),
  int('group.share.max.delivery.count.limit', 10, 'medium', {
    valid: between(5, 25),
    does: 'Maximum value of the group config `share.delivery.count.limit`.',
  }),
  int('group.share.max.heartbeat.interval.ms', 15000, 'medium', {
    valid: atLeast(1),
    does: 'Maximum value of the group config `share.heartbeat.interval.ms`.',
  }),
  int('group.share.max.partition.max.record.locks', 4000, 'medium', {
    valid: between(2000, 10000),
    does: 'Maximum value of the group config `share.partition.max.record.locks`.',
  }),
  int('group.share.max.record.lock.duration.ms', 60000, 'medium', {
    valid: between(30000, 3600000),
    does: 'Maximum value of the group config `share.record.lock.duration.ms`.',
  }),
  int('group.share.max.session.timeout.ms', 60000, 'medium', {
    valid: atLeast(1),
    does: 'Maximum value of the group config `share.session.timeout.ms`.',
  }),
  int('group.share.max.share.sessions', 2000, 'medium', {
    valid: atLeast(1),
    does: 'Maximum number of share sessions on a broker. Unless it is set, the limit is 8,192 for each GiB of heap, and at least 2,000.',
  }),
  int('group.share.max.size', 200, 'medium', { valid: between(1, 1000), does: 'Maximum number of members in a share group.' }),
  int('group.share.min.assignment.interval.ms', 0, 'medium', {
    valid: atLeast(0),
    does: 'Minimum value of the group config `share.assignment.interval.ms`.',
  }),
  int('group.share.min.delivery.count.limit', 2, 'medium', {
    valid: between(2, 5),
    does: 'Minimum value of the group config `share.delivery.count.limit`.',
  }),
  int('group.share.min.heartbeat.interval.ms', 5000, 'medium', {
    valid: atLeast(1),
    does: 'Minimum value of the group config `share.heartbeat.interval.ms`.',
  }),
  int('group.share.min.partition.max.record.locks', 100, 'medium', {
    valid: between(100, 2000),
    does: 'Minimum value of the group config `share.partition.max.record.locks`.',
  }),
  int('group.share.min.record.lock.duration.ms', 15000, 'medium', {
    valid: between(1000, 30000),
    does: 'Minimum value of the group config `share.record.lock.duration.ms`.',
  }),
  int('group.share.min.session.timeout.ms', 45000, 'medium', {
    valid: atLeast(1),
    does: 'Minimum value of the group config `share.session.timeout.ms`.',
  }),
  int('group.share.partition.max.record.locks', 2000, 'medium', {
    valid: between(100, 10000),
    does: 'Number of in-flight records of a share-partition at which the delivery of new records pauses.',
  }),
  string('group.share.persister.class.name', 'org.apache.kafka.server.share.persister.DefaultStatePersister', 'medium', { internal: true }),
  int('group.share.record.lock.duration.ms', 30000, 'medium', {
    valid: between(1000, 3600000),
    does: 'Time after which an acquired record that was not acknowledged is released.',
  }),
  int('group.share.session.timeout.ms', 45000, 'medium', {
    valid: atLeast(1),
    does: 'Time without a heartbeat after which a member is removed from a share group. A group can override it.',
  }),
  int('share.coordinator.append.linger.ms', -1, 'medium', { valid: atLeast(-1) }),
  int('share.coordinator.cached.buffer.max.bytes', 1048588, 'medium', { mode: 'cluster-wide', valid: atLeast(524288) }),
  int('share.coordinator.cold.partition.snapshot.interval.ms', 300000, 'low', {
    valid: atLeast(1),
    internal: true,
    does: 'Age at which the snapshot of an idle share-partition is written again, so that older records can be pruned.',
  }),
  int('share.coordinator.load.buffer.size', 5242880, 'high', {
    valid: atLeast(1),
    does: 'Bytes read at a time while loading a partition of `__share_group_state`.',
  }),
  int('share.coordinator.snapshot.update.records.per.snapshot', 500, 'medium', {
    valid: between(0, 500),
    does: 'Number of update records between two snapshots of a share-partition.',
  }),
  int('share.coordinator.state.topic.compression.codec', 0, 'high', {
    does: 'Compression of `__share_group_state`: 1 (gzip), 2 (snappy), 3 (lz4) or 4 (zstd). Any other value means none.',
  }),
  short('share.coordinator.state.topic.min.isr', 2, 'high', {
    valid: atLeast(1),
    does: '`min.insync.replicas` of `__share_group_state`. Applies when the topic is created. If it is not set, a topic with fewer than three replicas follows `min.insync.replicas`.',
  }),
  int('share.coordinator.state.topic.num.partitions', 50, 'high', {
    valid: atLeast(1),
    does: 'Number of partitions of `__share_group_state`. Applies when the topic is created.',
  }),
  int('share.coordinator.state.topic.prune.interval.ms', 300000, 'low', {
    valid: atLeast(1),
    internal: true,
    does: 'Interval between deletions of the records in `__share_group_state` that later snapshots have replaced. A busy partition is pruned more often.',
  }),
  short('share.coordinator.state.topic.replication.factor', 3, 'high', {
    valid: atLeast(1),
    does: 'Replication factor of `__share_group_state`. If it is not set, three, or the number of hosts if that is lower.',
  }),
  int('share.coordinator.state.topic.segment.bytes', 104857600, 'high', {
    valid: atLeast(1),
    does: '`segment.bytes` of `__share_group_state`. Applies when the topic is created.',
  }),
  int('share.coordinator.threads', 1, 'medium', { valid: atLeast(1) }),
  int('share.coordinator.write.timeout.ms', 5000, 'high', {
    valid: atLeast(1),
    does: 'Time after which a write to `__share_group_state` that is not committed fails and is retried.',
  }),
  int('share.fetch.purgatory.purge.interval.requests', 1000, 'medium'),
]
