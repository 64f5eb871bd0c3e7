import { anyList, atLeast, boolean, int, list, long, oneOf, string } from '../config-key.ts'
import type { ConfigKey } from '../config-key.ts'

/** Per-group configs (resource type GROUP). */
export const groupResourcesRows: readonly ConfigKey[] = [
  int('consumer.assignment.interval.ms', 1000, 'medium', {
    valid: atLeast(0),
    does: 'Minimum interval between assignment updates for the group.',
  }),
  boolean('consumer.assignor.offload.enable', true, 'medium', { internal: true }),
  int('consumer.heartbeat.interval.ms', 5000, 'medium', {
    valid: atLeast(1),
    does: 'Heartbeat interval given to the members of the group.',
  }),
  int('consumer.session.timeout.ms', 45000, 'medium', {
    valid: atLeast(1),
    does: 'Time without a heartbeat after which a member is removed from the group.',
  }),
  // Internal, so that tools which copy every described config to a Kafka cluster keep working.
  string('odradek.queue.former.names', null, 'low', {
    internal: true,
    does: "The queue's earlier names, separated by commas. Dead letters with these names count as its own. `backup restore --rename` sets this key.",
  }),
  string('odradek.queue.retry.now', null, 'low', {
    internal: true,
    does: 'The time of the last `queue retry-now`, and the offsets of the timer topic that it covers. Only that command should set this key.',
  }),
  boolean('odradek.queue.timers.pending', false, 'low', {
    internal: true,
    does: "Brokers create the queue's topic `QUEUE.timers` when a job first has to wait there. The creation deletes this key.",
  }),
  boolean('odradek.share.paused', false, 'medium', {
    internal: true,
    does: 'The share group gets no records. Its members can still finish the records that they hold.',
  }),
  string('odradek.share.rate.limit', null, 'medium', {
    internal: true,
    does: 'Most deliveries from one topic to the whole share group in any period, such as `10/1m`, `1000/1d` or `5000/1s`. Retries count too.',
  }),
  long('odradek.share.retry.backoff.max.ms', 900000, 'medium', {
    valid: atLeast(0),
    internal: true,
    does: 'Longest wait before a retry. A value below `odradek.share.retry.backoff.ms` makes every wait that long.',
  }),
  long('odradek.share.retry.backoff.ms', null, 'medium', {
    valid: atLeast(0),
    internal: true,
    does: 'Wait before a record is delivered again after its first failed attempt. It doubles with each further attempt. Unless it is set, it is 100 for a group without a delivery limit, and otherwise 0.',
  }),
  int('share.assignment.interval.ms', 1000, 'medium', {
    valid: atLeast(0),
    does: 'Minimum interval between assignment updates for this share group.',
  }),
  boolean('share.assignor.offload.enable', true, 'medium', { internal: true }),
  string('share.auto.offset.reset', 'latest', 'medium', {
    valid: { kind: 'offsetReset' },
    ours: 'earliest',
    because: 'A group would skip the records that arrive before its first fetch, also in a topic that was created again.',
    does: 'The offset at which the group starts to read a partition: `latest`, `earliest` or `by_duration:<PnDTnHnMn.nS>`.',
  }),
  int('share.delivery.count.limit', 5, 'medium', {
    valid: atLeast(2),
    ours: null,
    because: 'Without a dead-letter topic, the limit drops records, and a short outage of a database uses it up.',
    does: 'Number of deliveries after which a record that was not accepted becomes a dead letter, or is dropped if the group has no dead-letter topic. Unless the group or the broker sets it, it is 5 with a dead-letter topic, and there is no limit without one.',
  }),
  int('share.heartbeat.interval.ms', 5000, 'medium', {
    valid: atLeast(1),
    does: 'Heartbeat interval given to the members of this share group.',
  }),
  string('share.isolation.level', 'read_uncommitted', 'medium', {
    valid: oneOf('read_committed', 'read_uncommitted'),
    ours: 'read_committed',
    because: 'A group would process the records of aborted transactions.',
    does: 'With `read_committed`, the group gets no records of open or aborted transactions.',
  }),
  int('share.partition.max.record.locks', 2000, 'medium', {
    valid: atLeast(100),
    does: 'Number of in-flight records of a share-partition at which the delivery of new records pauses.',
  }),
  int('share.record.lock.duration.ms', 30000, 'medium', {
    valid: atLeast(1000),
    does: 'Time after which an acquired record that was not acknowledged is released.',
  }),
  boolean('share.renew.acknowledge.enable', true, 'medium', { does: 'Whether members may renew their acquisition locks.' }),
  int('share.session.timeout.ms', 45000, 'medium', {
    valid: atLeast(1),
    does: 'Time without a heartbeat after which a member is removed from this share group.',
  }),
  long('streams.acceptable.recovery.lag', 10000, 'medium', {
    valid: atLeast(0),
    internal: true,
    does: 'Changelog lag, in offsets, up to which a Streams client treats a warm-up task as caught up. Sent to the members.',
  }),
  int('streams.assignment.interval.ms', 1000, 'medium', {
    valid: atLeast(0),
    does: 'Minimum interval between assignment updates for the group.',
  }),
  string('streams.assignor.name', null, 'medium'),
  boolean('streams.assignor.offload.enable', true, 'medium', { internal: true }),
  int('streams.heartbeat.interval.ms', 5000, 'medium', {
    valid: atLeast(1),
    does: 'Heartbeat interval given to the members of the group.',
  }),
  int('streams.initial.rebalance.delay.ms', 3000, 'medium', {
    valid: atLeast(0),
    does: 'Time that the group waits for more members after the first has joined.',
  }),
  int('streams.num.standby.replicas', 0, 'medium', {
    valid: atLeast(0),
    does: 'Number of standby copies of each stateful task of the group.',
  }),
  int('streams.num.warmup.replicas', 2, 'medium', { valid: atLeast(0), internal: true }),
  list('streams.rack.aware.assignment.tags', '', 'low', {
    valid: anyList({ empty: true }),
    does: 'Client tags without which a member gets the status `MISSING_CLIENT_TAGS`. The `sticky` assignor does not place tasks by tag.',
  }),
  int('streams.session.timeout.ms', 45000, 'medium', {
    valid: atLeast(1),
    does: 'Time without a heartbeat after which a member is removed from the group.',
  }),
  int('streams.task.offset.interval.ms', 60000, 'medium', {
    valid: atLeast(1),
    internal: true,
    does: 'Interval at which the members of a streams group report the offsets of their local state.',
  }),
]
