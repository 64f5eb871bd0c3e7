import type { TlsSettings } from '../base/tls-settings.ts'
import { derivedControllerListener } from './derived-controller-listener.ts'
import { parseProtocolMap, type SecurityProtocol } from './listeners.ts'
import type { SaslClientSettings } from './sasl-settings.ts'
import type { ConfigLayer, ServerConfig } from './server-config.ts'
import { ServerValues } from './server-values.ts'
import { type NamedListener, tlsSettingsOf } from './tls-configs.ts'

/** The security settings of outgoing connections. They are plain data, so they can be sent to another thread. */
export interface ClientSecurity {
  /** The subject of log lines, such as `listener INTERNAL`. */
  readonly owner: string
  readonly protocol: SecurityProtocol
  readonly tls: TlsSettings | undefined
  readonly sasl: SaslClientSettings | null
}

export const plaintext: ClientSecurity = { owner: 'client', protocol: 'PLAINTEXT', tls: undefined, sasl: null }

/** For replica fetchers, transaction markers and other requests to brokers. */
export function interBrokerSecurity(config: ServerConfig): ClientSecurity {
  const listener = config.listeners.find((it) => it.name === config.interBrokerListenerName)
  return listener === undefined ? plaintext : securityOf(config, listener, config.sasl.interBroker)
}

/** For all requests to controllers. */
export function controllerSecurity(config: ServerConfig): ClientSecurity {
  if (derivedControllerListener(config) !== undefined) return interBrokerSecurity(config)
  return securityOf(config, dialledControllerListener(config.staticConfig, config.controllerListenerNames), config.sasl.controller)
}

/** Nodes connect to the first controller listener. A broker-only node does not bind it, so only the map has its protocol. */
export function dialledControllerListener(layer: ConfigLayer, controllerListenerNames: readonly string[]): NamedListener {
  const [name = ''] = controllerListenerNames
  const protocols = parseProtocolMap(new ServerValues(layer).text('listener.security.protocol.map') ?? '')
  return { name, protocol: ('value' in protocols ? protocols.value.get(name) : undefined) ?? 'PLAINTEXT' }
}

function securityOf(config: ServerConfig, listener: NamedListener, sasl: SaslClientSettings | null): ClientSecurity {
  return { owner: `listener ${listener.name}`, protocol: listener.protocol, tls: tlsSettingsOf(config.staticConfig, listener), sasl }
}
