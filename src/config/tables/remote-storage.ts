import { atLeast, between, boolean, double, int, long, longMax, string } from '../config-key.ts'
import type { ConfigKey } from '../config-key.ts'

/** Tiered storage. */
export const remoteStorageRows: readonly ConfigKey[] = [
  boolean('follower.fetch.last.tiered.offset.enable', false, 'medium', {
    mode: 'cluster-wide',
    does: 'An empty follower of a tiered partition copies only the records that are not yet uploaded.',
  }),
  long('odradek.remote.scrub.bytes.per.second', 1048576, 'low', {
    mode: 'cluster-wide',
    valid: atLeast(0),
    does: 'Average rate at which a broker downloads remote segments to detect silent corruption. 0 disables these downloads.',
  }),
  long('odradek.remote.scrub.interval.ms', 604800000, 'low', {
    mode: 'cluster-wide',
    valid: atLeast(1),
    does: 'Time after its upload or its last check at which a remote segment is due for scrubbing.',
  }),
  boolean('odradek.remote.recovery.enable', true, 'low', {
    mode: 'cluster-wide',
    does: 'After an unclean election, the leader of a tiered partition waits for the store, and continues after the last uploaded record. Topics can override it.',
  }),
  long('odradek.remote.cache.bytes', 134217728, 'medium', {
    mode: 'cluster-wide',
    valid: atLeast(1048576),
    does: 'Memory of a broker for downloaded records. Their indexes get up to half as much again. A memory limit lowers the default.',
  }),
  long('odradek.remote.upload.max.delay.ms', -1, 'medium', {
    mode: 'cluster-wide',
    valid: atLeast(-1),
    does: 'Maximum time before the segment with a record of a tiered topic is rolled and uploaded. -1 means no limit. Topics can override it.',
  }),
  int('remote.fetch.max.wait.ms', 500, 'medium', {
    mode: 'cluster-wide',
    valid: atLeast(1),
    does: 'Maximum time a fetch waits for remote data. The download continues for the next fetch.',
  }),
  long('remote.list.offsets.request.timeout.ms', 30000, 'medium', {
    mode: 'cluster-wide',
    valid: atLeast(1),
    does: 'Maximum time of an offset lookup in remote segments, unless the request has its own timeout.',
  }),
  long('remote.log.index.file.cache.total.size.bytes', 1073741824, 'low', { mode: 'cluster-wide', valid: atLeast(1) }),
  long('remote.log.index.file.cache.ttl.ms', 900000, 'low', { valid: atLeast(-1), internal: true }),
  int('remote.log.manager.copier.thread.pool.size', 10, 'medium', {
    mode: 'cluster-wide',
    valid: atLeast(1),
    does: 'Maximum number of segments that a broker uploads at once.',
  }),
  long('remote.log.manager.copy.max.bytes.per.second', longMax, 'medium', {
    mode: 'cluster-wide',
    valid: atLeast(1),
    does: 'Maximum rate at which a broker uploads segments.',
  }),
  int('remote.log.manager.copy.quota.window.num', 11, 'medium', { valid: atLeast(1) }),
  int('remote.log.manager.copy.quota.window.size.seconds', 1, 'medium', { valid: atLeast(1) }),
  int('remote.log.manager.expiration.thread.pool.size', 10, 'medium', { mode: 'cluster-wide', valid: atLeast(1) }),
  long('remote.log.manager.fetch.max.bytes.per.second', longMax, 'medium', {
    mode: 'cluster-wide',
    valid: atLeast(1),
    does: 'Maximum rate at which a broker reads remote segments.',
  }),
  int('remote.log.manager.fetch.quota.window.num', 11, 'medium', { valid: atLeast(1) }),
  int('remote.log.manager.fetch.quota.window.size.seconds', 1, 'medium', { valid: atLeast(1) }),
  int('remote.log.manager.follower.thread.pool.size', 2, 'medium', { mode: 'cluster-wide', valid: atLeast(1) }),
  long('remote.log.manager.task.interval.ms', 30000, 'low', {
    valid: atLeast(1),
    does: 'Interval between checks for segments to upload or delete, and for changed group offsets of tiered topics.',
  }),
  long('remote.log.manager.task.retry.backoff.max.ms', 30000, 'low', {
    valid: atLeast(1),
    internal: true,
    does: 'Maximum delay before failed tiered storage work is retried.',
  }),
  long('remote.log.manager.task.retry.backoff.ms', 500, 'low', {
    valid: atLeast(1),
    internal: true,
    does: 'Initial delay before failed tiered storage work is retried.',
  }),
  double('remote.log.manager.task.retry.jitter', 0.2, 'low', { valid: between(0, 0.5), internal: true }),
  int('remote.log.manager.thread.pool.size', 2, 'medium', { valid: atLeast(1) }),
  int('remote.log.metadata.custom.metadata.max.bytes', 128, 'low', { valid: atLeast(0) }),
  string(
    'remote.log.metadata.manager.class.name',
    'org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager',
    'medium',
    { valid: { kind: 'nonEmpty' } },
  ),
  string('remote.log.metadata.manager.class.path', null, 'medium'),
  string('remote.log.metadata.manager.impl.prefix', 'rlmm.config.', 'medium', { valid: { kind: 'nonEmpty' } }),
  string('remote.log.metadata.manager.listener.name', null, 'medium', { valid: { kind: 'nonEmpty' } }),
  int('remote.log.reader.max.pending.tasks', 100, 'medium', { valid: atLeast(1) }),
  int('remote.log.reader.threads', 10, 'medium', {
    mode: 'cluster-wide',
    valid: atLeast(1),
    does: 'Maximum number of concurrent downloads of a broker.',
  }),
  string('remote.log.storage.manager.class.name', null, 'medium', { valid: { kind: 'nonEmpty' } }),
  string('remote.log.storage.manager.class.path', null, 'medium'),
  string('remote.log.storage.manager.impl.prefix', 'rsm.config.', 'medium', { valid: { kind: 'nonEmpty' } }),
  boolean('remote.log.storage.system.enable', false, 'medium', {
    does: 'Enables tiered storage in `odradek.remote.storage.url`. Every broker needs it while a tiered topic exists.',
  }),
]
