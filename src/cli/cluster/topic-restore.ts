import { isHarmless, type RecordLoss } from '../../admin/loss/record-loss.ts'
import { listDeletedTopics } from '../../admin/restore/deleted-topics.ts'
import { type Replacement, type ReplaceOptions, restoreAndCount } from '../../admin/restore/replace-topic.ts'
import { restoreWarnings } from '../../admin/restore/warnings.ts'
import { settingsOf } from './config-changes.ts'
import { confirmLoss, noteFinalLoss } from './confirm-loss.ts'
import type { Context } from './context.ts'
import { counted, formatBytes, table } from './output.ts'

export interface RestoreFlags extends Omit<ReplaceOptions, 'configs'> {
  readonly config?: readonly string[]
  readonly dryRun: boolean
}

const keepHint = 'To keep them in another topic, pass --keep-as <name>.'

export async function restore(context: Context, name: string | undefined, flags: RestoreFlags): Promise<void> {
  if (name === undefined) return list(context)
  const { dryRun } = flags
  const options = { ...flags, configs: settingsOf(context, flags.config ?? []) }
  const confirmed = flags.replace === true || flags.keepAs !== undefined ? await confirmReplacement(context, name, options) : null
  const topic = await restoreAndCount(context.client, name, { ...options, replacedId: confirmed?.replacedId })
  if (confirmed !== null) noteFinalLoss(context, confirmed.loss, topic.loss)
  if (topic.alreadyRestored) return printRepeat(context, topic)
  const { partitions, otherIds } = topic
  if (otherIds.length > 0)
    context.note(`Selected id ${topic.deletedId}. Other deleted topics of this name, for --id: ${otherIds.join(', ')}.`)
  for (const warning of restoreWarnings(topic)) context.note(warning)
  context.print({ ...topic, restored: !dryRun }, () => [
    `${dryRun ? 'Would restore' : 'Restored'} topic ${topic.name} with ${counted(partitions.length, 'partition')}.`,
    ...replacedLines(context, topic, dryRun),
    topic.groups.length === 0
      ? 'No committed offsets were found. A consumer group starts where its auto.offset.reset says.'
      : `Groups that continue at their committed offsets: ${topic.groups.join(', ')}.`,
    'The start offsets of share groups are not restored. Reset them before their consumers start.',
    '',
    ...table(
      ['PARTITION', 'REPLICAS', 'END-OFFSET', 'DATA-LOSS'],
      partitions.map((it) => [it.partition, it.replicas, it.endOffset, dataLoss(it.mayLoseRecords, topic.loss)]),
    ),
  ])
}

/** Returns the id of the topic that the user has agreed to replace, which is null if none exists. */
async function confirmReplacement(context: Context, name: string, options: ReplaceOptions) {
  const preview = () => restoreAndCount(context.client, name, { ...options, dryRun: true })
  const { name: target, replacedId, loss } = await preview()
  if (replacedId === null) return { replacedId, loss }
  const fate =
    options.keepAs === undefined ? `Delete the existing topic ${target}` : `Move the existing topic ${target} to ${options.keepAs}`
  const hint = isHarmless(loss) ? '' : `${keepHint} `
  const question = `${hint}${fate}, and restore the deleted one in its place?`
  const counts = [loss]
  const count = async () => counts.pop() ?? (await preview()).loss
  return {
    replacedId,
    loss: await confirmLoss(context, count, { subject: target, question, dryRun: options.dryRun === true, optionalIfHarmless: true }),
  }
}

function replacedLines(context: Context, { name, replacedId, keptAs, loss }: Replacement, dryRun: boolean): string[] {
  if (keptAs !== null) return [`${dryRun ? 'Would keep' : 'Kept'} the replaced topic as ${keptAs}.`]
  if (replacedId === null || isHarmless(loss)) return []
  if (dryRun) return [loss.message, keepHint]
  const command = context.commandLine('topic restore', name, `--id=${replacedId}`, '--as', `${name}-replaced`)
  return [loss.message, `To get them back before then, run: ${command}`]
}

function dataLoss(mayLoseRecords: boolean, replaced: RecordLoss): string {
  if (isHarmless(replaced)) return mayLoseRecords ? 'possible' : 'no'
  return mayLoseRecords ? 'possible, replaced records' : 'replaced records'
}

function printRepeat(context: Context, topic: Replacement): void {
  if (topic.otherIds.length > 0)
    context.note(`To replace it with another deleted topic, pass --keep-as <name> and --id: ${topic.otherIds.join(', ')}.`)
  for (const warning of restoreWarnings(topic)) context.note(warning)
  context.print({ ...topic, restored: false }, () => [
    `Topic ${topic.name} is already restored. ${topic.keptAs === null ? 'Nothing was changed.' : `The replaced topic is kept as ${topic.keptAs}.`}`,
  ])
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
