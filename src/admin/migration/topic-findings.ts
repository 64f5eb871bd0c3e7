import { partitionName } from '../../base/units.ts'
import { ResourceType } from '../../config/alter.ts'
import { takesEffect } from '../../config/ineffective-configs.ts'
import { abbreviated } from '../abbreviated.ts'
import type { TopicDescription } from '../topics.ts'
import { finding, type MigrationFinding } from './findings.ts'
import type { ResourceSettings } from './stored-settings.ts'

type SettingsByName = ReadonlyMap<string, ResourceSettings | null>

export function isTiered(settings: ResourceSettings | null | undefined): boolean {
  return settings?.effective.get('remote.storage.enable') === 'true'
}

/** One finding that lists the subjects after `text`, or none if there are no subjects. */
export function listing(
  level: MigrationFinding['level'],
  code: string,
  subjects: readonly string[],
  text: string,
  remedy: string,
): MigrationFinding[] {
  return subjects.length === 0 ? [] : [finding(level, code, subjects, `${text}: ${abbreviated(subjects)}.`, remedy)]
}

export function* topicFindings(topics: readonly TopicDescription[], settings: SettingsByName): Iterable<MigrationFinding> {
  const minIsrOf = (topic: string): number => Number(settings.get(topic)?.effective.get('min.insync.replicas') ?? 1)
  const named = (applies: (topic: TopicDescription) => boolean): string[] => topics.filter(applies).map((it) => it.name)
  yield* listing(
    'blocker',
    'tiered-storage',
    named((it) => isTiered(settings.get(it.name))),
    'These topics use tiered storage, and Odradek cannot read the remote segments of Kafka plug-ins',
    'Copy the remote records that you need. Then set remote.storage.enable=false and remote.log.delete.on.disable=true, which deletes them.',
  )
  yield* listing(
    'blocker',
    'out-of-sync',
    topics.flatMap(({ name, partitions }) =>
      partitions
        .filter(({ leader, isr, replicas }) => leader === null || (isr.length < replicas.length && isr.length <= minIsrOf(name)))
        .map((it) => partitionName(name, it.partition)),
    ),
    'These partitions are offline, or have too few in-sync replicas for another node to stop',
    "Start the missing brokers, and run 'odradek health --wait'.",
  )
  yield* listing(
    'warning',
    'single-replica',
    named((it) => it.partitions.some(({ replicas }) => replicas.length === 1)),
    'These topics have one replica, so they are offline while their broker restarts',
    "Add replicas with 'odradek topic alter --replication-factor 3', or move the partitions to new nodes instead of swapping.",
  )
  yield* listing(
    'warning',
    'min-isr-all',
    named((it) => it.partitions.some(({ replicas }) => replicas.length > 1 && replicas.length <= minIsrOf(it.name))),
    'These topics need every replica for min.insync.replicas, so they reject acks=all writes while a broker restarts',
    'Add a replica or lower min.insync.replicas, or move the partitions to new nodes instead of swapping.',
  )
  yield* overrideFindings(ResourceType.TOPIC, settings)
}

/** The settings of topics or groups that have no effect, and the resources that could not be described. */
export function* overrideFindings(
  type: typeof ResourceType.TOPIC | typeof ResourceType.GROUP,
  settings: SettingsByName,
): Iterable<MigrationFinding> {
  const noun = type === ResourceType.TOPIC ? 'topics' : 'groups'
  const namesByKey = new Map<string, string[]>()
  for (const [name, own] of settings) {
    for (const key of own?.overrides.keys() ?? []) {
      if (!takesEffect({ type, name }, key)) namesByKey.getOrInsert(key, []).push(name)
    }
  }
  for (const [key, names] of namesByKey)
    yield* listing(
      'note',
      'no-effect',
      names,
      `${key} has no effect in Odradek, and is set on these ${noun}`,
      'Keep it for a return to Kafka.',
    )
  yield* listing(
    'unchecked',
    'resource-settings',
    [...settings].flatMap(([name, own]) => (own === null ? [name] : [])),
    `The configuration of these ${noun} could not be read`,
    `Give this user DESCRIBE_CONFIGS on the ${noun}.`,
  )
}
