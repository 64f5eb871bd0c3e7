import { listOf, atLeast, between, boolean, double, int, javaArrayBytesMax, list, long, longMax, oneOf, string } from '../config-key.ts'
import type { ConfigKey } from '../config-key.ts'

/** Topic-level configs. */
export const topicRows: readonly ConfigKey[] = [
  list('cleanup.policy', 'delete', 'medium', {
    valid: listOf(['compact', 'delete'], { empty: true }),
    does: 'Cleanup policy: `delete`, `compact` or both. An empty list disables cleanup.',
  }),
  int('compression.gzip.level', -1, 'medium', {
    valid: { kind: 'gzipLevel' },
    does: 'Level at which the broker recompresses batches if `compression.type` is `gzip`. -1 is the default of zlib.',
  }),
  int('compression.lz4.level', 9, 'medium', { valid: between(1, 17) }),
  string('compression.type', 'producer', 'medium', {
    valid: oneOf('uncompressed', 'zstd', 'lz4', 'snappy', 'gzip', 'producer'),
    does: 'Compression codec for stored batches. `producer` retains the codec set by the producer.',
  }),
  int('compression.zstd.level', 3, 'medium', {
    valid: between(-131072, 22),
    does: 'Level at which the broker recompresses batches if `compression.type` is `zstd`. Batches above 1 MiB use at most level 3.',
  }),
  long('delete.retention.ms', 86400000, 'medium', {
    valid: atLeast(0),
    does: 'Time tombstones are retained, counted from the first compaction pass that sees them.',
  }),
  long('file.delete.delay.ms', 60000, 'medium', { valid: atLeast(0) }),
  long('flush.messages', longMax, 'medium', {
    valid: atLeast(1),
    ours: 1,
    because: 'It follows `log.flush.interval.messages`.',
    does: 'Number of records appended to a log before it is flushed to disk. With 1, a record is fsynced before it is acknowledged.',
  }),
  long('flush.ms', longMax, 'medium', { valid: atLeast(0), does: 'Maximum time before appended records are flushed to disk.' }),
  list('follower.replication.throttled.replicas', '', 'medium', {
    valid: { kind: 'throttledReplicas' },
    does: 'Replicas to which `follower.replication.throttled.rate` applies, as `partition:broker` pairs, or `*` for all.',
  }),
  int('index.interval.bytes', 4096, 'medium', { valid: atLeast(0), does: 'Bytes of log data between offset index entries.' }),
  int('internal.segment.bytes', null, 'medium', { internal: true }),
  list('leader.replication.throttled.replicas', '', 'medium', {
    valid: { kind: 'throttledReplicas' },
    does: 'Replicas to which `leader.replication.throttled.rate` applies, as `partition:broker` pairs, or `*` for all.',
  }),
  long('local.retention.bytes', -2, 'medium', {
    valid: atLeast(-2),
    does: 'Maximum local size of a tiered partition. Only uploaded segments are deleted. -2 means `retention.bytes`.',
  }),
  long('local.retention.ms', -2, 'medium', {
    valid: atLeast(-2),
    does: 'Time a tiered topic retains a segment locally. Only uploaded segments are deleted. -2 means `retention.ms`.',
  }),
  long('max.compaction.lag.ms', longMax, 'medium', {
    valid: atLeast(1),
    does: 'Maximum time a record stays ineligible for compaction, regardless of the dirty ratio. The active segment is rolled if necessary.',
  }),
  int('max.decompressed.message.bytes', javaArrayBytesMax, 'medium', {
    valid: between(1, javaArrayBytesMax),
    does: 'Maximum decompressed size of one record in a compressed batch that a producer sends. Stored records are not affected.',
  }),
  int('max.message.bytes', 1048588, 'medium', { valid: atLeast(0), does: 'Maximum size of a record batch.' }),
  long('message.timestamp.after.max.ms', 3600000, 'medium', {
    valid: atLeast(0),
    does: "Maximum time a record timestamp may be ahead of the broker's clock.",
  }),
  long('message.timestamp.before.max.ms', longMax, 'medium', {
    valid: atLeast(0),
    does: "Maximum time a record timestamp may be behind the broker's clock.",
  }),
  string('message.timestamp.type', 'CreateTime', 'medium', {
    valid: oneOf('CreateTime', 'LogAppendTime'),
    does: 'Whether record timestamps are set by the producer (`CreateTime`) or the broker (`LogAppendTime`).',
  }),
  double('min.cleanable.dirty.ratio', 0.5, 'medium', {
    valid: between(0, 1),
    does: 'Minimum ratio of uncompacted bytes to total bytes for a log to be compacted.',
  }),
  long('min.compaction.lag.ms', 0, 'medium', {
    valid: atLeast(0),
    does: 'Minimum time a record stays uncompacted.',
  }),
  int('min.insync.replicas', 1, 'medium', {
    valid: atLeast(1),
    ours: 2,
    because: 'It follows the broker key of the same name.',
    does: 'Minimum ISR size for a write with acks=all to succeed. If it is not set, 2 with three or more replicas, and otherwise 1.',
  }),
  // Internal, so that tools which copy every described config to a Kafka cluster keep working.
  long('odradek.remote.upload.max.delay.ms', -1, 'medium', {
    valid: atLeast(-1),
    internal: true,
    does: 'Maximum time before the segment with a record of a tiered topic is rolled and uploaded. -1 means no limit.',
  }),
  boolean('odradek.remote.recovery.enable', true, 'low', {
    internal: true,
    does: 'After an unclean election, the leader of a tiered partition waits for the store, and continues after the last uploaded record.',
  }),
  long('odradek.queue.timers.retention.ms', -1, 'low', {
    valid: atLeast(-1),
    internal: true,
    does: 'If set, the topic `QUEUE.timers` holds the delayed jobs of that queue. Moved records are kept for this time, or for ever with -1.',
  }),
  long('odradek.share.delivery.delay.ms', 0, 'medium', {
    valid: atLeast(0),
    internal: true,
    does: 'Time after its timestamp for which a record is held back from share groups.',
  }),
  long('odradek.share.finished.retention.ms', -1, 'medium', {
    valid: atLeast(-1),
    internal: true,
    does: 'Age at which records are deleted once every share group of the partition has finished them. -1 disables this deletion.',
  }),
  boolean('preallocate', false, 'medium'),
  long('remote.copy.lag.bytes', -1, 'medium', {
    valid: atLeast(-1),
    does: 'A closed segment is uploaded when this many bytes follow it, or after `remote.copy.lag.ms`. -1 means `local.retention.bytes`.',
  }),
  long('remote.copy.lag.ms', 0, 'medium', {
    valid: atLeast(-1),
    does: 'A closed segment is uploaded at this age, or after `remote.copy.lag.bytes`. -1 means `local.retention.ms`.',
  }),
  boolean('remote.log.copy.disable', false, 'medium', {
    does: 'Stops the uploads of a tiered topic. Its remote segments stay readable until they expire.',
  }),
  boolean('remote.log.delete.on.disable', false, 'medium', {
    does: 'Allows turning `remote.storage.enable` off, which deletes the remote segments.',
  }),
  boolean('remote.storage.enable', false, 'medium', {
    does: 'Uploads closed segments to tiered storage. Not for compacted, internal or mirror topics.',
  }),
  long('retention.bytes', -1, 'medium', { does: 'Maximum size of a partition before old segments are deleted. -1 means no limit.' }),
  long('retention.ms', 604800000, 'medium', {
    valid: atLeast(-1),
    does: 'Time a segment is retained after its last record has arrived, or after its latest timestamp if that is later. -1 means no limit.',
  }),
  int('segment.bytes', 1073741824, 'medium', { valid: atLeast(1048576), does: 'Maximum size of a log segment.' }),
  int('segment.index.bytes', 10485760, 'medium', {
    valid: atLeast(4),
    does: "Maximum size of a segment's offset index. A full index rolls the segment.",
  }),
  long('segment.jitter.ms', 0, 'medium', { valid: atLeast(0), does: 'Maximum random jitter of the segment roll time.' }),
  long('segment.ms', 604800000, 'medium', { valid: atLeast(1), does: 'Maximum time before a new segment is rolled.' }),
  boolean('unclean.leader.election.enable', false, 'medium', {
    does: 'Allows a replica outside the ISR to become leader as a last resort. This can lose data.',
  }),
]
