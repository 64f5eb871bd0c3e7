import { counter, gauge } from '../family.ts'

/** A broker of the destination exports these for the partitions that it leads and the links that it coordinates. */
export const mirrorFamilies = {
  lagRecords: gauge(
    'odradek_mirror_lag_records',
    "Offsets up to the source's last known high watermarks that this broker's leaders have yet to copy.",
    ['link', 'topic'],
  ),
  lagSeconds: gauge(
    'odradek_mirror_lag_seconds',
    'Age of the oldest record that may be missing. It grows while the source is unreachable.',
    ['link', 'topic'],
  ),
  partitions: gauge('odradek_mirror_partitions', "Partitions of the link that this broker leads, by their topic's state.", [
    'link',
    'state',
  ]),
  fencedPartitions: gauge(
    'odradek_mirror_fenced_partitions',
    'On a source, the leader partitions that a switch has fenced. Absent if there are none.',
  ),
  problems: gauge('odradek_mirror_problems', 'Leader partitions and tasks of the link coordinator that have the problem.', [
    'link',
    'problem',
  ]),
  bytes: counter('odradek_mirror_bytes_total', 'Bytes of record batches fetched from the source.', ['link']),
  missedOffsets: counter('odradek_mirror_missed_offsets_total', 'Offsets that the source deleted before they were copied.', ['link']),
  groupOffsetsAge: gauge('odradek_mirror_group_offsets_age_seconds', 'Time since the link coordinator last copied group offsets.', [
    'link',
  ]),
}
