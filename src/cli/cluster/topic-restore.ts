import { listDeletedTopics } from '../../admin/restore/deleted-topics.ts'
import { type RestoredTopic, type RestoreOptions, restoreTopic } from '../../admin/restore/restore-topic.ts'
import { restoreWarnings } from '../../admin/restore/warnings.ts'
import { settingsOf } from './config-changes.ts'
import type { Context } from './context.ts'
import { counted, formatBytes, table } from './output.ts'

export interface RestoreFlags extends Omit<RestoreOptions, 'configs'> {
  readonly config?: readonly string[]
  readonly dryRun: boolean
}

export async function restore(context: Context, name: string | undefined, flags: RestoreFlags): Promise<void> {
  if (name === undefined) return list(context)
  const { dryRun } = flags
  if (flags.replace === true && !dryRun)
    await context.confirm(`Delete the existing topic ${flags.as ?? name}, and restore the deleted one in its place?`, { optional: true })
  const topic = await restoreTopic(context.client, name, { ...flags, configs: settingsOf(context, flags.config ?? []) })
  if (topic.alreadyRestored) return printRepeat(context, topic)
  const { partitions, otherIds } = topic
  if (otherIds.length > 0)
    context.note(`Selected id ${topic.deletedId}. Other deleted topics of this name, for --id: ${otherIds.join(', ')}.`)
  for (const warning of restoreWarnings(topic)) context.note(warning)
  context.print({ ...topic, restored: !dryRun }, () => [
    `${dryRun ? 'Would restore' : 'Restored'} topic ${topic.name} with ${counted(partitions.length, 'partition')}.`,
    topic.groups.length === 0
      ? 'No committed offsets were found. A consumer group starts where its auto.offset.reset says.'
      : `Groups that continue at their committed offsets: ${topic.groups.join(', ')}.`,
    'The start offsets of share groups are not restored. Reset them before their consumers start.',
    '',
    ...table(
      ['PARTITION', 'REPLICAS', 'END-OFFSET', 'DATA-LOSS'],
      partitions.map((it) => [it.partition, it.replicas, it.endOffset, it.mayLoseRecords ? 'possible' : 'no']),
    ),
  ])
}

function printRepeat(context: Context, topic: RestoredTopic): void {
  if (topic.otherIds.length > 0)
    context.note(`To replace it with another deleted topic, pass --replace and --id: ${topic.otherIds.join(', ')}.`)
  context.print({ ...topic, restored: false }, () => [`Topic ${topic.name} is already restored. Nothing was changed.`])
}

async function list(context: Context): Promise<void> {
  const { topics, unavailable } = await listDeletedTopics(context.client)
  if (unavailable.length > 0) context.note(`Unavailable brokers, which may keep further logs: ${unavailable.join(', ')}.`)
  context.print(topics, () =>
    table(
      ['NAME', 'ID', 'PARTITIONS', 'SIZE', 'DELETED', 'KEPT-UNTIL'],
      topics.map((it) => [
        it.name,
        it.id,
        it.partitions,
        formatBytes(it.sizeBytes),
        timeText(it.deletedAt),
        it.expiresAt === null ? '(stray)' : timeText(it.expiresAt),
      ]),
    ),
  )
}

/** Null if the time is unknown, or beyond the range of a date. */
function timeText(timestamp: number): string | null {
  return timestamp === 0 ? null : new Date(timestamp).toJSON()
}
