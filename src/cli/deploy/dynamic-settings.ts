// Decides which settings "odradek apply" writes to the metadata log, where they need no restart and also reach a host that is away. Pure.
//
// Invariants:
// - A value is written only if all hosts are meant to have it, because it overrides every file.
// - Without its dynamic value, a broker falls back to the file that it started with. A removed setting is therefore written as its
//   default. A value is deleted only if the hosts are meant to differ, and after all of them run with their own.
// - A value from "config set --cluster" is an edit. It is overwritten only on request, and ignored unless the intent has the setting.
import type { ClusterDefaults } from '../../admin/broker-settings.ts'
import { type ClusterWideSetting, clusterWideSettings } from '../../config/cluster-wide.ts'
import type { ConfigLayer } from '../../config/primitives.ts'
import type { SettingChange } from './merge-settings.ts'

export interface HostSettings {
  readonly intended: ConfigLayer
  /** As a run last wrote them, and as the node uses them. Null if the host is away or new. */
  readonly installed: { readonly applied: ConfigLayer; readonly running: ConfigLayer } | null
  readonly isSelected: boolean
  /** The keys of the changes that a host that is away may lack. */
  readonly missedKeys: readonly string[]
}

/** The value that a run wrote for each key. While a write is unconfirmed, the earlier value comes first. */
export type WrittenValues = Readonly<Record<string, readonly string[]>>

export interface DynamicPlan {
  readonly writes: SettingChange[]
  readonly deletions: string[]
  /** The keys of the files that need no restart. */
  readonly coveredKeys: string[]
  /** `before` is the intended value. In a conflict, the intent changes the setting too. */
  readonly edits: (SettingChange & Pick<ClusterWideSetting, 'keys'> & { readonly isConflict: boolean })[]
  /** These keep their dynamic value until the cluster responds, or until a run includes the hosts that `--host` leaves out. */
  readonly postponed: string[]
  /** Also has an operator's values that equal the intended ones, or that this run discards. */
  readonly written: Record<string, readonly string[]>
  /** The edits that this run keeps or overwrites, as settings of a file. A rollback returns to them, because they were in effect. */
  readonly replaced: Map<string, string | null>
}

/** `live` is null if the cluster does not respond. */
export function planDynamicSettings(
  hosts: readonly HostSettings[],
  live: ClusterDefaults | null,
  written: WrittenValues,
  discardsEdits: boolean,
): DynamicPlan {
  const plan: DynamicPlan = {
    writes: [],
    deletions: [],
    coveredKeys: [],
    edits: [],
    postponed: [],
    written: { ...written },
    replaced: new Map(),
  }
  for (const { name, keys, valueIn } of clusterWideSettings) {
    const intended = [...new Set(hosts.map((it) => valueIn(it.intended)))]
    const wanted = intended.length === 1 ? (intended[0] ?? null) : null
    const lacking = (state: 'applied' | 'running') =>
      hosts.filter((it) => it.installed && valueIn(it.installed[state]) !== valueIn(it.intended))
    const own = written[name] ?? []
    if (live === null) {
      if (own.some((it) => it !== wanted)) plan.postponed.push(name)
      else if (own.length > 0) plan.coveredKeys.push(...keys)
      continue
    }
    const stored = live.values.has(name) ? valueIn(live.values) : null
    const applied = hosts.flatMap((it) => (it.installed === null ? [] : [it.installed.applied]))
    const unwritten = lacking('applied')
    const isChanged = unwritten.length > 0
    const isNamed = [...applied, ...hosts.map((it) => it.intended)].some((layer) => keys.some((it) => layer.has(it)))
    // With eligible leader replicas, the controller copies min.insync.replicas from its file.
    const isOwn = stored !== null && (own.includes(stored) || (isChanged && applied.some((it) => valueIn(it) === stored)))
    if (stored !== null && stored !== wanted && !isOwn) {
      if (isNamed) plan.edits.push({ name, keys, before: wanted, after: stored, isConflict: isChanged })
      if (!isNamed || !discardsEdits) {
        plan.coveredKeys.push(...keys)
        continue
      }
    }
    if (stored !== null && !isOwn && (isChanged || stored !== wanted))
      for (const it of keys) plan.replaced.set(it, it === name ? stored : null)
    if (stored !== null && isNamed && !own.includes(stored)) plan.written[name] = [...own, stored]
    const isMissed = hosts.some((host) => host.isSelected && keys.some((it) => host.missedKeys.includes(it)))
    const isTrial = unwritten.some((it) => !it.isSelected)
    const [outdated] = [...lacking('running'), ...unwritten].flatMap((it) => it.installed ?? [])
    if (wanted === null) {
      if (stored !== null) plan.deletions.push(name)
    } else if (stored !== null || ((outdated !== undefined || isMissed) && !isTrial && live.changeableKeys.has(name))) {
      plan.coveredKeys.push(...keys)
      if (stored === wanted) continue
      if (isTrial) plan.postponed.push(name)
      else plan.writes.push({ name, before: stored ?? (outdated ? valueIn(outdated.running) : null), after: wanted })
    }
  }
  return plan
}
