import { atLeast, boolean, int, oneOf, string } from '../config-key.ts'
import type { ConfigKey } from '../config-key.ts'

/** Per-group configs (resource type GROUP). */
export const groupResourcesRows: readonly ConfigKey[] = [
  int('consumer.assignment.interval.ms', 1000, 'medium', {
    valid: atLeast(0),
    does: 'Minimum interval between assignment updates for the group.',
  }),
  int('consumer.heartbeat.interval.ms', 5000, 'medium', {
    valid: atLeast(1),
    does: 'Heartbeat interval given to the members of the group.',
  }),
  int('consumer.session.timeout.ms', 45000, 'medium', {
    valid: atLeast(1),
    does: 'Time without a heartbeat after which a member is removed from the group.',
  }),
  int('share.assignment.interval.ms', 1000, 'medium', {
    valid: atLeast(0),
    does: 'Minimum interval between assignment updates for this share group.',
  }),
  string('share.auto.offset.reset', 'latest', 'medium', {
    valid: { kind: 'offsetReset' },
    does: 'The offset at which the group starts to read a partition: `latest`, `earliest` or `by_duration:<PnDTnHnMn.nS>`.',
  }),
  int('share.delivery.count.limit', 5, 'medium', {
    valid: atLeast(2),
    does: 'Number of deliveries after which a record that was not accepted is archived.',
  }),
  int('share.heartbeat.interval.ms', 5000, 'medium', {
    valid: atLeast(1),
    does: 'Heartbeat interval given to the members of this share group.',
  }),
  string('share.isolation.level', 'read_uncommitted', 'medium', {
    valid: oneOf('read_committed', 'read_uncommitted'),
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
  int('streams.assignment.interval.ms', 1000, 'medium', {
    valid: atLeast(0),
    does: 'Minimum interval between assignment updates for the group.',
  }),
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
  int('streams.session.timeout.ms', 45000, 'medium', {
    valid: atLeast(1),
    does: 'Time without a heartbeat after which a member is removed from the group.',
  }),
]
