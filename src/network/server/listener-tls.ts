import type { Ports, TlsStores } from '../../base/ports.ts'
import type { TlsSettings } from '../../base/tls-settings.ts'
import { dialledControllerListener } from '../../config/node-security.ts'
import { derivedControllerListener } from '../../config/derived-controller-listener.ts'
import { mergeLayers, noLayer } from '../../config/layers.ts'
import { nodeListenerValues } from '../../config/node-listener-values.ts'
import type { ConfigLayer } from '../../config/primitives.ts'
import { parsePrincipalMapping, type PrincipalMapper } from '../../config/principal-mapping.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import { checkTls, type NamedListener, tlsSettingsOf } from '../../config/tls-configs.ts'
import { ResourceType } from '../../metadata/configs-image.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import { type ClusterView, tlsUseOf } from './tls-uses.ts'

export interface ListenerTls {
  readonly settings: TlsSettings
  /** Null on a SASL_SSL listener, where SASL determines the principal. */
  readonly userOf: PrincipalMapper | null
}

/** Undefined if the listener does not use TLS. */
export function listenerTlsOf(config: ServerConfig, bound: NamedListener): ListenerTls | undefined {
  // A derived controller listener has no settings of its own.
  const listener = bound.name === derivedControllerListener(config)?.name ? { ...bound, name: config.interBrokerListenerName } : bound
  const settings = tlsSettingsOf(config.staticConfig, listener)
  if (settings === undefined) return undefined
  if (listener.protocol !== 'SSL') return { settings, userOf: null }
  const mapping = parsePrincipalMapping(nodeListenerValues(config.staticConfig, listener.name).text('ssl.principal.mapping.rules') ?? '')
  return { settings, userOf: 'value' in mapping ? mapping.value : () => null }
}

interface TlsListener {
  readonly listener: NamedListener
  readonly initial: TlsSettings
}

/** The TLS listeners that a node binds or connects to. */
export function tlsListenersOf(config: ServerConfig): readonly TlsListener[] {
  const derived = derivedControllerListener(config)
  const listeners: NamedListener[] = config.listeners.filter((it) => it !== derived)
  if (!config.processRoles.includes('controller'))
    listeners.push(dialledControllerListener(config.staticConfig, config.controllerListenerNames))
  return listeners.flatMap((listener) => {
    const initial = tlsSettingsOf(config.staticConfig, listener)
    return initial === undefined ? [] : [{ listener, initial }]
  })
}

/** Makes `stores` refuse a change that would cut this node off. */
export function protectTlsListeners(stores: TlsStores, config: ServerConfig, cluster: ClusterView | null): void {
  for (const { listener, initial } of tlsListenersOf(config))
    stores.protect(initial, tlsUseOf(config, listener.name, listenerTlsOf(config, listener)?.userOf ?? null, cluster))
}

/**
 * Returns a function to call after each change of the metadata. It applies the node's dynamic settings to this thread's certificates.
 * The calls up to the first one with `isCaughtUp` replay the metadata from before the node's start.
 */
export function followerOfTlsSettings(
  { tlsStores: stores, log }: Pick<Ports, 'tlsStores' | 'log'>,
  config: ServerConfig,
  cluster: ClusterView,
): (image: ClusterImage, isCaughtUp: boolean) => void {
  const listeners = tlsListenersOf(config)
  if (stores === undefined || listeners.length === 0) return () => {}
  protectTlsListeners(stores, config, cluster)
  let applied: string | null = null
  let hasCaughtUp = false
  return (image, isCaughtUp) => {
    const method = hasCaughtUp ? 'update' : 'restore'
    hasCaughtUp ||= isCaughtUp
    const dynamicBroker = image.configs.of(ResourceType.BROKER, String(config.nodeId))
    const version = JSON.stringify([...dynamicBroker])
    if (version === applied) return
    applied = version
    const layer = layerOf(config, dynamicBroker)
    for (const { listener, initial } of listeners) {
      // A controller stores settings that no broker has validated.
      const problem = settingsProblem(layer, listener, initial)
      if (problem === null) stores[method](initial, tlsSettingsOf(layer, listener) ?? initial)
      else {
        stores.refuse(initial, problem)
        log.write('error', 'tls-reload-failed', `Ignoring the dynamic TLS settings of listener ${listener.name}. ${problem}.`)
      }
    }
  }
}

function settingsProblem(layer: ConfigLayer, listener: NamedListener, initial: TlsSettings): string | null {
  const problems: string[] = []
  checkTls(
    layer,
    listener,
    initial.keystore !== null,
    (name, message) => problems.push(`${name}: ${message}`),
    () => {},
  )
  return problems[0] ?? null
}

/** The reason to refuse a change of the dynamic per-broker configuration from `before` to `after`, or null. */
export async function tlsChangeProblem(
  stores: TlsStores | undefined,
  config: ServerConfig,
  before: ConfigLayer,
  after: ConfigLayer,
  altered: readonly string[],
): Promise<string | null> {
  const layer = layerOf(config, after)
  for (const { listener, initial } of tlsListenersOf(config)) {
    const next = tlsSettingsOf(layer, listener) ?? initial
    // A broken file must not block changes to other settings. Setting a store to its current value checks the file again.
    const isSame = JSON.stringify(next) === JSON.stringify(tlsSettingsOf(layerOf(config, before), listener))
    const locations = [next.keystore, next.truststore].map((store) => (store?.kind === 'file' ? store.location.name : ''))
    if (isSame && !locations.some((name) => altered.includes(name))) continue
    // A request must not be able to lift the restrictions on itself.
    const values = nodeListenerValues(config.staticConfig, listener.name)
    const rules = {
      allowsDnChanges: values.boolean('ssl.allow.dn.changes'),
      allowsSanChanges: values.boolean('ssl.allow.san.changes'),
    }
    const problem = settingsProblem(layer, listener, initial) ?? (await stores?.problemOf(initial, next, rules)) ?? null
    if (problem !== null) return `Validation of dynamic config update of listener ${listener.name} failed: ${problem}`
    // The metadata will not change, and the next poll would load the file anyway.
    if (isSame) stores?.update(initial, next)
  }
  return null
}

function layerOf({ staticConfig }: ServerConfig, dynamicBroker: ConfigLayer): ConfigLayer {
  return mergeLayers({ staticConfig, dynamicDefault: noLayer, dynamicBroker })
}
