// The chart's setup Job: one plan for the add-only values and the resources file. The Job does not retry a usage error of a file.
import { aclsIfEnforced } from '../../admin/acls.ts'
import { counted } from '../../admin/counted.ts'
import { consentOf, decideConsent } from '../../admin/loss/consent.ts'
import { storedAclWarnings } from '../../admin/resources/admin-group.ts'
import { type ApplyOptions, changeOf, executePlan, namedLosses, planResources } from '../../admin/resources/apply.ts'
import type { Resources } from '../../admin/resources/declared.ts'
import { loadResources } from '../../admin/resources/file/load.ts'
import { warningsOf } from '../../admin/resources/report.ts'
import { downtimeRefusal } from '../../admin/setting-preview.ts'
import { usageProblem } from '../../node/exit-codes.ts'
import { CommandError, type Context } from '../cluster/context.ts'
import { lineThrower } from '../cluster/resource-files.ts'
import { readValues } from './setup-values.ts'
import { awaitCluster, maybeAssign, type SetupWaitFlags } from './setup.ts'

export interface SetupApplyFlags extends Omit<SetupWaitFlags, 'brokers'> {
  readonly defaultReplicationFactor: number
  readonly allowLoss?: readonly string[]
}

export interface SetupFiles {
  readonly values: string
  readonly file?: string
}

export async function applyFiles(context: Context, flags: SetupApplyFlags & SetupFiles): Promise<void> {
  const file = flags.file === undefined ? {} : await loadResources(flags.file, context.terminal.env).catch(lineThrower(context))
  await applyOnPods(context, await readValues(context, flags.values), file, flags)
}

export async function applyOnPods(context: Context, values: Resources, file: Resources, flags: SetupApplyFlags): Promise<void> {
  checkFile(file, values, flags.pods)
  const { topics = [], users = [] } = values
  // An empty section would make the plan read the unlisted principals, which the Job does not print.
  const unlessEmpty = <T>(section: T[]): T[] | undefined => (section.length === 0 ? undefined : section)
  const groups = unlessEmpty([...(values.groups ?? []), ...(file.groups ?? [])])
  const resources = { ...file, groups, topics: [...topics, ...(file.topics ?? [])], users: unlessEmpty([...users, ...(file.users ?? [])]) }
  const wanted = [...resources.topics, ...(file.queues ?? [])].filter((it) => it.absent !== true)
  const brokers = Math.max(1, ...wanted.map((it) => it.replicationFactor ?? flags.defaultReplicationFactor))
  const names = wanted.map((it) => it.name)
  await awaitCluster(context, names, { ...flags, brokers })
  const options: ApplyOptions = {
    resetPasswords: true,
    assign: async (client, topic) => {
      const assignment = await maybeAssign(client, topic, flags.pods)
      return assignment === null ? topic : { ...topic, partitions: undefined, replicationFactor: undefined, assignment }
    },
    onChange: ({ action, kind, name, details }) => context.note([`${action}d ${kind} ${name}`, ...details].join('; ')),
  }
  const plan = await planResources(context.client, resources, options).catch(lineThrower(context))
  const { allowLoss = [] } = flags
  checkConsent(context, namedLosses(plan.losses), allowLoss)
  for (const warning of [...warningsOf(plan), ...Array.from(plan.losses.values(), (it) => it.message)]) context.note(`Warning: ${warning}`)
  for (const { name } of values.groups ?? [])
    for (const warning of storedAclWarnings((await aclsIfEnforced(context.client)) ?? [], name)) context.note(`Warning: ${warning}`)
  // Pods may be restarting, so this is no usage error, and the Job tries again.
  const downtime = downtimeRefusal(plan.findings, 'lower min.insync.replicas')
  if (downtime !== null) throw new CommandError(`${downtime} Nothing was changed.`)
  if (plan.losses.size > 0) await context.confirm('Delete these records?')
  await executePlan(context.client, plan, { ...options, allowLoss })
  context.print(plan.steps.map(changeOf), () => [`Applied ${counted(plan.steps.length, 'change')}.`])
}

function checkFile(file: Resources, values: Resources, pods: number): void {
  const declared = { topics: [...(file.topics ?? []), ...(file.queues ?? [])], users: file.users ?? [] }
  const problems: string[] = []
  for (const key of ['topics', 'users'] as const)
    for (const { name, place } of declared[key])
      if (values[key]?.some((it) => it.name === name)) problems.push(`${place}: ${name} is also in the chart's value "${key}". Remove one.`)
  for (const { name, place } of file.groups ?? [])
    if (values.groups?.some((it) => it.name === name)) problems.push(`${place}: ${name} is the chart's oidc.adminGroup. Remove it here.`)
  for (const { name, place, replicationFactor = 1 } of declared.topics)
    if (replicationFactor > pods) problems.push(`${place}: The replicationFactor of ${name} exceeds the ${counted(pods, 'pod')}.`)
  if (problems.length > 0) throw usageProblem([...problems, 'Nothing was changed.'])
}

/** Words the verdict for the chart, whose values keep a name for later upgrades. */
function checkConsent(context: Context, losses: ReturnType<typeof namedLosses>, names: readonly string[]): void {
  const consent = consentOf(names)
  const { refused, unused } = decideConsent(consent, losses)
  const quoted = (list: readonly string[]): string => list.map((it) => `"${it}"`).join(', ')
  if (unused.length > 0)
    context.note(`Warning: remove ${quoted(unused)} from the chart's value setupJob.allowLoss, or it accepts a later loss.`)
  if (refused.length === 0) return
  const lines = refused.map(
    (it) =>
      `${it.loss.message} To accept that, add ${quoted(decideConsent(consent, [it]).needed)} to the chart's value setupJob.allowLoss.`,
  )
  lines.push('Nothing was changed.')
  // The Job's next attempt may be able to count the records of a pod that is restarting.
  throw refused.every((it) => it.loss.uncounted.length > 0) ? new CommandError(lines.join(' ')) : usageProblem(lines)
}
