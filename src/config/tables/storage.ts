import { listOf, anyList, atLeast, between, boolean, int, javaArrayBytesMax, list, long, longMax, oneOf, string } from '../config-key.ts'
import type { ConfigKey } from '../config-key.ts'

/** Logs on disk. */
export const storageRows: readonly ConfigKey[] = [
  int('compression.gzip.level', -1, 'medium', {
    mode: 'cluster-wide',
    valid: { kind: 'gzipLevel' },
    does: 'Level at which the broker recompresses batches if `compression.type` is `gzip`. -1 is the default of zlib.',
  }),
  int('compression.lz4.level', 9, 'medium', { mode: 'cluster-wide', valid: between(1, 17) }),
  string('compression.type', 'producer', 'high', {
    mode: 'cluster-wide',
    valid: oneOf('uncompressed', 'zstd', 'lz4', 'snappy', 'gzip', 'producer'),
    does: 'Compression codec for stored batches. `producer` retains the codec set by the producer.',
  }),
  int('compression.zstd.level', 3, 'medium', {
    mode: 'cluster-wide',
    valid: between(-131072, 22),
    does: 'Level at which the broker recompresses batches if `compression.type` is `zstd`. Batches above 1 MiB use at most level 3.',
  }),
  list('cordoned.log.dirs', '', 'medium', {
    valid: anyList({ empty: true }),
    mode: 'per-broker',
    does: 'Entries of `log.dirs` that accept no new replicas, or `*` for all of them (KIP-1066).',
  }),
  list('log.cleanup.policy', 'delete', 'medium', {
    mode: 'cluster-wide',
    valid: listOf(['compact', 'delete'], { empty: true }),
    does: 'Default cleanup policy: `delete`, `compact` or both. An empty list disables cleanup.',
  }),
  list('log.dir', '/tmp/kafka-logs', 'high', {
    valid: anyList({ empty: false }),
    does: 'Directory for log data, used if `log.dirs` is not set. If neither is set, a node uses a [permanent directory](server.md#environment-variables) instead of this default.',
  }),
  long('log.dir.failure.timeout.ms', 30000, 'low', {
    valid: atLeast(1),
    does: 'A broker shuts down if it leads partitions in a failed log directory and cannot report the failure to the controller for this long.',
  }),
  list('log.dirs', null, 'high', {
    valid: anyList({ empty: false }),
    does: 'Comma-separated list of directories for log data.',
  }),
  long('log.flush.interval.messages', longMax, 'high', {
    mode: 'cluster-wide',
    valid: atLeast(1),
    ours: 1,
    because: 'A record that is only in the page cache is lost in a power loss.',
    does: 'Number of records appended to a log before it is flushed to disk. With 1, a record is fsynced before it is acknowledged.',
  }),
  long('log.flush.interval.ms', null, 'high', {
    mode: 'cluster-wide',
    does: 'Maximum time before appended records are flushed to disk. Defaults to `log.flush.scheduler.interval.ms`.',
  }),
  int('log.flush.offset.checkpoint.interval.ms', 60000, 'high', {
    valid: atLeast(0),
  }),
  long('log.flush.scheduler.interval.ms', longMax, 'high', {
    does: 'Default for the topic config `flush.ms`, used if `log.flush.interval.ms` is not set.',
  }),
  int('log.flush.start.offset.checkpoint.interval.ms', 60000, 'high', {
    valid: atLeast(0),
  }),
  int('log.index.interval.bytes', 4096, 'medium', {
    mode: 'cluster-wide',
    valid: atLeast(0),
    does: 'Bytes of log data between offset index entries.',
  }),
  int('log.index.size.max.bytes', 10485760, 'medium', {
    mode: 'cluster-wide',
    valid: atLeast(4),
    does: "Maximum size of a segment's offset index. A full index rolls the segment.",
  }),
  long('log.initial.task.delay.ms', 30000, 'low', { valid: atLeast(0), internal: true }),
  long('odradek.fetch.verification.window.ms', 60000, 'low', {
    valid: between(0, 600000),
    does: 'Longest time for which consumers get cached batches unchecked after the broker has written or verified them. 0 verifies every read.',
  }),
  long('odradek.log.journal.bytes', -1, 'low', {
    valid: between(-1, 1073741824),
    does: 'Size of the journal through which the durable writes of a log directory share their fsyncs. It is created on demand. -1 starts with 64 MiB, and grows under heavy load to 1 % of the disk, at most 1 GiB. 0 disables it.',
  }),
  int('odradek.background.time.percent', 25, 'low', {
    mode: 'cluster-wide',
    valid: between(5, 90),
    does: "Share of the event loop's time for compaction, opening and removing partitions, retention, scrubbing, uploads and checkpoints while clients are active. It is at least 50 after 30 s of continuous work, and at least 75 without clients.",
  }),
  long('odradek.log.scrub.bytes.per.second', 4194304, 'low', {
    valid: atLeast(0),
    does: 'Rate at which the scrubber reads logs in the background to detect corruption. 0 disables scrubbing.',
  }),
  long('odradek.log.scrub.interval.ms', 86400000, 'low', {
    valid: atLeast(1),
    does: 'Interval between the starts of two scrubber passes over all logs.',
  }),
  long('log.local.retention.bytes', -2, 'medium', {
    mode: 'cluster-wide',
    valid: atLeast(-2),
    does: 'Default for the topic config `local.retention.bytes`.',
  }),
  long('log.local.retention.ms', -2, 'medium', {
    mode: 'cluster-wide',
    valid: atLeast(-2),
    does: 'Default for the topic config `local.retention.ms`.',
  }),
  long('log.message.timestamp.after.max.ms', 3600000, 'medium', {
    mode: 'cluster-wide',
    valid: atLeast(0),
    does: "Maximum time a record timestamp may be ahead of the broker's clock.",
  }),
  long('log.message.timestamp.before.max.ms', longMax, 'medium', {
    mode: 'cluster-wide',
    valid: atLeast(0),
    does: "Maximum time a record timestamp may be behind the broker's clock.",
  }),
  string('log.message.timestamp.type', 'CreateTime', 'medium', {
    mode: 'cluster-wide',
    valid: oneOf('CreateTime', 'LogAppendTime'),
    does: 'Whether record timestamps are set by the producer (`CreateTime`) or the broker (`LogAppendTime`).',
  }),
  boolean('log.preallocate', false, 'medium', { mode: 'cluster-wide' }),
  long('log.remote.copy.lag.bytes', -1, 'medium', {
    mode: 'cluster-wide',
    valid: atLeast(-1),
    does: 'Default for the topic config `remote.copy.lag.bytes`.',
  }),
  long('log.remote.copy.lag.ms', 0, 'medium', {
    mode: 'cluster-wide',
    valid: atLeast(-1),
    does: 'Default for the topic config `remote.copy.lag.ms`.',
  }),
  long('log.retention.bytes', -1, 'high', {
    mode: 'cluster-wide',
    does: 'Maximum size of a partition before old segments are deleted. -1 means no limit.',
  }),
  long('log.retention.check.interval.ms', 300000, 'medium', {
    valid: atLeast(1),
    does:
      'Interval between checks for segments that are eligible for deletion. A partition is checked every second while its disk is full, ' +
      'and for a minute after its retention was lowered.',
  }),
  int('log.retention.hours', 168, 'high', {
    does: 'Retention time in hours, used if neither `log.retention.ms` nor `log.retention.minutes` is set. -1 means no limit.',
  }),
  int('log.retention.minutes', null, 'high', {
    does: 'Retention time in minutes, used if `log.retention.ms` is not set. -1 means no limit.',
  }),
  long('log.retention.ms', null, 'high', {
    mode: 'cluster-wide',
    does: 'Time a segment is retained before it is deleted. -1 means no limit.',
  }),
  int('log.roll.hours', 168, 'high', {
    valid: atLeast(1),
    does: 'Maximum time before a new segment is rolled, in hours. Used if `log.roll.ms` is not set.',
  }),
  int('log.roll.jitter.hours', 0, 'high', {
    valid: atLeast(0),
    does: 'Maximum random jitter of the segment roll time, in hours. Used if `log.roll.jitter.ms` is not set.',
  }),
  long('log.roll.jitter.ms', null, 'high', { mode: 'cluster-wide', does: 'Maximum random jitter of the segment roll time.' }),
  long('log.roll.ms', null, 'high', { mode: 'cluster-wide', does: 'Maximum time before a new segment is rolled.' }),
  int('log.segment.bytes', 1073741824, 'high', { mode: 'cluster-wide', valid: atLeast(1048576), does: 'Maximum size of a log segment.' }),
  long('log.segment.delete.delay.ms', 60000, 'high', { mode: 'cluster-wide', valid: atLeast(0) }),
  int('max.decompressed.message.bytes', javaArrayBytesMax, 'medium', {
    mode: 'cluster-wide',
    valid: between(1, javaArrayBytesMax),
    does: 'Maximum decompressed size of one record in a compressed batch that a producer sends. Stored records are not affected.',
  }),
  int('message.max.bytes', 1048588, 'high', {
    mode: 'cluster-wide',
    valid: atLeast(0),
    does: 'Maximum size of a record batch.',
  }),
  int('num.recovery.threads.per.data.dir', 2, 'high', { mode: 'cluster-wide', valid: atLeast(1) }),
  int('num.replica.alter.log.dirs.threads', null, 'high', {
    does: 'Number of replicas moved between log directories concurrently. Defaults to the number of log directories.',
  }),
]
