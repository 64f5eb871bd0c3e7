// Configuration changes as the `topic` and `config` commands take and report them.
import { settingOf } from '../../client/arguments/values.ts'
import type { RecordLoss } from '../../admin/loss/record-loss.ts'
import { countSettingLoss, settingSubject } from '../../admin/loss/setting-loss.ts'
import { previewSettings, type SettingFinding } from '../../admin/setting-preview.ts'
import { unitProblem } from '../../config/value-units.ts'
import { type ConfigChange, type ResourceChanges, resourceLabel } from '../../network/client/configs.ts'
import { confirmLoss } from './confirm-loss.ts'
import { type Context, usageError } from './context.ts'

/** Parses `name=value` arguments. The value may contain `=` and `,`; brackets around it, which kafka-configs.sh needs, are removed. */
export function settingsOf(context: Context, texts: readonly string[]): Required<ConfigChange>[] {
  return texts.map((text) => {
    const [, name, written = ''] = /^\s*([^\s=]+)\s*=(.*)$/s.exec(text) ?? []
    if (name === undefined) throw usageError(`'${text}' has no value. Write name=value.`)
    const value = written.trim().replace(/^\[([^[\]]*)\]$/, '$1')
    const problem = unitProblem(name, value)
    if (problem !== null) context.note(problem)
    return settingOf(name, value)
  })
}

export function deletionsOf(names: readonly string[]): ConfigChange[] {
  return names.map((name) => {
    if (name.includes('=')) throw usageError(`Pass only the name of the property to delete: ${name.slice(0, name.indexOf('='))}.`)
    return { name, operation: 'delete' }
  })
}

/** Prints the findings of the changes, which must be valid. */
export async function warnOfSettings(context: Context, resource: ResourceChanges): Promise<SettingFinding[]> {
  const findings = await previewSettings(context.client, [resource])
  for (const { message } of findings) context.note(`Warning: ${message}`)
  return findings
}

/** Asks only if the changes, which must be valid, stop writes or delete records. */
export async function confirmSettings(context: Context, resource: ResourceChanges, dryRun: boolean): Promise<RecordLoss> {
  const findings = await warnOfSettings(context, resource)
  if (!dryRun && findings.some((it) => it.kind === 'stops-writes')) await context.confirm('Stop these writes?', { optional: true })
  const question = `Change the settings of ${resourceLabel(resource)}?`
  return confirmLoss(context, () => countSettingLoss(context.client, resource), {
    subject: settingSubject(resource),
    question,
    dryRun,
    onlyForLoss: true,
  })
}

/** Values are left out, because they may be passwords. */
export function changeLines(resource: ResourceChanges, dryRun: boolean): string[] {
  const [set, remove] = dryRun ? ['Would set', 'Would delete'] : ['Set', 'Deleted']
  return resource.changes.map(({ name, operation }) => `${operation === 'delete' ? remove : set} ${name} for ${resourceLabel(resource)}.`)
}
