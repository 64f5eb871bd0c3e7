import { abbreviated } from '../../admin/abbreviated.ts'
import { ageText } from '../../admin/age-text.ts'
import { type BackupRestorePlan, planBackupRestore } from '../../admin/backup/restore-plan.ts'
import { type RestoredBackupTopic, runBackupRestore } from '../../admin/backup/restore.ts'
import type { CheckOptions } from '../../admin/restore-engine/checks.ts'
import { checkNoRefusal } from '../../admin/restore-engine/findings.ts'
import { isPending } from '../../admin/restore-engine/new-cluster.ts'
import { sum } from '../../base/lists.ts'
import type { Timestamp } from '../../base/units.ts'
import { exitCodes } from '../../node/exit-codes.ts'
import { type LocationFlags, readingProgress, withBackups } from './backup-location.ts'
import { settingsOf } from './config-changes.ts'
import type { Context } from './context.ts'
import { counted, formatBytes, table } from './output.ts'
import { readPassphrase } from './password.ts'
import { findingLine, restoreActions } from './restore-output.ts'

export interface BackupRestoreFlags extends LocationFlags, Omit<CheckOptions, 'configs'> {
  readonly at?: Timestamp
  readonly id?: string
  readonly rename?: ReadonlyMap<string, string>
  readonly replicationFactor?: number
  readonly config?: readonly string[]
  readonly passphraseFile?: string
  readonly exclude?: readonly string[]
  readonly skipDamaged?: boolean
  readonly skipUsers?: boolean
  readonly skipSchemas?: boolean
  readonly skipAcls?: boolean
  readonly throttle?: number
  readonly dryRun: boolean
}

export async function restore(context: Context, patterns: readonly string[], flags: BackupRestoreFlags): Promise<number> {
  const { client } = context
  const options = {
    ...flags,
    ...readingProgress(context),
    backupId: flags.id,
    topics: patterns,
    renames: flags.rename,
    configs: settingsOf(context, flags.config ?? []),
    passphrase: await readPassphrase(context, flags.passphraseFile),
  }
  return withBackups(context, flags, async (store) => {
    const plan = await planBackupRestore(client, store, options)
    const preview = planLines(plan, flags.at, client.ports.clock.wall())
    const pending = plan.topics.filter(isPending)
    const additions = additionsOf(plan)
    if (flags.dryRun || pending.length + additions.length + plan.schemas.importingSubjects.length === 0) {
      const lines = flags.dryRun ? preview : [...preview, 'Everything is restored already.']
      context.print({ ...planData(plan), restored: [], failed: [] }, () => lines)
      return plan.findings.some((it) => it.isRefusal || it.kind === 'damage') ? exitCodes.failed : exitCodes.ok
    }
    checkNoRefusal(plan.findings)
    for (const line of preview) context.note(line)
    await context.confirm(`Restore ${[counted(pending.length, 'topic'), ...additions].join(', ')}?`)
    // A newer backup may exist by then, and an age selects another time.
    const repeat = `repeat the command${flags.id === undefined ? ` with --id ${plan.backupId}` : ''}${flags.at === undefined ? '' : ' instead of --at'}`
    context.signal.addEventListener('abort', () => context.note(`Interrupted. Unfinished topics stay read-only. To continue, ${repeat}.`))
    const total = formatBytes(sum(pending, (it) => it.sizeBytes))
    const report = await runBackupRestore(client, store, plan, {
      ...flags,
      onProgress: (bytes) => context.progress(`Copied ${formatBytes(bytes)} of at most ${total}.`),
      onWaiting: (reason) => context.progress(`Waiting: ${reason}`),
    })
    const isComplete = report.failed.length === 0
    const outcome = plan.holes.length === 0 ? 'is complete' : 'has ended without the missing offsets'
    const restored = report.restored.toSorted((a, b) => (a.name < b.name ? -1 : 1))
    context.print({ ...planData(plan), ...report, warnings: [...warningsOf(plan), ...report.warnings] }, () => [
      ...restored.flatMap(reportLines),
      ...plan.holes.map((it) => `Missing: offsets ${it.from} to ${it.to - 1} of ${it.topic}-${it.partition}.`),
      ...(isComplete ? [`The restore of backup ${plan.backupId} ${outcome}.`] : []),
    ])
    for (const warning of report.warnings) context.note(`Warning: ${warning}`)
    for (const { name, message } of report.failed) context.note(`Topic ${name} is not restored. ${message}`)
    if (!isComplete) context.note(`The restore is not complete. Fix the cause, and ${repeat}.`)
    if (!isComplete) return exitCodes.failed
    return plan.holes.length === 0 ? exitCodes.ok : exitCodes.incomplete
  })
}

/** The plan without its lists of objects, and without credentials. */
function planData(plan: BackupRestorePlan) {
  const { backupId, clusterId, cutAt, omissions } = plan
  const { acls, quotas, groups, clusterConfigs, users } = plan.settings
  return {
    backupId,
    clusterId,
    cutAt,
    omissions,
    holes: plan.holes,
    topics: plan.topics.map(({ partitions: _partitions, exemptKeys: _exemptKeys, unknownTags: _tags, ...rest }) => rest),
    schemas: {
      missing: plan.schemas.missing.map(({ subject, version, id }) => ({ subject, version, id })),
      settings: plan.schemas.settings,
    },
    settings: { acls, quotas, groups, clusterConfigs, users },
    findings: plan.findings,
    warnings: warningsOf(plan),
  }
}

function warningsOf({ warnings, settings }: BackupRestorePlan): string[] {
  return [...warnings, ...settings.warnings]
}

function additionsOf({ schemas, settings }: BackupRestorePlan): string[] {
  const counts = {
    schema: schemas.missing.length,
    'registry setting': schemas.settings.length,
    user: settings.users.length,
    ACL: settings.acls.length,
    quota: settings.quotas.length,
    'group configuration': settings.groups.length,
    'cluster-wide setting': Object.keys(settings.clusterConfigs).length,
  }
  return Object.entries(counts).flatMap(([noun, count]) => (count > 0 ? counted(count, noun) : []))
}

function planLines(plan: BackupRestorePlan, at: Timestamp | undefined, now: Timestamp): string[] {
  const { backupId, clusterId, cutAt, topics, settings } = plan
  const age = at === undefined ? `${ageText(now - cutAt)} ago` : `${ageText(at - cutAt)} before ${new Date(at).toJSON()}`
  const rows = topics.map((it) => [
    it.name,
    it.partitionCount,
    it.replicationFactor,
    formatBytes(it.sizeBytes),
    new Set(it.groupOffsets.map(({ group }) => group)).size,
    restoreActions[it.state] + (it.name === it.sourceName ? '' : ` from ${it.sourceName}`),
  ])
  const additions = additionsOf(plan)
  return [
    `Backup ${backupId} holds cluster ${clusterId} as of ${new Date(cutAt).toJSON()}, ${age}.`,
    '',
    ...table(['TOPIC', 'PARTITIONS', 'REPLICAS', 'SIZE', 'GROUPS', 'ACTION'], rows),
    '',
    ...(additions.length > 0 ? [`The restore also adds ${additions.join(', ')}.`] : []),
    ...(settings.users.length > 0 ? [`Users: ${abbreviated(settings.users)}.`] : []),
    ...topics.flatMap(({ name, warnings }) => warnings.map((it) => `Topic ${name}: ${it}`)),
    ...warningsOf(plan).map((it) => `Warning: ${it}`),
    ...plan.omissions.map((it) => `Omitted: ${it}`),
    ...plan.findings.map(findingLine),
  ]
}

function reportLines({ name, abortedTransactions, skippedGroups }: RestoredBackupTopic): string[] {
  const lines = [`Restored topic ${name}.`]
  if (abortedTransactions > 0)
    lines.push(`  Aborted ${counted(abortedTransactions, 'transaction')} that had not ended at the time of the backup.`)
  if (skippedGroups.length > 0) lines.push(`  The offsets of these groups were not restored: ${abbreviated(skippedGroups)}.`)
  return lines
}
