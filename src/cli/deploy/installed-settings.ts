// Compares the settings of a folder with those of the installed node. Pure.
import { mayBeSecret } from '../../admin/broker-settings.ts'
import { printable } from '../../base/log-text.ts'
import { diffSettings, type SettingChange } from './merge-settings.ts'

/** The folder's configuration as the host last received it. Its differences from the installed one are the edits made on the host. */
export const appliedName = 'applied.properties'

export interface SettingDifferences {
  /** The folder has changed these. `before` is the host's value. */
  readonly pending: readonly SettingChange[]
  /** Only the host has changed these. */
  readonly edits: readonly SettingChange[]
}

/** Release 0.5.0 recorded no `applied` text. Only a setting that the folder lacks then counts as an edit. */
export function compareSettings(applied: string | null, installed: string, folder: string): SettingDifferences {
  const changed = applied === null ? null : new Set(diffSettings(applied, folder).map((it) => it.name))
  const differences = diffSettings(installed, folder)
  const pending = differences.filter((it) => changed?.has(it.name) ?? it.after !== null)
  return { pending, edits: differences.filter((it) => !pending.includes(it)) }
}

export function differenceLines(title: string, changes: readonly SettingChange[]): string[] {
  const lines = changes.map(({ name, before, after }) => {
    const shown = (value: string | null): string => (value === null ? 'not set' : mayBeSecret(name) ? '(hidden)' : value)
    return printable(`  ${name}: ${shown(before)} on this host, ${shown(after)} in the folder`)
  })
  return lines.length === 0 ? [] : [title, ...lines]
}
