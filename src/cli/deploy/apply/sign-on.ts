// Single sign-on in a run. Every run restores missing ACLs of the administrators' group, and so finishes an interrupted one.
import { hasAdminAcls, storedAclWarnings } from '../../../admin/resources/admin-group.ts'
import { signOnKeys } from '../../../config/tables/sign-on.ts'
import { configOf, readIntent } from '../intent.ts'
import { settingsOf } from '../merge-settings.ts'
import { hasSignOnFlags, signOnChanges } from '../sign-on.ts'
import type { ApplyFlags } from './flags.ts'
import type { AppliedCluster } from './live-cluster.ts'
import type { Survey } from './survey.ts'

/** A `--set` overrides a generated value. @throws StartProblem */
export function withSignOnSettings(flags: ApplyFlags): ApplyFlags {
  if (!hasSignOnFlags(flags)) return flags
  const { description, intent } = readIntent(flags.cluster, null, flags)
  const nodes = description.nodes.map((it) => settingsOf(configOf(description, intent, it)))
  const { set, unset } = signOnChanges(flags, nodes)
  return { ...flags, set: [...set, ...(flags.set ?? [])], unset: [...unset, ...(flags.unset ?? [])] }
}

interface SignOnPlan {
  /** The administrators' group, unless it is known to have its ACLs. */
  readonly grantee: string | null
  readonly warnings: readonly string[]
}

export async function planSignOn({ goal, steps, view }: Survey, cluster: AppliedCluster): Promise<SignOnPlan> {
  const key = signOnKeys.adminGroup.name
  const group = goal.intent.settings[key]?.trim() || undefined
  const isChanged = steps.some(({ settings }) => settings.some((it) => it.name === key))
  if (group === undefined && !isChanged) return { warnings: [], grantee: null }
  const acls = view === null ? null : await cluster.readAcls()
  const grantee = group === undefined || hasAdminAcls(acls ?? [], group) ? null : group
  const warnings = isChanged || grantee !== null ? storedAclWarnings(acls ?? [], group) : []
  if (acls === null && isChanged) warnings.push('Cannot read the ACLs. Check those of groups and of User:* with "odradek acl list".')
  if (grantee !== null) warnings.push(`Group ${grantee} gets the ACLs of administrators. Its members can change all data, users and ACLs.`)
  return { warnings, grantee }
}
