import { pathToFileURL } from 'node:url'
import { abbreviated } from '../../admin/abbreviated.ts'
import { ageText } from '../../admin/age-text.ts'
import { createBackup, planBackup } from '../../admin/backup/create.ts'
import { dropSummaries, dropText } from '../../admin/backup/drop-text.ts'
import { isHiddenName } from '../../admin/backup/hidden-names.ts'
import { forgetLocation, locationName, maybeMarkPruned, recordBackup } from '../../admin/backup/last-backup.ts'
import { listBackups, listDrops, listTopicCopies } from '../../admin/backup/list.ts'
import { dropsTopic } from '../../admin/backup/manifest.ts'
import { checkPassphrase, closedText } from '../../admin/backup/passphrase.ts'
import { planPrune, pruneBackups, type PrunePlan } from '../../admin/backup/prune.ts'
import { Repository } from '../../admin/backup/repository.ts'
import { hasRetention } from '../../admin/backup/retention.ts'
import { openLocation } from '../../admin/backup/run.ts'
import { isWorse, lossText } from '../../admin/backup/series.ts'
import { type DamagedObject, verifyBackups } from '../../admin/backup/verify.ts'
import type { Millis } from '../../base/units.ts'
import { exitCodes } from '../../node/exit-codes.ts'
import { damageAdvice, selectionNotes } from './backup-advice.ts'
import {
  lacksDirectory,
  type LocationFlags,
  noBackupsText,
  prepareLocation,
  readingProgress,
  withBackups,
  withStore,
} from './backup-location.ts'
import type { Context } from './context.ts'
import { counted, formatBytes, table } from './output.ts'
import { readPassphrase } from './password.ts'

export interface CreateFlags {
  readonly to: string
  readonly maxAge?: Millis
  readonly locationName?: string
  readonly newLocation?: boolean
  readonly storeConfig?: string
  readonly throttle?: number
  readonly exclude?: readonly string[]
  readonly trimmed?: readonly string[]
  readonly full?: boolean
  readonly acceptLosses?: boolean
  readonly waitForRun?: Millis
  readonly passphraseFile?: string
  readonly encrypt?: boolean
  readonly newPassphrase?: boolean
  readonly oldPassphraseFile?: string
  readonly allowOmissions?: boolean
  readonly dryRun: boolean
}

export interface ListFlags extends LocationFlags {
  readonly passphraseFile?: string
}

export interface VerifyFlags extends ListFlags {
  readonly sample?: number
}

export interface PruneFlags extends ListFlags {
  readonly keepLast?: number
  readonly keepWithin?: Millis
  readonly keepDaily?: number
  readonly keepMonthly?: number
  readonly dryRun: boolean
}

const checkpointGraceMs: Millis = 5_000
const hiddenNamesNote = 'The names are encrypted. To see them, pass --passphrase-file with the passphrase of those backups.'
const lossRemedy =
  '"restore" and "prune" prefer the earlier backup until the loss is repaired. If it is intended, pass --accept-losses once.'

export async function create(context: Context, patterns: readonly string[], flags: CreateFlags): Promise<number> {
  const { client } = context
  const topics = patterns.length > 0 ? patterns : undefined
  const passphrase = await readPassphrase(context, flags.passphraseFile)
  const keyOptions = {
    passphrase,
    oldPassphrase: flags.oldPassphraseFile === undefined ? undefined : await readPassphrase(context, flags.oldPassphraseFile),
    encrypts: flags.encrypt,
    isNewPassphrase: flags.newPassphrase,
    onWarning: (message: string) => context.note(`Warning: ${message}`),
  }
  const ifInterrupted = 'Earlier backups are unchanged. Repeat the command to continue; it reuses the objects that were stored.'
  const use = { from: flags.to, storeConfig: flags.storeConfig, urlFlag: '--to', ifInterrupted, graceMs: checkpointGraceMs }
  const outcome = await withStore(context, use, async (store) => {
    const location = locationName(flags.locationName ?? store.url)
    await prepareLocation(context, store, location, flags)
    if (flags.dryRun) {
      const { isIncomplete, ...plan } = await planBackup(client, { topics, exclude: flags.exclude, trimmed: flags.trimmed, passphrase })
      if (!lacksDirectory(store))
        await openLocation(new Repository(store, client), { ...keyOptions, clusterId: plan.clusterId, selection: topics ?? null })
      const rows = plan.topics.map((it) => [it.name, it.partitions])
      context.print(plan, () => table(['TOPIC', 'PARTITIONS'], rows))
      for (const note of selectionNotes(flags, plan)) context.note(note)
      return { omissions: plan.omissions, isIncomplete, worseThan: [], archived: undefined }
    }
    const { isIncomplete, ...backup } = await createBackup(client, store, {
      topics,
      exclude: flags.exclude,
      trimmed: flags.trimmed,
      ...keyOptions,
      throttleBytesPerSecond: flags.throttle,
      isFull: flags.full,
      acceptsLosses: flags.acceptLosses,
      runWaitMsMax: flags.waitForRun,
      ...readingProgress(context),
      onProgress: ({ copiedBytes, totalBytes }) => {
        if (copiedBytes > 0) context.progress(`Copied ${formatBytes(copiedBytes)} of about ${formatBytes(totalBytes)}.`)
      },
      onWaiting: (reason) => context.progress(`Waiting: ${reason}`),
    })
    const problems = isWorse(backup) ? [lossText(backup), lossRemedy] : []
    if (backup.archived !== undefined) problems.push(`The new backup has archived objects, which a restore cannot read. ${backup.archived}`)
    const unrecorded = problems.length > 0 ? problems.join(' ') : await recordBackup(client, location, backup, flags.maxAge)
    if (unrecorded !== null) context.note(`Warning: ${unrecorded}`)
    context.print({ ...backup, location: store.url, isRecorded: unrecorded === null }, () => [
      `Created backup ${backup.id} of ${counted(backup.topicCount, 'topic')}, as of ${new Date(backup.cutAt).toJSON()}.`,
      `It holds ${formatBytes(backup.sizeBytes)}, and this run copied ${formatBytes(backup.copiedBytes)}.`,
      backup.keyId === undefined ? 'Its records are not encrypted.' : 'It is encrypted.',
    ])
    for (const note of selectionNotes(flags, backup)) context.note(note)
    return { ...backup, isIncomplete }
  })
  const { omissions, isIncomplete, worseThan = [], archived } = outcome
  for (const omission of omissions) context.note(`Omitted: ${omission}`)
  if (archived !== undefined || worseThan.some((it) => it.isUnrelated !== true)) return exitCodes.incomplete
  return isIncomplete && flags.allowOmissions !== true ? exitCodes.incomplete : exitCodes.ok
}

export function list(context: Context, flags: ListFlags): Promise<number> {
  return withStore(context, flags, async (store) => {
    const options = { passphrase: await readPassphrase(context, flags.passphraseFile) }
    const { backups, unreadable, unfinished } = await listBackups(store, context.client, options)
    const drops = await listDrops(store, context.client, backups, options)
    const now = context.client.ports.clock.wall()
    const lastWorse = backups.findLast(isWorse)
    const hasKey = backups.some((it) => it.keyId !== undefined)
    const rows = backups.map((it) => [
      it.id,
      new Date(it.cutAt).toJSON(),
      ageText(now - it.cutAt),
      it.clusterId,
      it.selection === null ? it.topicCount : `${it.topicCount} (${abbreviated(it.selection)})`,
      formatBytes(it.sizeBytes),
      formatBytes(it.copiedBytes),
      it.omissionCount,
      ...(lastWorse ? [it.worseThan?.[0]?.id ?? '-'] : []),
      ...(hasKey ? [it.keyId === undefined ? 'no' : 'yes'] : []),
    ])
    const header = ['ID', 'AS-OF', 'AGE', 'CLUSTER', 'TOPICS', 'SIZE', 'COPIED', 'OMISSIONS', ...(lastWorse ? ['WORSE-THAN'] : [])]
    if (hasKey) header.push('ENCRYPTED')
    context.print({ backups, drops, unreadable, unfinished }, () => (rows.length > 0 ? table(header, rows) : []))
    if (backups.length + unreadable.length === 0) context.note(await noBackupsText(store, flags.from))
    if (lastWorse !== undefined) context.note(lossText(lastWorse))
    for (const { text } of dropSummaries(drops)) context.note(text)
    if (drops.length > 0) context.note('"odradek backup list TOPIC" shows how to restore dropped records.')
    const names = [...drops.map((it) => it.name), ...backups.flatMap((it) => it.selection ?? [])]
    if (names.some(isHiddenName)) context.note(hiddenNamesNote)
    for (const { id, activeAt } of unfinished)
      context.note(
        `Run ${id} is in progress or was interrupted. It was last active ${ageText(now - activeAt)} ago. To free its space, pass its id to "prune".`,
      )
    for (const { message } of unreadable) context.note(message)
    return unreadable.length > 0 ? exitCodes.failed : exitCodes.ok
  })
}

export function listTopic(context: Context, topic: string, flags: ListFlags): Promise<number> {
  return withBackups(context, flags, async (store) => {
    const passphrase = await readPassphrase(context, flags.passphraseFile)
    const found = await listTopicCopies(store, context.client, topic, { passphrase, ...readingProgress(context) })
    const { topics, drops, unreadable, encrypted } = found
    const header = ['TOPIC', 'TOPIC-ID', 'CLUSTER', 'FIRST-BACKUP', 'LAST-BACKUP', 'SIZE', 'OFFSETS']
    const rows = topics.map((it) => {
      const offsets = it.partitions.map(({ logStartOffset: start, endOffset: end }) => (end > start ? `${start}-${end - 1}` : '-'))
      return [it.name, it.topicId, it.clusterId, it.firstBackupId, it.lastBackupId, formatBytes(it.sizeBytes), abbreviated(offsets)]
    })
    const commands = topics.map((it) => `To restore ${it.topicId}: ${it.command}`)
    // The command of a deleted topic is among those of the topic ids.
    const dropLines = drops.flatMap((it) => [
      '',
      dropText(it),
      ...(dropsTopic(it) || it.command === null ? [] : [`To restore them: ${it.command}`]),
    ])
    context.print(found, () => (rows.length > 0 ? [...table(header, rows), '', ...commands, ...dropLines] : []))
    if (rows.length === 0) context.note(`No readable backup has a topic that matches '${topic}'.`)
    for (const { message } of unreadable) context.note(message)
    if (encrypted.length > 0) context.note(closedText(encrypted, passphrase))
    return unreadable.length + encrypted.length > 0 || rows.length === 0 ? exitCodes.failed : exitCodes.ok
  })
}

export function verify(context: Context, ids: readonly string[], flags: VerifyFlags): Promise<number> {
  return withBackups(context, flags, async (store) => {
    const passphrase = await readPassphrase(context, flags.passphraseFile)
    const passphraseChecks = passphrase === undefined ? [] : await checkPassphrase(store, context.client, passphrase, ids)
    // The variable may be meant for another series in the same location.
    const mustOpen = flags.passphraseFile !== undefined
    for (const { id, opens } of passphraseChecks)
      if (!opens) context.note(`${mustOpen ? '' : 'Warning: '}The passphrase does not open backup ${id}.`)
    if (mustOpen && passphraseChecks.length === 0) context.note('Warning: Found nothing encrypted on which to check the passphrase.')
    const report = await verifyBackups(store, context.client, {
      ids,
      passphrase,
      samplePercent: flags.sample,
      onProgress: ({ checkedBytes, totalBytes }) => context.progress(`Checked ${formatBytes(checkedBytes)} of ${formatBytes(totalBytes)}.`),
    })
    const { backups, unreadable, damaged } = report
    const broken = backups.filter((it) => !it.isIntact).map((it) => it.id)
    const checked = `Checked ${counted(backups.length, 'backup')} with ${counted(report.objectCount, 'object')} (${formatBytes(report.sizeBytes)}).`
    const hint = report.authenticated.length === 0 ? ' Only encrypted backups can be authenticated.' : ''
    context.print({ ...report, passphraseChecks }, () => [
      ...passphraseChecks.filter((it) => mustOpen && it.opens).map((it) => `The passphrase opens backup ${it.id}.`),
      ...(passphrase ? [`Authenticated ${report.authenticated.length} of ${counted(backups.length, 'manifest')}.${hint}`] : []),
      ...unreadable.map((it) => it.message),
      ...damaged.flatMap((it) => [it.message, `  It holds ${contentText(it)}, for ${abbreviated(it.backupIds)}.`]),
      broken.length === 0 ? `${checked} Nothing is damaged.` : `${checked} Damaged: ${abbreviated(broken)}.`,
      ...(report.skippedObjectCount > 0 ? [`Checked only the size of ${counted(report.skippedObjectCount, 'other object')}.`] : []),
    ])
    for (const warning of report.warnings) context.note(`Warning: ${warning}`)
    if (broken.length === 0) return mustOpen && passphraseChecks.some((it) => !it.opens) ? exitCodes.failed : exitCodes.ok
    if (damaged.some((it) => isHiddenName(it.topic))) context.note(hiddenNamesNote)
    if (damaged.length > 0) context.note(damageAdvice(report))
    return exitCodes.failed
  })
}

export function prune(context: Context, ids: readonly string[], flags: PruneFlags): Promise<number> {
  const ifInterrupted = 'The remaining backups are whole. Repeat the command to continue.'
  return withBackups(context, { ...flags, ifInterrupted }, async (store) => {
    const { keepLast, keepWithin: keepWithinMs, keepDaily, keepMonthly } = flags
    const passphrase = await readPassphrase(context, flags.passphraseFile)
    const options = { ids, keepLast, keepWithinMs, keepDaily, keepMonthly, ...readingProgress(context) }
    let result = await planPrune(store, context.client, options, passphrase)
    const hasWork = result.removed.length + result.abandonedRuns.length + result.objectCount > 0
    if (hasWork && !flags.dryRun) {
      const question = `Delete ${deletionText(result)}, and keep ${counted(result.kept.length, 'backup')}?`
      await context.confirm(question, { preview: pruneLines(result) })
      result = await maybeMarkPruned(store, context.client, await pruneBackups(store, context.client, result, passphrase))
    }
    const summary = hasWork ? `${flags.dryRun ? 'Would delete' : 'Deleted'} ${deletionText(result)}` : 'Nothing to delete'
    context.print(result, () => [...pruneLines(result), `${summary}.`])
    for (const warning of result.warnings) context.note(`Warning: ${warning}`)
    const names = [...result.trimmedTopics, ...[...result.lastCopies, ...result.lostDrops].map((it) => it.name)]
    if (names.some(isHiddenName)) context.note(hiddenNamesNote)
    if (ids.length === 0 && !hasRetention(result.options))
      context.note('To delete backups, pass --keep-last, --keep-within, --keep-daily, --keep-monthly or their ids.')
    return result.needsRepair ? exitCodes.incomplete : exitCodes.ok
  })
}

export async function forget(context: Context, name: string, selection: string | undefined): Promise<void> {
  const location = await forgetLocation(context.client, [name, pathToFileURL(name).href].map(locationName), selection)
  const backups = `the backups${selection === undefined ? '' : ` of ${selection}`} in ${location}`
  context.print({ location }, () => [`The cluster no longer watches ${backups}. Their files are unchanged.`])
}

function contentText({ topic, partition, baseOffset, nextOffset }: DamagedObject): string {
  return `${nextOffset === null ? 'records' : `offsets ${baseOffset} to ${nextOffset - 1}`} of ${topic}-${partition}`
}

function deletionText({ removed, objectCount, sizeBytes }: PrunePlan): string {
  return `${counted(removed.length, 'backup')} and ${counted(objectCount, 'object')} (${formatBytes(sizeBytes)})`
}

function pruneLines({ removed, kept, abandonedRuns, lastCopies, lostDrops, trimmedTopics }: PrunePlan): string[] {
  const actions = new Map([
    ...abandonedRuns.map((id) => [id, 'delete (unfinished)'] as const),
    ...removed.map((id) => [id, 'delete'] as const),
    ...kept.map((id) => [id, 'keep'] as const),
  ])
  const lines = table(
    ['ID', 'ACTION'],
    [...actions].sort(([a], [b]) => (a < b ? -1 : 1)),
  )
  return [
    ...lines,
    ...lastCopies.map((it) => `Deleting ${it.backupId} removes the last copy of topic ${it.name} (id ${it.topicId}).`),
    ...dropSummaries(lostDrops).map((it) => `${it.text} This deletion can remove their last copy.`),
    ...(trimmedTopics.length === 0
      ? []
      : [`The backups to delete can have the last copy of finished jobs or deleted records of: ${abbreviated(trimmedTopics)}.`]),
  ]
}
