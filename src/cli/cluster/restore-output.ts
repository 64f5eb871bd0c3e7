import { ageText } from '../../admin/age-text.ts'
import { abbreviated } from '../../admin/abbreviated.ts'
import { type Finding, findingText } from '../../admin/restore-engine/findings.ts'
import { holesText } from '../../admin/bucket-restore/history.ts'
import type { PlannedTopic, RestorePlan } from '../../admin/bucket-restore/plan.ts'
import type { CompletedTopic } from '../../admin/bucket-restore/restore.ts'
import type { Timestamp } from '../../base/units.ts'
import { type Cell, counted, formatBytes, table } from './output.ts'

export const restoreActions = { new: 'restore', interrupted: 'continue', restored: 'none (restored)', exists: 'none (exists)' }

export function sizeOf(topics: readonly PlannedTopic[]): number {
  return topics.flatMap((it) => it.partitions).reduce((sum, it) => sum + it.sizeBytes, 0)
}

/** The plan without its lists of segments. */
export function planData({ clusterId, topics, findings }: RestorePlan) {
  const summary = ({ partitions }: PlannedTopic) => partitions.map(({ segments: _segments, epochs: _epochs, ...rest }) => rest)
  return { clusterId, findings, topics: topics.map(({ unknownTags: _tags, ...it }) => ({ ...it, partitions: summary(it) })) }
}

export function planLines({ clusterId, topics, findings }: RestorePlan, now: Timestamp): string[] {
  return [
    `The bucket holds these topics of cluster ${clusterId}:`,
    '',
    ...table(
      ['TOPIC', 'PARTITIONS', 'REPLICAS', 'SIZE', 'GROUPS', 'NEWEST-RECORD', 'AGE', 'ACTION'],
      topics.map((it) => rowOf(it, now)),
    ),
    '',
    ...topics.flatMap(({ name, warnings }) => warnings.map((it) => `Topic ${name}: ${it}`)),
    ...findings.map(findingLine),
    'The bucket lacks later records, compacted and other untiered topics, share groups, users, ACLs and quotas.',
  ]
}

export function findingLine(finding: Finding): string {
  return `${finding.isRefusal ? 'Refused' : 'Warning'}: ${findingText(finding)}`
}

/** The age is a range if the partitions' newest records differ in age. */
function rowOf(topic: PlannedTopic, now: Timestamp): Cell[] {
  const { name, partitionCount, replicationFactor, partitions, groupOffsets, state } = topic
  const times = partitions.flatMap((it) => it.newestTimestamp ?? []).sort((a, b) => b - a)
  const [newest] = times
  const ages = new Set([newest, times.at(-1)].map((it) => (it === undefined ? '-' : ageText(now - it))))
  const groups = new Set(groupOffsets.map((it) => it.group)).size
  const time = newest === undefined ? null : new Date(newest).toJSON()
  return [
    name,
    partitionCount,
    replicationFactor,
    formatBytes(sizeOf([topic])),
    groups,
    time,
    [...ages].join(' to '),
    restoreActions[state],
  ]
}

export function reportLines({ name, partitions, abortedTransactions, activeGroups }: CompletedTopic): string[] {
  const lines = [`Restored topic ${name} with ${counted(partitions.length, 'partition')}.`]
  if (partitions.some((it) => it.holes.length > 0)) lines.push(`  Skipped offsets ${holesText(partitions)}.`)
  if (abortedTransactions > 0) lines.push(`  Aborted ${counted(abortedTransactions, 'transaction')} whose end is not in the bucket.`)
  if (activeGroups.length > 0) lines.push(`  The offsets of groups that have members were not restored: ${abbreviated(activeGroups)}.`)
  return lines
}
