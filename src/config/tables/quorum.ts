import { atLeast, boolean, int, list, long, string } from '../config-key.ts'
import type { ConfigKey } from '../config-key.ts'

/** The metadata quorum and its log. */
export const quorumRows: readonly ConfigKey[] = [
  long('controller.performance.always.log.threshold.ms', 2000, 'medium', { valid: atLeast(0), internal: true }),
  long('controller.performance.sample.period.ms', 60000, 'medium', { valid: atLeast(100), internal: true }),
  int('controller.quorum.append.linger.ms', 25, 'medium', {
    valid: atLeast(0),
  }),
  boolean('controller.quorum.auto.join.enable', false, 'low', {
    does: 'Whether a controller adds itself to a dynamic quorum after it starts. It first removes a voter with its node id and another directory id.',
  }),
  list('controller.quorum.bootstrap.servers', '', 'high', {
    does: 'Controllers to ask for the quorum leader, as a comma-separated list of `host:port`.',
  }),
  int('controller.quorum.election.backoff.max.ms', 1000, 'high', {
    valid: atLeast(0),
    does: 'Maximum random backoff after a failed election.',
    ours: 500,
    because: 'Matches the shorter `controller.quorum.election.timeout.ms`.',
  }),
  int('controller.quorum.election.timeout.ms', 1000, 'high', {
    valid: atLeast(0),
    does: 'Time a candidate waits for votes.',
    ours: 500,
    because: 'Matches the shorter `controller.quorum.fetch.timeout.ms`.',
  }),
  int('controller.quorum.fetch.max.bytes', 1048576, 'low', {
    valid: atLeast(1),
  }),
  int('controller.quorum.fetch.snapshot.max.bytes', 1048576, 'low', {
    valid: atLeast(1),
  }),
  int('controller.quorum.fetch.timeout.ms', 2000, 'high', {
    valid: atLeast(0),
    does: 'Time without a successful fetch after which a voter starts an election. A leader resigns if a majority has not fetched for 1.5 times this long. Over ZooKeeper, standbys replace a controller that is silent for 1.25 times this long.',
    ours: 700,
    because: 'A hung controller is replaced in under a second. Pre-vote makes shorter stalls harmless.',
  }),
  int('controller.quorum.request.timeout.ms', 2000, 'medium', {
    valid: atLeast(0),
    does: 'Time a voter waits for a response from another voter.',
  }),
  int('controller.quorum.retry.backoff.ms', 20, 'low', {
    valid: atLeast(0),
  }),
  list('controller.quorum.voters', '', 'high', {
    does: 'The voters of a static quorum, as a comma-separated list of `id@host:port`. A dynamic quorum keeps its voters in the metadata log.',
  }),
  long('internal.metadata.delete.delay.millis', 60000, 'low', { internal: true }),
  int('internal.metadata.log.segment.bytes', null, 'low', { internal: true }),
  int('internal.metadata.max.batch.size.in.bytes', 8388608, 'low', { internal: true }),
  string('metadata.log.dir', null, 'high', { does: 'Directory of the metadata log. Defaults to the first entry of `log.dirs`.' }),
  long('metadata.log.max.record.bytes.between.snapshots', 20971520, 'high', {
    valid: atLeast(1),
    does: 'Bytes of new metadata records that trigger a snapshot.',
  }),
  long('metadata.log.max.snapshot.interval.ms', 3600000, 'high', {
    valid: atLeast(0),
    does: 'Maximum time between metadata snapshots. 0 disables time-based snapshots.',
  }),
  int('metadata.log.segment.bytes', 1073741824, 'high', { valid: atLeast(8388608), does: 'Maximum size of a metadata log segment.' }),
  long('metadata.log.segment.ms', 604800000, 'high'),
  int('metadata.max.idle.interval.ms', 500, 'low', {
    valid: atLeast(0),
  }),
  long('metadata.max.retention.bytes', 104857600, 'high'),
  long('metadata.max.retention.ms', 604800000, 'high'),
]
