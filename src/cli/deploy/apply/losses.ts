// Counts the records that the changed settings of a run delete, and obtains the consent before the first host changes.
import { clusterSubject, type NamedLoss } from '../../../admin/loss/consent.ts'
import { isHarmless } from '../../../admin/loss/record-loss.ts'
import type { NodeId } from '../../../base/units.ts'
import { clusterWideSettings } from '../../../config/cluster-wide.ts'
import type { BrokerLayers } from '../../../config/layers.ts'
import { checkConsent, confirmLoss } from '../../cluster/confirm-loss.ts'
import { requestedValues } from '../intent.ts'
import { type SettingChange, settingsOf } from '../merge-settings.ts'
import type { Run } from './execute.ts'
import type { Survey, SurveyedStep } from './survey.ts'

/** Changes that are counted together. */
interface ChangeSet {
  /** Null for all brokers. */
  readonly id: NodeId | null
  readonly changes: readonly SettingChange[]
  readonly layer: keyof BrokerLayers
}

/**
 * A pipeline always passes `--yes`, so that flag accepts only the loss of a `--set` or `--unset` on the same command line.
 * Returns whether a person has confirmed a loss, and with it the `change`. No question may follow, because the count would grow meanwhile.
 */
export async function confirmLosses(
  { context, flags, cluster }: Run,
  plan: Survey,
  change: string | null,
  outcome: string,
): Promise<boolean> {
  const { dryRun = false, allowLoss } = flags
  const requested = requestedValues(flags)
  const files = plan.reached.map((it) => settingsOf(it.config))
  const isUnasked = ({ name }: SettingChange): boolean => {
    // The first synonym that has a value decides: log.retention.ms in a file overrides `--set log.retention.hours`.
    const synonyms = clusterWideSettings.find((it) => it.name === name)?.keys ?? [name]
    return !requested.has(synonyms.find((key) => requested.has(key) || files.some((it) => it.has(key))) ?? name)
  }
  const count = ({ id, changes, layer }: ChangeSet) => cluster.countLoss(id, changes, layer)
  const losses: (NamedLoss & { readonly set: ChangeSet })[] = []
  for (const set of changeSetsOf(plan)) {
    const loss = await count(set)
    if (isHarmless(loss)) continue
    if (dryRun) context.note(loss.message)
    const isAsked = (context.asks && !dryRun) || isHarmless(await count({ ...set, changes: set.changes.filter(isUnasked) }))
    losses.push({ subject: clusterSubject, loss, isAsked, set })
  }
  checkConsent(context, losses, { allowLoss, dryRun, outcome })
  if (dryRun) return false
  const question = `Accept this loss of records${change === null ? '' : `, and change ${change}`}?`
  for (const { subject, set } of losses) await confirmLoss(context, () => count(set), { subject, question, dryRun })
  return context.asks && losses.length > 0
}

function changeSetsOf(plan: Survey): ChangeSet[] {
  const { writes, deletions } = plan.dynamic
  const sets: ChangeSet[] = [{ id: null, changes: writes, layer: 'dynamicDefault' }]
  const brokers = plan.reached.filter((it) => it.node.roles.includes('broker') && it.action !== 'install')
  for (const { name, valueIn } of clusterWideSettings.filter((it) => deletions.includes(it.name)))
    for (const { node, config } of brokers)
      sets.push({ id: node.id, changes: [{ name, before: null, after: valueIn(settingsOf(config)) }], layer: 'dynamicDefault' })
  const selected = brokers.filter((it) => plan.steps.includes(it))
  // A count for all brokers would include one that keeps another value.
  const isShared = selected.length === brokers.length && new Set(selected.map((it) => JSON.stringify(staticChangesOf(it)))).size === 1
  for (const step of isShared ? selected.slice(0, 1) : selected)
    sets.push({ id: isShared ? null : step.node.id, changes: staticChangesOf(step), layer: 'staticConfig' })
  return sets
}

/** An edit on a host may take effect only with this restart. */
function staticChangesOf({ edits, settings, liveKeys }: SurveyedStep): SettingChange[] {
  return [...edits.filter(({ name }) => !settings.some((it) => it.name === name)), ...settings].filter((it) => !liveKeys.includes(it.name))
}
