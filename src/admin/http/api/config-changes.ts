// The body and the preview of a change to the properties of a topic or broker.
import * as v from 'valibot'
import type { AdminClient } from '../../../network/client/admin-client.ts'
import { AdminError } from '../../../network/client/admin-error.ts'
import type { ConfigChange, ResourceChanges } from '../../../network/client/configs.ts'
import { settingOf } from '../../../client/arguments/values.ts'
import { checkCountBound, countBound, type LossBound } from '../../loss/bound.ts'
import { consentOf, decideConsent } from '../../loss/consent.ts'
import { countSettingLoss, settingSubject } from '../../loss/setting-loss.ts'
import { previewSettings } from '../../setting-preview.ts'
import { lossNames, neededLossNames, previewedBound, recordLoss } from './record-loss.ts'
import { protocolText, type Shape } from './route.ts'

export const settings = v.optional(v.array(v.object({ name: protocolText, value: v.union([protocolText, v.number(), v.boolean()]) })), [])
export const configChanges = v.object({ set: settings, delete: v.optional(v.array(protocolText), []), allowLoss: lossNames })

export const configAlteration = v.object({
  command: v.string(),
  changes: v.array(
    v.object({
      name: v.string(),
      oldValue: v.nullable(v.string()),
      newValue: v.pipe(v.nullable(v.string()), v.description('Null returns the property to its default.')),
    }),
  ),
  warnings: v.array(v.string()),
  loss: recordLoss,
  allowLoss: neededLossNames,
  bound: previewedBound,
})
export type ConfigAlteration = Shape<typeof configAlteration>

/** The changes must be valid. */
export async function impactOf(admin: AdminClient, resource: ResourceChanges, allowLoss?: readonly string[]) {
  const findings = await previewSettings(admin, [resource])
  return { warnings: findings.map((it) => it.message), ...(await acceptedLoss(admin, resource, allowLoss)) }
}

export function settingsOf(all: Shape<typeof settings>): Required<ConfigChange>[] {
  return all.map(({ name, value }) => settingOf(name, value))
}

export function changesOf(body: Shape<typeof configChanges>): ConfigChange[] {
  const changes = [...settingsOf(body.set), ...body.delete.map((name) => ({ name, operation: 'delete' as const }))]
  if (changes.length === 0) throw new AdminError('INVALID_ARGUMENT', 'Nothing to alter. Name a property in set or delete.')
  return changes
}

/** Counts the loss, and refuses one that the request's names or bound do not cover. A request without names asks for its loss. */
export async function acceptedLoss(
  admin: AdminClient,
  resource: ResourceChanges,
  allowLoss: readonly string[] | undefined,
  bound?: LossBound,
) {
  const loss = await countSettingLoss(admin, resource)
  checkCountBound(bound, loss)
  const { refused, needed } = decideConsent(consentOf(allowLoss), [{ subject: settingSubject(resource), loss, isAsked: true }])
  if (refused.length === 0) return { loss, allowLoss: needed, bound: countBound(loss) }
  throw new AdminError(
    'POLICY_VIOLATION',
    `${loss.message} Nothing was changed. Review the change again, or add ${needed.join(', ')} to allowLoss.`,
  )
}
