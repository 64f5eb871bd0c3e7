// Describes a change of the intent by the values that it replaces, and undoes it. Pure.
import type { Release } from './hosts/host.ts'
import type { ClusterDescription } from './description.ts'
import { controllerListKey, generatedProperties } from './host-folder.ts'
import { configOf, type Intent, type Values, withFlags } from './intent.ts'
import { diffSettings, settingsOf, type SettingValues, withSettings } from './merge-settings.ts'

export interface Undo {
  /** The earlier value of each changed setting, by name and host. */
  readonly settings: Readonly<Record<string, Values>>
  /** Absent unless the release changed, and null if npm installed the earlier one. */
  readonly release?: Release | null | undefined
}

export interface Installed {
  readonly config: string
  readonly release: Release | null
}

export interface Baseline {
  /** The intent of the last run, if the hosts know it. */
  readonly intent: Intent | null
  /** Some hosts may lack that intent. Catching up with it is no new change. */
  readonly isUnfinished: boolean
  /** The reached hosts that are installed. */
  readonly hosts: ReadonlyMap<string, Installed>
  /** Values from the metadata log, which override the files. */
  readonly overrides?: SettingValues
}

/** The way back from `goal`. Null if it changes nothing. A value that all hosts already have, by whatever means, is no change. */
export function undoOf(description: ClusterDescription, goal: Intent, baseline: Baseline): Undo | null {
  const { intent, isUnfinished, hosts, overrides } = baseline
  const inEffect = (it: Installed): Installed => (overrides === undefined ? it : { ...it, config: withSettings(it.config, overrides) })
  const states = description.nodes.flatMap((node) => {
    const recorded = intent && { config: configOf(description, intent, node), release: intent.release }
    const present = hosts.get(node.host)
    const before = (isUnfinished ? recorded : null) ?? present ?? recorded
    const after = configOf(description, goal, node)
    return before === null ? [] : [{ host: node.host, before: inEffect(before), present: present && inEffect(present), after }]
  })
  const names = states.flatMap(({ before, present, after }) => {
    const pending = diffSettings(present?.config ?? after, after).map((it) => it.name)
    return diffSettings(before.config, after).flatMap(({ name }) => (name !== controllerListKey && pending.includes(name) ? name : []))
  })
  const isOther = (it: Installed | undefined) => it !== undefined && goal.release !== null && it.release?.digest !== goal.release.digest
  const upgraded = states.find((it) => isOther(it.before) && isOther(it.present))
  if (names.length === 0 && upgraded === undefined) return null
  const valuesOf = (name: string) => Object.fromEntries(states.map((it) => [it.host, settingsOf(it.before.config).get(name) ?? null]))
  return { settings: Object.fromEntries(names.map((it) => [it, valuesOf(it)])), ...(upgraded && { release: upgraded.before.release }) }
}

/** The value of most hosts becomes the cluster's, so it also reaches a host that has joined since. */
export function undone(description: ClusterDescription, from: Intent, undo: Undo | null): Intent {
  let intent = undo?.release === undefined ? from : { ...from, release: undo.release }
  for (const [name, byHost] of Object.entries(undo?.settings ?? {})) {
    if (!description.nodes.some((it) => Object.hasOwn(generatedProperties(description, it), name))) {
      const values = Object.values(byHost)
      const common = values.find((value) => values.filter((it) => it === value).length > values.length / 2) ?? null
      const { hosts, settings } = withFlags(description, intent, { unset: [name] }).intent
      intent = { ...intent, hosts, settings: common === null ? settings : { ...intent.settings, [name]: common } }
    }
    for (const [host, value] of Object.entries(byHost)) intent = withHostValues(description, intent, host, { [name]: value })
  }
  return intent
}

/** The host keeps only the values that it would not have anyway. */
export function withHostValues(description: ClusterDescription, intent: Intent, host: string, values: Values): Intent {
  const node = description.nodes.find((it) => it.host === host)
  if (node === undefined) return intent
  const { [host]: before, ...hosts } = intent.hosts
  const shared = settingsOf(configOf(description, { ...intent, hosts }, node))
  const own = Object.entries({ ...before, ...values }).filter(([name, value]) => !(name in values) || value !== (shared.get(name) ?? null))
  return { ...intent, hosts: own.length === 0 ? hosts : { ...hosts, [host]: Object.fromEntries(own) } }
}

/** The parts of `change` that return to their state before `earlier`. */
export function restoredParts(description: ClusterDescription, goal: Intent, change: Undo, earlier: Undo): string[] {
  const isRestored = (name: string): boolean =>
    description.nodes.some((node) => {
      const value = settingsOf(configOf(description, goal, node)).get(name) ?? null
      return value === earlier.settings[name]?.[node.host] && value !== change.settings[name]?.[node.host]
    })
  const isDowngrade = change.release !== undefined && earlier.release?.digest === goal.release?.digest
  return [...(isDowngrade ? ['the release'] : []), ...Object.keys(change.settings).filter(isRestored)]
}
