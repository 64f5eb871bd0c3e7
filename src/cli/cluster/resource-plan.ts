// Prints the plan of `odradek apply`.
import { abbreviated } from '../../admin/abbreviated.ts'
import { driftText } from '../../admin/drift.ts'
import type { ResourcePlan } from '../../admin/resources/apply.ts'
import { reportOf } from '../../admin/resources/report.ts'
import type { UnlistedAccess } from '../../admin/resources/unlisted.ts'
import { addressOf } from '../../base/address.ts'
import type { Context } from './context.ts'
import { counted } from './output.ts'

const signs = { create: '+', update: '~', delete: '-' }

export async function printPlan(context: Context, plan: ResourcePlan): Promise<void> {
  const { client } = context
  const report = reportOf(plan)
  context.note(`Cluster ${(await context.clusterName()) ?? client.clusterId} at ${client.options.bootstrap.map(addressOf).join()}`)
  context.print(report, () => planLines(plan))
  for (const warning of plan.warnings) context.note(`Warning: ${warning}`)
}

function planLines(plan: ResourcePlan): string[] {
  const { changes, drift, unlisted, unlistedPrincipals, unlistedQuotas } = reportOf(plan)
  const counts = Array.from(
    Map.groupBy(changes, (it) => it.action),
    ([action, own]) => `${own.length} to ${action}`,
  )
  return [
    ...changes.flatMap(({ action, kind, name, details, loss }, index) => [
      `${signs[action]} ${action} ${kind} ${name}`,
      ...(plan.steps[index]?.shownDetails ?? details).map((it) => `    ${it}`),
      ...(loss === null ? [] : [`  ! ${loss.message}`]),
    ]),
    ...drift.map((it) => `? ${driftText(it)}`),
    ...(unlisted.length === 0 ? [] : [`Not in the file, and left alone: ${abbreviated(unlisted)}.`]),
    ...unlistedAccessLines({ unlistedPrincipals, unlistedQuotas }),
    ...(counts.length === 0 ? [] : [`Plan: ${counts.join(', ')}.`]),
  ]
}

/** It names every principal, because a shortened list could hide the one stranger. */
function unlistedAccessLines({ unlistedPrincipals, unlistedQuotas }: UnlistedAccess): string[] {
  const principals = unlistedPrincipals.map(({ principal, hasPassword, acls }) => {
    const widest = acls.filter((it) => it.startsWith('ALLOW ALL '))
    const rights = `${counted(acls.length, 'ACL')}${widest.length === 0 ? '' : `, with ${abbreviated(widest)}`}`
    // "0 ACLs" would suggest that a super user has no rights.
    return `    ${principal}: ${[...(hasPassword ? ['a password'] : []), ...(acls.length > 0 ? [rights] : [])].join(' and ')}`
  })
  return [
    ...(principals.length === 0 ? [] : ['Not in the file, and keeping their access:', ...principals]),
    ...(unlistedQuotas.length === 0 ? [] : ['Quotas not in the file, and left alone:', ...unlistedQuotas.map((it) => `    ${it}`)]),
  ]
}
