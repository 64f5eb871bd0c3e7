// Decides which static settings a joining node takes over from the other nodes. Pure.
//
// A running broker's value counts. Its folder supplies the values that DescribeConfigs hides or has resolved.
import type { NodeId } from '../../base/units.ts'
import { withAdaptedDefaults } from '../../config/adapted-defaults.ts'
import { directoryKeys, isSensitive } from '../../config/config-key.ts'
import { dataSettingKeys } from '../../config/data-settings.ts'
import { brokerKey } from '../../config/layers.ts'
import { printable } from '../../base/log-text.ts'
import { memoryLimitKey, withMemoryDefaults } from '../../config/memory-plan.ts'
import type { ConfigLayer } from '../../config/primitives.ts'
import { isPerDirectory, serverBrokersKey } from '../../config/server-brokers.ts'
import { ServerValues } from '../../config/server-values.ts'
import { clusterWideSettings } from '../../config/cluster-wide.ts'
import type { NodeDescription } from './description.ts'
import { controllerListKey } from './host-folder.ts'
import type { SettingValues } from './merge-settings.ts'

/** A broker's static settings. A sensitive one is null. */
export type RunningSettings = ReadonlyMap<string, string | null>

export interface NodeSettings {
  readonly id: NodeId
  readonly generated: ConfigLayer
  readonly folder: ConfigLayer
  /** Null for a dedicated controller, and for a node that is down. */
  readonly running: RunningSettings | null
}

export interface CarriedSettings {
  /** The differences from the generated configuration. */
  readonly edits: SettingValues
  /** One sentence for each setting that the user must decide. It has no secret. */
  readonly problems: readonly string[]
}

const identityKeys = ['node.id', 'broker.id', 'process.roles', 'cordoned.log.dirs', 'controller.quorum.voters', controllerListKey]
const listenerKeys = ['listeners', 'advertised.listeners']
const addressKeys = [...listenerKeys, 'odradek.http.listener', 'odradek.schema.registry.listener']
const listenerNameKeys = ['listener.security.protocol.map', 'inter.broker.listener.name', 'controller.listener.names']

/** A null value is an absent setting. */
type Decision = { readonly value: string | null } | { readonly problem: string }

/** `nodes` includes the node that `node` replaces. `chosen` has the user's decisions. */
export function carriedSettings(
  node: NodeDescription,
  generated: ConfigLayer,
  nodes: readonly NodeSettings[],
  chosen: SettingValues,
): CarriedSettings {
  const old = nodes.find((it) => it.id === node.id)
  const peers = nodes.filter((it) => it !== old).map((it) => ({ ...it, running: it.running && asWritten(it.running, it.folder) }))
  const names = new Set(nodes.flatMap((it) => [...it.generated.keys(), ...it.folder.keys(), ...(it.running?.keys() ?? [])]))
  const edits = new Map(chosen)
  const problems = [...chosen.keys()].filter((it) => identityKeys.includes(it)).map((it) => `${it} cannot be chosen for a joining node.`)
  for (const name of names) {
    if (chosen.has(name) || identityKeys.includes(name)) continue
    const standard = generated.get(name) ?? null
    const decision = decide(name, standard, node, old, peers)
    if ('problem' in decision) problems.push(printable(`${name} ${decision.problem}.`))
    else if (decision.value !== standard) edits.set(name, decision.value)
  }
  return { edits, problems }
}

function decide(
  name: string,
  standard: string | null,
  node: NodeDescription,
  old: NodeSettings | undefined,
  peers: readonly NodeSettings[],
): Decision {
  const isBroker = node.roles.includes('broker')
  const own = old !== undefined && isEdited(old, name) ? { value: old.folder.get(name) ?? null } : null
  if (name === 'broker.rack') return own !== null && node.rack === node.replaced?.rack ? own : { value: standard }
  if (addressKeys.includes(name)) {
    if (own !== null) return node.replaced?.host === node.host ? own : { problem: `was edited for the old host: ${own.value ?? 'not set'}` }
    const extended = isBroker ? peers.find((it) => hasFurtherListener(it, name)) : undefined
    return extended === undefined ? { value: standard } : { problem: `has a further listener on node ${extended.id}` }
  }
  if (own !== null && !dataSettingKeys.includes(name)) return own
  if (directoryKeys.has(name) && !isBroker) return { value: standard }
  const isLayout = directoryKeys.has(name) || listenerNameKeys.includes(name)
  const sources = peers.filter((it) => (it.running === null ? isEdited(it, name) : !isLayout || hasGeneratedListeners(it)))
  return agreedValue(name, standard, own === null || old === undefined ? sources : [...sources, old])
}

function agreedValue(name: string, standard: string | null, sources: readonly NodeSettings[]): Decision {
  const values = []
  for (const source of sources) {
    const decision = valueOn(source, name)
    if ('problem' in decision) return decision
    // Generated values differ between roles.
    values.push({ id: source.id, value: decision.value === (source.generated.get(name) ?? null) ? standard : decision.value })
  }
  const groups = [...Map.groupBy(values, (it) => it.value)]
  if (groups.length <= 1) return values[0] ?? { value: standard }
  return {
    problem: `differs: ${groups.map(([value, on]) => `${shown(name, value)} on node ${on.map((it) => it.id).join(' and ')}`).join(', ')}`,
  }
}

function valueOn({ id, folder, running }: NodeSettings, name: string): Decision {
  const written = folder.get(name) ?? null
  if (running === null || written?.includes('${') === true) return { value: written }
  const value = running.get(name)
  if (value === null && written === null) return { problem: `is secret, so node ${id} does not report it, and its folder lacks it` }
  // Either the host was edited, or a change has not reached it yet. The wrong guess could delete records.
  if (written !== null && value !== null && value !== written && dataSettingKeys.includes(name))
    return { problem: `is ${shown(name, value ?? null)} on node ${id}, but ${shown(name, written)} in its folder` }
  return { value: value ?? written }
}

/** `deploy` changes a cluster-wide setting in the metadata log and in the files, so a broker's static value is outdated until it restarts. */
export function withAppliedValues(running: RunningSettings, folder: ConfigLayer, dynamic: ConfigLayer): RunningSettings {
  const applied = clusterWideSettings.flatMap(({ name, keys, valueIn }) =>
    dynamic.has(name) && valueIn(folder) === valueIn(dynamic) ? keys : [],
  )
  return new Map([...[...running].filter(([name]) => !applied.includes(name)), ...[...folder].filter(([name]) => applied.includes(name))])
}

/** Omits the values that the broker has derived from its machine or from other settings, and undoes `install --prefix`. */
function asWritten(running: RunningSettings, folder: ConfigLayer): RunningSettings {
  const known = [...running].flatMap(([name, value]) => (value === null ? [] : [[name, value] as const]))
  const isDerived = (name: string): boolean => {
    const others = new Map(known.filter(([other]) => other !== name))
    return (
      name === memoryLimitKey ||
      withMemoryDefaults(new ServerValues(withAdaptedDefaults(others)), others, () => {}).get(name) === running.get(name)
    )
  }
  // Such a broker reports only its own directory, and the number of brokers.
  const narrowed = isPerDirectory(folder) ? ['log.dirs', serverBrokersKey] : []
  const prefix = prefixOf(running, folder)
  const unprefixed = (value: string): string =>
    value
      .split(',')
      .map((it) => (it.startsWith(`${prefix}/`) ? it.slice(prefix.length) : it))
      .join(',')
  return new Map(
    [...running]
      .filter(([name]) => !narrowed.includes(name) && (folder.has(name) || !isDerived(name)))
      .map(([name, value]) => [name, value && unprefixed(value)]),
  )
}

/** A prefix moves the TLS files too, which distinguishes it from an edited data directory. */
function prefixOf(running: RunningSettings, folder: ConfigLayer): string {
  const name = folder.has('ssl.keystore.location') ? 'ssl.keystore.location' : 'log.dirs'
  const [actual = '', written = ''] = [running, folder].map((it) => it.get(name)?.split(',')[0])
  return written !== '' && actual.endsWith(written) ? actual.slice(0, -written.length) : ''
}

function isEdited({ generated, folder }: NodeSettings, name: string): boolean {
  return generated.get(name) !== folder.get(name)
}

/** False for a broker that was configured by hand. */
function hasGeneratedListeners({ running }: NodeSettings): boolean {
  return /\bINTERNAL:/i.test(running?.get('listeners') ?? '')
}

function hasFurtherListener(peer: NodeSettings, name: string): boolean {
  const count = (value: string | null | undefined): number => value?.match(/[^,]+/g)?.length ?? 0
  return hasGeneratedListeners(peer) && count(peer.running?.get(name)) > count(peer.generated.get(name))
}

function shown(name: string, value: string | null): string {
  const key = brokerKey(name)
  return value === null ? 'not set' : key === undefined || isSensitive(key) ? 'a secret' : value
}
