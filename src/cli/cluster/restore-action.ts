import { allowLossFlag } from '../../admin/loss/consent.ts'
import { checkNoRefusal } from '../../admin/restore-engine/findings.ts'
import { planLostOffsets } from '../../admin/bucket-restore/lost-offsets.ts'
import { type PlanOptions, planRestore } from '../../admin/bucket-restore/plan.ts'
import { plannedLossNames, runRestore } from '../../admin/bucket-restore/restore.ts'
import { isPending } from '../../admin/restore-engine/new-cluster.ts'
import { commitOffsets } from '../../admin/restore-engine/topic-steps.ts'
import type { ObjectStore } from '../../base/object-store.ts'
import { AdminError, hasCode } from '../../network/client/admin-error.ts'
import { exitCodes } from '../../node/exit-codes.ts'
import { hasBackups, withStore } from './backup-location.ts'
import { settingsOf } from './config-changes.ts'
import { CommandError, type Context } from './context.ts'
import { counted, formatBytes } from './output.ts'
import { planData, planLines, reportLines, sizeOf } from './restore-output.ts'
import type { StoreFlags } from './store-config.ts'

export interface BucketRestoreFlags extends Omit<PlanOptions, 'topics' | 'configs'>, StoreFlags {
  readonly config?: readonly string[]
  readonly throttle?: number
  readonly allowLoss?: readonly string[] | undefined
  readonly offsetsOnly?: boolean
  readonly group?: readonly string[]
  readonly dryRun: boolean
}

export async function restore(context: Context, topics: readonly string[], flags: BucketRestoreFlags): Promise<number> {
  const { offsetsOnly = false, group = [] } = flags
  if (group.length > 0 && !offsetsOnly) throw new AdminError('INVALID_ARGUMENT', '--group needs --offsets-only.')
  return withStore(context, { ...flags, ifInterrupted: 'Repeat the command to continue.' }, (store) =>
    (offsetsOnly ? restoreOffsets : restoreFrom)(store, context, topics, flags).catch(async (error: unknown) => {
      if (!hasCode(error, 'RESOURCE_NOT_FOUND') || !(await hasBackups(store))) throw error
      throw new CommandError(
        `${store.url} holds backups, so use "odradek backup restore". This command reads tiered storage. ${error.message}`,
      )
    }),
  )
}

async function restoreOffsets(store: ObjectStore, context: Context, topics: readonly string[], flags: BucketRestoreFlags): Promise<number> {
  const plan = await planLostOffsets(context.client, store, { topics, groups: flags.group ?? [] })
  const { offsets, movedGroups } = plan
  const preview = offsets.map(
    (it) => `Group ${it.group}, ${it.topic}-${it.partition}: ${it.current < 0 ? 'no offset' : it.current} -> ${it.offset}`,
  )
  for (const group of movedGroups)
    context.note(`Group ${group} has committed since the loss. To replace those offsets, pass --group ${group}.`)
  for (const group of plan.advancedGroups)
    context.note(`Group ${group} moves forward. If it was rewound on purpose, it would skip records: select the others with --group.`)
  if (flags.dryRun || offsets.length === 0) {
    context.print({ ...plan, activeGroups: [] }, () => (offsets.length === 0 ? ['There are no lost offsets to restore.'] : preview))
    return exitCodes.ok
  }
  for (const line of preview) context.note(line)
  await context.confirm(`Commit ${counted(offsets.length, 'offset')}?`)
  const activeGroups = await commitOffsets(context.client, null, offsets)
  const committed = offsets.filter((it) => !activeGroups.includes(it.group))
  context.print({ ...plan, activeGroups }, () => [`Restored ${counted(committed.length, 'offset')}.`])
  for (const group of activeGroups) context.note(`Group ${group} has members. Stop them, and repeat the command.`)
  return activeGroups.length > 0 ? exitCodes.failed : exitCodes.ok
}

async function restoreFrom(store: ObjectStore, context: Context, topics: readonly string[], flags: BucketRestoreFlags): Promise<number> {
  const { client } = context
  const plan = await planRestore(client, store, { ...flags, topics, configs: settingsOf(context, flags.config ?? []) })
  const pending = plan.topics.filter(isPending)
  const isBlocked = plan.topics.some((it) => it.state === 'exists')
  const preview = planLines(plan, client.ports.clock.wall())
  if (flags.dryRun || pending.length === 0) {
    const allowLoss = plannedLossNames(plan, flags)
    context.print({ ...planData(plan), restored: [], failed: [], warnings: [], allowLoss }, () => preview)
    if (allowLoss.length > 0) context.note(`To skip the missing offsets, pass ${allowLossFlag(allowLoss)} to the real run.`)
    return isBlocked || plan.findings.some((it) => it.isRefusal) ? exitCodes.failed : exitCodes.ok
  }
  checkNoRefusal(plan.findings)
  for (const line of preview) context.note(line)
  await context.confirm(`Restore ${counted(pending.length, 'topic')}?`)
  const total = formatBytes(sizeOf(pending))
  const report = await runRestore(client, store, plan, {
    ...flags,
    onProgress: (bytes) => context.progress(`Copied ${formatBytes(bytes)} of at most ${total}.`),
    onWaiting: (reason) => context.progress(`Waiting: ${reason}`),
  })
  context.print({ ...planData(plan), ...report }, () => report.restored.flatMap(reportLines))
  for (const warning of report.warnings) context.note(`Warning: ${warning}`)
  for (const { name, message } of report.failed) context.note(`Topic ${name} is not restored. ${message}`)
  if (report.failed.length > 0) context.note('Fix the cause, and repeat the command to continue.')
  if (report.allowLoss.length > 0)
    context.note(`Or repeat the command with ${allowLossFlag(report.allowLoss)} to skip the missing and corrupt offsets.`)
  return isBlocked || report.failed.length > 0 ? exitCodes.failed : exitCodes.ok
}
