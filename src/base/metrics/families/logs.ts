import { counter, gauge, quantiles } from '../family.ts'

const partition = ['topic', 'partition']

export const logFamilies = {
  size: gauge('kafka_log_log_size', "Bytes in the replica's segments.", partition),
  startOffset: gauge('kafka_log_log_logstartoffset', 'The log start offset.', partition),
  endOffset: gauge('kafka_log_log_logendoffset', 'The log end offset.', partition),
  segments: gauge('kafka_log_log_numlogsegments', 'The number of segments.', partition),
  flushTime: quantiles('kafka_log_logflushstats_logflushrateandtimems', 'Milliseconds to flush a log to disk.'),
  compactionOverdue: gauge(
    'odradek_log_compaction_overdue_seconds',
    'The longest time for which the compaction of a replica has been due and unfinished, or 0.',
    ['cause'],
  ),
  backgroundTime: counter('odradek_background_seconds_total', 'Time for which background work has occupied the event loop.', ['task']),
  sendfileBytes: counter('odradek_sendfile_bytes_total', 'Bytes sent to consumers from the page cache, without a copy.'),
  tlsCachedBytes: counter(
    'odradek_tls_cached_bytes_total',
    'Bytes sent to TLS consumers from the page cache, without a second verification.',
  ),
  offlineDirectories: gauge(
    'kafka_log_logmanager_offlinelogdirectorycount',
    'Entries of log.dirs that have failed or could not be opened.',
  ),
  logsToRecover: gauge('kafka_log_logmanager_remaininglogstorecover', 'Logs that are still to be loaded at startup.', ['dir']),
  freeBytes: gauge('kafka_log_dir_free_bytes', "Free space on the directory's file system.", ['dir']),
  totalBytes: gauge('kafka_log_dir_total_bytes', "The size of the directory's file system.", ['dir']),
  deletedBytes: gauge('odradek_log_dir_deleted_bytes', 'Bytes of deleted topics that are kept for a restore.', ['dir']),
  isFull: gauge('odradek_log_dir_full', '1 while the directory rejects appends for lack of space.', ['dir']),
  isSlow: gauge('odradek_log_dir_slow', "1 while the directory's writes or fsyncs are slow.", ['dir']),
  journalCommits: counter('odradek_log_journal_commits_total', 'Commits of durable partitions that went through the journal.', ['dir']),
  journalFallbacks: counter('odradek_log_journal_fallbacks_total', 'Commits of durable partitions that flushed their own segment.', [
    'dir',
  ]),
  journalGroups: counter('odradek_log_journal_groups_total', 'Groups of commits written to the journal, with one fsync each.', ['dir']),
  setAsideLogs: gauge('odradek_set_aside_logs', 'Set-aside ranges that fail `health` until an operator recovers or discards them.'),
  setAsideBytes: gauge('odradek_set_aside_bytes', 'Disk space of all set-aside ranges and stray logs.'),
  corruptReplicas: counter('odradek_corrupt_replicas_total', 'Replicas in which corruption was found.'),
  unreadableReplicas: gauge('odradek_log_unreadable_replicas', 'Replicas with corrupt records that are neither replaced nor deleted yet.'),
}
