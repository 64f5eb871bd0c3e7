// Runs `odradek apply`: loads the files, plans, prints the plan, checks the consent and executes.
import { executePlan, namedLosses, planResources, type ResourcePlan } from '../../admin/resources/apply.ts'
import type { Resources } from '../../admin/resources/declared.ts'
import { exitCodes } from '../../node/exit-codes.ts'
import { readDescriptionIn } from '../deploy/cluster-directory.ts'
import type { ClusterDescription } from '../deploy/description.ts'
import { checkConsent } from './confirm-loss.ts'
import { CommandError, type Context, usageError } from './context.ts'
import { checkClusterId } from './deployment.ts'
import { counted } from './output.ts'
import { lineThrower, loadFiles, type SourceFlags } from './resource-files.ts'
import { checkOwners } from './resource-owners.ts'
import { printPlan } from './resource-plan.ts'

interface FileFlags extends SourceFlags {
  readonly cluster?: string | undefined
  readonly exitCode?: boolean
  readonly allowLoss?: readonly string[] | undefined
  readonly allowDowntime?: boolean
  readonly resetPasswords?: boolean
  readonly skipPasswords?: boolean
}

export interface ApplyInput {
  readonly resources: Resources
  /** Null without `--cluster`. */
  readonly description: ClusterDescription | null
}

const driftRemains = 'The cluster may differ from the file: see the lines with "?".'

/** Refuses the mistakes that need no cluster. */
export async function readInput(context: Context, flags: FileFlags): Promise<ApplyInput> {
  if (flags.exitCode === true && flags.dryRun !== true) throw usageError('--exit-code needs --dry-run.')
  const resources = await loadFiles(context, flags)
  return { resources, description: flags.cluster === undefined ? null : readDescriptionIn(flags.cluster) }
}

export async function applyFile(context: Context, flags: FileFlags, { resources, description }: ApplyInput): Promise<void> {
  const { client } = context
  const { dryRun = false, allowLoss = false, resetPasswords = false, skipPasswords = false } = flags
  const options = { dryRun, allowLoss, allowDowntime: flags.allowDowntime, resetPasswords, skipPasswords }
  const throwLines = lineThrower(context)
  if (flags.cluster !== undefined && description !== null) await checkClusterId(context, { cluster: flags.cluster }, description)
  const plan = await planResources(client, resources, options).catch(throwLines)
  await printPlan(context, { ...plan, warnings: [...plan.warnings, ...checkOwners(context, flags.cluster, plan)] })
  // The advice precedes a refusal of the loss, so that one more run is enough.
  const stopsWrites = flags.allowDowntime !== true && plan.findings.some((it) => it.kind === 'stops-writes')
  if (stopsWrites) context.note('First bring the replicas in sync, or pass --allow-downtime.')
  checkConsent(context, namedLosses(plan.losses), flags)
  if (stopsWrites && !dryRun) throw new CommandError('This plan stops writes. Nothing was changed.')
  if (!announceVerdict(context, plan, flags)) return
  const total = counted(plan.steps.length, 'change')
  await context.confirm(`Apply ${total}${plan.losses.size > 0 ? ', and delete these records' : ''}?`)
  let done = 0
  await executePlan(client, plan, { ...options, onChange: () => context.progress(`Applying: ${++done} of ${total}`) }).catch(throwLines)
  context.note(`Applied ${total}.${plan.drift.length === 0 ? '' : ` ${driftRemains}`}`)
}

/** Ends a dry run and a run without steps. Returns whether there are steps to execute. */
function announceVerdict(context: Context, plan: ResourcePlan, { exitCode = false, dryRun = false }: FileFlags): boolean {
  const hasSteps = plan.steps.length > 0
  if (!hasSteps && plan.drift.length === 0) {
    context.note('Nothing to change.')
    return false
  }
  const difference = hasSteps ? 'The cluster differs from the file.' : driftRemains
  if (exitCode) throw new CommandError(`${difference} Nothing was changed.`, exitCodes.unhealthy)
  if (!hasSteps) context.note(`${difference} Nothing was changed.`)
  else if (dryRun) context.note('This was a dry run. Nothing was changed.')
  return hasSteps && !dryRun
}
