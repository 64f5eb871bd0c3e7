import { atLeast, between, long, string } from '../config-key.ts'
import type { ConfigKey } from '../config-key.ts'

/** Keys that Kafka does not have. All start with `odradek.`. */
export const odradekRows: readonly ConfigKey[] = [
  string('odradek.http.listener', null, 'medium', {
    does: 'The `host:port` of the [HTTP listener](http.md) for metrics and health checks. An empty host binds to all interfaces. If unset, the node serves no HTTP.',
  }),
  long('odradek.log.dir.low.space.bytes', -1, 'medium', {
    valid: atLeast(-1),
    does:
      'Free space below which a log directory counts as full. A full directory rejects writes, and its leaders move to other replicas. ' +
      '-1 means 5% of the disk, at most 1 GiB. With 0, a directory is full only when a write fails for lack of space.',
  }),
  long('odradek.log.dir.slow.sync.ms', 2000, 'low', {
    valid: atLeast(0),
    does:
      'A log directory counts as slow after three consecutive fsync probes take this long, and its leaders move to other replicas. For topics where acks=all waits for an fsync ' +
      '(`flush.messages`), its replicas also stay out of the ISR while `min.insync.replicas` other replicas are in sync. 0 disables the check.',
  }),
  long('odradek.log.dir.stall.max.ms', 5000, 'low', {
    valid: atLeast(0),
    does:
      'Maximum time that heartbeats continue while a broker that writes at least 1 MB/s is blocked in a disk call. After that its session expires. ' +
      'With 0, a blocked broker is fenced like any other unresponsive broker.',
  }),
  long('odradek.log.dir.space.check.interval.ms', 1000, 'low', {
    valid: between(10, 60_000),
    does: 'Interval between free space checks of the log directories.',
  }),
  long('odradek.metadata.ballast.bytes', 16_777_216, 'low', {
    valid: atLeast(0),
    does: 'Size of the ballast file in the metadata log directory, at most 2.5% of the disk. The space is released when the disk fills up, so that votes and metadata can still be written.',
  }),
]
