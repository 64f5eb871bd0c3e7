import { listOf, anyList, atLeast, boolean, className, int, intMax, list, long, oneOfAnyCase, short, string } from '../config-key.ts'
import type { ConfigKey } from '../config-key.ts'

/** Consumer and streams groups, and their offsets. */
export const groupsRows: readonly ConfigKey[] = [
  int('group.consumer.assignment.interval.ms', 1000, 'medium', {
    mode: 'cluster-wide',
    valid: atLeast(0),
    does: 'Minimum interval between assignment updates for a consumer group. A group can override it.',
  }),
  boolean('group.consumer.assignor.offload.enable', true, 'medium', { mode: 'cluster-wide', internal: true }),
  list('group.consumer.assignors', 'uniform,range', 'medium', {
    valid: anyList({ empty: false }),
    does: 'Server-side assignors for consumer groups: `uniform`, `range` or both. The first is the default. Custom classes are not supported.',
  }),
  int('group.consumer.heartbeat.interval.ms', 5000, 'medium', {
    valid: atLeast(1),
    does: 'Heartbeat interval given to the members of a consumer group. A group can override it.',
  }),
  int('group.consumer.max.assignment.interval.ms', 15000, 'medium', {
    valid: atLeast(0),
    does: 'Maximum value of the group config `consumer.assignment.interval.ms`.',
  }),
  int('group.consumer.max.heartbeat.interval.ms', 15000, 'medium', {
    valid: atLeast(1),
    does: 'Maximum value of the group config `consumer.heartbeat.interval.ms`.',
  }),
  int('group.consumer.max.session.timeout.ms', 60000, 'medium', {
    valid: atLeast(1),
    does: 'Maximum value of the group config `consumer.session.timeout.ms`.',
  }),
  int('group.consumer.max.size', intMax, 'medium', {
    valid: atLeast(1),
    does: 'Maximum number of members in a group that uses the consumer protocol.',
  }),
  string('group.consumer.migration.policy', 'bidirectional', 'medium', {
    valid: oneOfAnyCase('DISABLED', 'DOWNGRADE', 'UPGRADE', 'BIDIRECTIONAL'),
    does: 'Whether a non-empty group can be upgraded from the classic protocol to the consumer protocol, downgraded, both or neither.',
  }),
  int('group.consumer.min.assignment.interval.ms', 0, 'medium', {
    valid: atLeast(0),
    does: 'Minimum value of the group config `consumer.assignment.interval.ms`.',
  }),
  int('group.consumer.min.heartbeat.interval.ms', 5000, 'medium', {
    valid: atLeast(1),
    does: 'Minimum value of the group config `consumer.heartbeat.interval.ms`.',
  }),
  int('group.consumer.min.session.timeout.ms', 45000, 'medium', {
    valid: atLeast(1),
    does: 'Minimum value of the group config `consumer.session.timeout.ms`.',
  }),
  int('group.consumer.regex.refresh.interval.ms', 600000, 'medium', {
    valid: atLeast(10000),
    internal: true,
    does: 'Interval at which subscribed regular expressions are matched against the topics again.',
  }),
  int('group.consumer.session.timeout.ms', 45000, 'medium', {
    valid: atLeast(1),
    does: 'Time without a heartbeat after which a member is removed from a consumer group. A group can override it.',
  }),
  int('group.coordinator.append.linger.ms', -1, 'medium', { valid: atLeast(-1) }),
  int('group.coordinator.background.threads', 2, 'high', { valid: atLeast(1) }),
  int('group.coordinator.cached.buffer.max.bytes', 1048588, 'medium', { mode: 'cluster-wide', valid: atLeast(524288) }),
  list('group.coordinator.rebalance.protocols', 'classic,consumer,streams', 'medium', {
    valid: listOf(['consumer', 'classic', 'share', 'streams'], { empty: false }),
    does: 'Enabled rebalance protocols. `classic` is required. `consumer` and `streams` enable those group types. `share` has no effect: `share.version` enables share groups.',
  }),
  int('group.coordinator.threads', 4, 'high', { valid: atLeast(1) }),
  int('group.initial.rebalance.delay.ms', 3000, 'medium', {
    does: 'Time the coordinator waits for more members to join an empty classic group before the first rebalance.',
  }),
  int('group.max.session.timeout.ms', 1800000, 'medium', {
    does: 'Maximum session timeout that a member of a classic group can request.',
  }),
  int('group.max.size', intMax, 'medium', { valid: atLeast(1), does: 'Maximum number of members in a classic group.' }),
  int('group.min.session.timeout.ms', 6000, 'medium', { does: 'Minimum session timeout that a member of a classic group can request.' }),
  long('group.streams.acceptable.recovery.lag', 10000, 'medium', {
    valid: atLeast(0),
    internal: true,
    does: 'Changelog lag, in offsets, up to which a Streams client treats a warm-up task as caught up. Sent to the members.',
  }),
  int('group.streams.assignment.interval.ms', 1000, 'medium', {
    mode: 'cluster-wide',
    valid: atLeast(0),
    does: 'Minimum interval between assignment updates for a streams group.',
  }),
  boolean('group.streams.assignor.offload.enable', true, 'medium', { mode: 'cluster-wide', internal: true }),
  list('group.streams.assignors', 'sticky', 'medium', {
    valid: anyList({ empty: false }),
    does: 'The task assignors of streams groups. Only `sticky` is supported.',
  }),
  int('group.streams.heartbeat.interval.ms', 5000, 'medium', {
    valid: atLeast(1),
    does: 'Heartbeat interval given to the members of a streams group.',
  }),
  int('group.streams.initial.rebalance.delay.ms', 3000, 'medium', {
    valid: atLeast(0),
    does: 'Time that a streams group waits for more members after the first has joined.',
  }),
  int('group.streams.max.assignment.interval.ms', 15000, 'medium', {
    valid: atLeast(0),
    does: 'Maximum value of `streams.assignment.interval.ms` for a group.',
  }),
  int('group.streams.max.heartbeat.interval.ms', 15000, 'medium', {
    valid: atLeast(1),
    does: 'Maximum value of `streams.heartbeat.interval.ms` for a group.',
  }),
  int('group.streams.max.session.timeout.ms', 60000, 'medium', {
    valid: atLeast(1),
    does: 'Maximum value of `streams.session.timeout.ms` for a group.',
  }),
  int('group.streams.max.size', intMax, 'medium', { valid: atLeast(1), does: 'Maximum number of members in a streams group.' }),
  int('group.streams.max.standby.replicas', 2, 'medium', {
    valid: atLeast(0),
    does: 'Maximum value of `streams.num.standby.replicas` for a group.',
  }),
  int('group.streams.max.warmup.replicas', 20, 'medium', {
    valid: atLeast(0),
    internal: true,
    does: 'Maximum value of `streams.num.warmup.replicas` for a group.',
  }),
  int('group.streams.min.assignment.interval.ms', 0, 'medium', {
    valid: atLeast(0),
    does: 'Minimum value of `streams.assignment.interval.ms` for a group.',
  }),
  int('group.streams.min.heartbeat.interval.ms', 5000, 'medium', {
    valid: atLeast(1),
    does: 'Minimum value of `streams.heartbeat.interval.ms` for a group.',
  }),
  int('group.streams.min.session.timeout.ms', 45000, 'medium', {
    valid: atLeast(1),
    does: 'Minimum value of `streams.session.timeout.ms` for a group.',
  }),
  int('group.streams.min.task.offset.interval.ms', 15000, 'medium', {
    valid: atLeast(1),
    internal: true,
    does: 'Minimum value of `streams.task.offset.interval.ms` for a group.',
  }),
  int('group.streams.num.standby.replicas', 0, 'medium', {
    valid: atLeast(0),
    does: 'Number of standby copies of each stateful task of a streams group.',
  }),
  int('group.streams.num.warmup.replicas', 2, 'medium', { valid: atLeast(0), internal: true }),
  list('group.streams.rack.aware.assignment.tags', '', 'low', {
    valid: anyList({ empty: true }),
    does: 'Client tags without which a member gets the status `MISSING_CLIENT_TAGS`. The `sticky` assignor does not place tasks by tag.',
  }),
  int('group.streams.session.timeout.ms', 45000, 'medium', {
    valid: atLeast(1),
    does: 'Time without a heartbeat after which a member is removed from a streams group.',
  }),
  int('group.streams.task.offset.interval.ms', 60000, 'medium', {
    valid: atLeast(1),
    internal: true,
    does: 'Interval at which the members of a streams group report the offsets of their local state.',
  }),
  className('group.streams.topology.description.plugin.class', null, 'medium'),
  int('offset.metadata.max.bytes', 4096, 'high', { does: 'Maximum size of the metadata in an offset commit.' }),
  int('offsets.commit.timeout.ms', 5000, 'high', {
    valid: atLeast(1),
    does: 'Time an offset commit or other group write waits for replication before it times out.',
  }),
  int('offsets.load.buffer.size', 5242880, 'high', {
    valid: atLeast(1),
    does: 'Bytes read at a time when the coordinator loads a partition of `__consumer_offsets`.',
  }),
  long('offsets.retention.check.interval.ms', 600000, 'high', {
    valid: atLeast(1),
    does: 'Interval between checks for expired offsets.',
  }),
  int('offsets.retention.minutes', 10080, 'high', {
    valid: atLeast(1),
    does: 'Time offsets are retained after their group becomes empty or, for standalone consumers, after the last commit. If it is not set, an older offset stays until the record at that offset is deleted.',
    ours: 10080,
    because: 'Unless the key is set, a stopped group keeps its offsets as long as their records, so it skips no backlog.',
  }),
  int('offsets.topic.compression.codec', 0, 'high', {
    does: 'Compression codec of `__consumer_offsets`: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd.',
  }),
  int('offsets.topic.num.partitions', 50, 'high', {
    valid: atLeast(1),
    does: 'Number of partitions of `__consumer_offsets`. Applies when the topic is created.',
  }),
  short('offsets.topic.replication.factor', 3, 'high', {
    valid: atLeast(1),
    does: 'Replication factor of `__consumer_offsets`. If it is not set, three, or the number of hosts if that is lower.',
  }),
  int('offsets.topic.segment.bytes', 104857600, 'high', {
    valid: atLeast(1),
    ours: 8388608,
    because: 'A new coordinator reads the whole active segment, which is never compacted. Smaller segments shorten coordinator failover.',
    does: 'Segment size of `__consumer_offsets`. Applies when the topic is created.',
  }),
]
