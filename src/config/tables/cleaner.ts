import { atLeast, between, boolean, double, int, long, longMax } from '../config-key.ts'
import type { ConfigKey } from '../config-key.ts'

/** Log compaction. */
export const cleanerRows: readonly ConfigKey[] = [
  long('log.cleaner.backoff.ms', 15000, 'medium', {
    mode: 'cluster-wide',
    valid: atLeast(0),
    does: 'Time the log cleaner sleeps when there are no logs to clean.',
  }),
  long('log.cleaner.dedupe.buffer.size', 134217728, 'medium', {
    mode: 'cluster-wide',
    does: 'Total memory for log deduplication, in bytes. Each key takes 24 bytes; keys that do not fit wait for the next pass.',
  }),
  long('log.cleaner.delete.retention.ms', 86400000, 'medium', {
    mode: 'cluster-wide',
    valid: atLeast(0),
    does: 'Default for the topic config `delete.retention.ms`.',
  }),
  boolean('log.cleaner.enable', true, 'medium', { does: 'Enables the log cleaner, which compacts topics with `cleanup.policy=compact`.' }),
  double('log.cleaner.io.buffer.load.factor', 0.9, 'medium', {
    mode: 'cluster-wide',
    does: 'Load factor of the deduplication buffer. A higher value means fewer passes but more hash collisions.',
  }),
  int('log.cleaner.io.buffer.size', 524288, 'medium', {
    mode: 'cluster-wide',
    valid: atLeast(0),
    does: "Total memory for the log cleaner's I/O buffers, in bytes.",
  }),
  double('log.cleaner.io.max.bytes.per.second', '1.7976931348623157E308', 'medium', {
    mode: 'cluster-wide',
    does: "Limit on the log cleaner's total read and write rate, in bytes per second.",
  }),
  long('log.cleaner.max.compaction.lag.ms', longMax, 'medium', {
    mode: 'cluster-wide',
    valid: atLeast(1),
    does: 'Default for the topic config `max.compaction.lag.ms`.',
  }),
  double('log.cleaner.min.cleanable.ratio', 0.5, 'medium', {
    mode: 'cluster-wide',
    valid: between(0, 1),
    does: 'Default for the topic config `min.cleanable.dirty.ratio`.',
  }),
  long('log.cleaner.min.compaction.lag.ms', 0, 'medium', {
    mode: 'cluster-wide',
    valid: atLeast(0),
    does: 'Default for the topic config `min.compaction.lag.ms`.',
  }),
  int('log.cleaner.threads', 1, 'medium', {
    mode: 'cluster-wide',
    valid: atLeast(0),
    does: 'Number of logs compacted concurrently. They share the time of odradek.background.time.percent, and have no operating system threads.',
  }),
]
