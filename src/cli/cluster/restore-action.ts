import { isPending, type PlanOptions, planRestore } from '../../admin/bucket-restore/plan.ts'
import { runRestore } from '../../admin/bucket-restore/restore.ts'
import type { ObjectStore } from '../../base/object-store.ts'
import { exitCodes } from '../../node/exit-codes.ts'
import { openObjectStore } from '../../node/object-store/open.ts'
import { settingsOf } from './config-changes.ts'
import type { Context } from './context.ts'
import { counted, formatBytes } from './output.ts'
import { planData, planLines, reportLines, sizeOf } from './restore-output.ts'
import { readStoreConfig, type StoreFlags } from './store-config.ts'

export interface BucketRestoreFlags extends Omit<PlanOptions, 'topics' | 'configs'>, StoreFlags {
  readonly config?: readonly string[]
  readonly allowDataLoss?: boolean
  readonly dryRun: boolean
}

export async function restore(context: Context, topics: readonly string[], flags: BucketRestoreFlags): Promise<number> {
  const store = await openObjectStore(readStoreConfig(flags, context.terminal.env, (it) => context.note(it)))
  context.signal.addEventListener('abort', () => store.close())
  return restoreFrom(store, context, topics, flags).finally(() => store.close())
}

async function restoreFrom(store: ObjectStore, context: Context, topics: readonly string[], flags: BucketRestoreFlags): Promise<number> {
  const { client } = context
  const plan = await planRestore(client, store, { ...flags, topics, configs: settingsOf(context, flags.config ?? []) })
  const pending = plan.topics.filter(isPending)
  const isBlocked = plan.topics.some((it) => it.state === 'exists')
  const preview = planLines(plan, client.ports.clock.wall())
  if (flags.dryRun || pending.length === 0) {
    context.print({ ...planData(plan), restored: [], failed: [] }, () => preview)
    return isBlocked ? exitCodes.failed : exitCodes.ok
  }
  for (const line of preview) context.note(line)
  await context.confirm(`Restore ${counted(pending.length, 'topic')}?`)
  const total = formatBytes(sizeOf(pending))
  const report = await runRestore(client, store, plan, {
    allowDataLoss: flags.allowDataLoss,
    onProgress: (bytes) => context.progress(`Copied ${formatBytes(bytes)} of at most ${total}.`),
    onWaiting: (reason) => context.progress(`Waiting: ${reason}`),
  })
  context.print({ ...planData(plan), ...report }, () => report.restored.flatMap(reportLines))
  for (const { name, message } of report.failed) context.note(`Topic ${name} is not restored. ${message}`)
  if (report.failed.length > 0) context.note('Fix the cause, and repeat the command to continue.')
  return isBlocked || report.failed.length > 0 ? exitCodes.failed : exitCodes.ok
}
