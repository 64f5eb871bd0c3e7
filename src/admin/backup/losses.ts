// Decides whether a backup is worse than an earlier one. Deleting some topics, and omissions that cost nothing new, are no losses.
import { NO_UUID } from '../../base/units.ts'
import { SCHEMAS_TOPIC } from '../../protocol/internal-topics.ts'
import { abbreviated } from '../abbreviated.ts'
import { backupIdOfOrigin } from './keys.ts'
import type { BackupTopic, Manifest } from './manifest.ts'

/** The state of the cluster, which only the run itself can see. */
export interface Evidence {
  /** The source of each restored or mirrored topic, by name. Absent if the cluster does not report them. */
  readonly origins?: ReadonlyMap<string, string> | undefined
  /** The topics whose restore has not finished. */
  readonly restoring?: readonly string[]
  /** The topics of earlier backups that the user may no longer describe. */
  readonly hidden?: readonly string[]
}

type Backup = Pick<Manifest, 'clusterId' | 'topics' | 'groupOffsets' | 'settings' | 'omissions' | 'excluded'>

/** Stored manifests have only the text of an omission. */
const topicsOmitted = /this user may (?:not )?describe/
const groupsOmitted = /^(?:The offsets of these groups are|Groups may be) missing/
const settingParts: readonly { name: string; omitted: RegExp; isIn: (backup: Backup) => boolean }[] = [
  { name: 'users', omitted: /^Users /, isIn: (it) => it.settings.users !== null },
  { name: 'ACLs', omitted: /^ACLs /, isIn: (it) => it.settings.acls.length > 0 },
  { name: 'quotas', omitted: /^Quotas /, isIn: (it) => it.settings.quotas.length > 0 },
]

/** Returns the reason why `later` cannot replace `earlier`, or null. */
export function lossBetween(earlier: Backup, later: Backup, evidence: Evidence = {}): string | null {
  const topics = new Map(later.topics.map((it) => [it.name, it]))
  const isSame = ({ name, topicId }: BackupTopic): boolean =>
    topics.get(name)?.topicId === topicId && (topicId !== NO_UUID || earlier.clusterId === later.clusterId)
  const own = earlier.topics.filter((it) => it.name !== SCHEMAS_TOPIC)
  const identifying = own.length > 0 ? own : earlier.topics
  // A backup of only the settings has no topic id that could show that the cluster is still the same.
  const isRebuilt = (identifying.length > 0 || (earlier.excluded ?? []).length > 0) && !identifying.some(isSame)
  const added = later.omissions.filter((it) => !earlier.omissions.includes(it))
  const newlyOmits = (pattern: RegExp): boolean => added.some((it) => pattern.test(it))
  const topicLoss = (text: string, isLost: (topic: BackupTopic) => boolean | undefined): string | null => {
    const names = earlier.topics.filter(isLost).map((it) => it.name)
    return names.length === 0 ? null : `${text}: ${abbreviated(names)}`
  }
  const isHidden = ({ name }: BackupTopic): boolean => !topics.has(name) && (evidence.hidden?.includes(name) ?? newlyOmits(topicsOmitted))
  const loss =
    topicLoss('the restore of these topics has not finished', (it) => evidence.restoring?.includes(it.name)) ??
    topicLoss('the user may no longer describe these topics', isHidden) ??
    topicLoss(
      'these topics are gone, and were not restored',
      (it) => isRebuilt && !isBack(it, topics.get(it.name), evidence, own.length > 0),
    ) ??
    topicLoss('these topics end at lower offsets', (it) => isSame(it) && !reaches(it, topics.get(it.name)))
  if (loss !== null) return loss
  const parts = settingParts.filter((it) => it.isIn(earlier) && !it.isIn(later) && (isRebuilt || newlyOmits(it.omitted)))
  if (parts.length > 0) return `it has no ${parts.map((it) => it.name).join(' and no ')}`
  const groups = new Set(later.groupOffsets.map((it) => it.group))
  const lost = new Set(earlier.groupOffsets.filter((it) => topics.has(it.topic) && !groups.has(it.group)).map((it) => it.group))
  return lost.size > 0 && newlyOmits(groupsOmitted) ? `the user may no longer describe these groups: ${abbreviated([...lost])}` : null
}

export function looksUnrelated(earlier: Backup, later: Backup): boolean {
  const names = new Set(later.topics.map((it) => it.name).filter((it) => it !== SCHEMAS_TOPIC))
  return earlier.clusterId !== later.clusterId && names.size > 0 && !earlier.topics.some((it) => names.has(it.name))
}

/** An application can create its topic again and write past the old end, so offsets decide only if the origin does not. */
function isBack(earlier: BackupTopic, later: BackupTopic | undefined, { origins }: Evidence, hasUserTopics: boolean): boolean {
  const isEmpty = earlier.partitions.every((it) => it.objects.length === 0)
  const isRegistry = earlier.name === SCHEMAS_TOPIC
  if (later === undefined) return isRegistry && isEmpty
  const origin = origins?.get(earlier.name)
  if (isEmpty || backupIdOfOrigin(origin) !== null) return true
  // A restore adds the schemas to a registry that exists, which leaves no origin. The other topics show whether it has run.
  if (isRegistry) return hasUserTopics || reaches(earlier, later)
  return (origins === undefined || origin !== undefined) && reaches(earlier, later)
}

function reaches(earlier: BackupTopic, later: BackupTopic | undefined): boolean {
  return earlier.partitions.every((it, index) => it.objects.length === 0 || (later?.partitions[index]?.endOffset ?? 0) >= it.endOffset)
}
