import type { TlsSettings } from '../base/tls-settings.ts'
import { hasAuthorizer } from './authorizer-configs.ts'
import type { ListenerAddress, Outcome } from './listeners.ts'
import { usesSasl } from './sasl-mechanisms.ts'
import type { ConsoleConfig, ServerConfig, SignOnConfig } from './server-config.ts'
import type { ServerValues } from './server-values.ts'
import { signOnKeys } from './tables/sign-on.ts'
import { tlsSettingsOf } from './tls-configs.ts'

export function consoleConfigOf(values: ServerValues): ConsoleConfig {
  return {
    isEnabled: values.boolean('odradek.console.enable'),
    isReadOnly: values.boolean('odradek.console.read.only'),
    allowsRemoteAnonymous: values.boolean('odradek.console.allow.remote.anonymous'),
    allowsPlaintextLogin: values.boolean('odradek.console.allow.plaintext.login'),
    allowedHosts: values.list('odradek.console.allowed.hosts'),
    publicHosts: values.list('odradek.http.public.hosts'),
    pathPrefix: `/${values.text('odradek.console.path.prefix') ?? ''}`.replace(/\/+(?=\/|$)/g, ''),
    listenerName: values.text('odradek.console.listener.name')?.toUpperCase() ?? null,
    sessionIdleMs: values.number('odradek.console.session.idle.ms'),
    sessionMaxMs: values.number('odradek.console.session.max.ms'),
    signOn: signOnConfigOf(values),
  }
}

function signOnConfigOf(values: ServerValues): SignOnConfig | null {
  const clientId = values.text(signOnKeys.clientId.name)
  if (clientId === null) return null
  return {
    clientId,
    clientSecret: values.text(signOnKeys.clientSecret.name),
    scope: values.text(signOnKeys.scope.name) ?? '',
    parameters: values.text(signOnKeys.parameters.name) ?? '',
    token: values.text(signOnKeys.token.name) === 'id' ? 'id' : 'access',
    sessionMs: values.number(signOnKeys.sessionMs.name),
    logoutUrl: values.text(signOnKeys.logoutUrl.name),
  }
}

/** Whether the node has an authorizer, or a broker listener that asks for a login or a certificate. */
export function restrictsClients(config: ServerConfig): boolean {
  const brokerListeners = config.listeners.filter((it) => !config.controllerListenerNames.includes(it.name))
  return hasAuthorizer(config) || brokerListeners.some((it) => usesSasl(it.protocol) || clientAuthOf(config, it) !== 'none')
}

function clientAuthOf(config: ServerConfig, listener: ListenerAddress): TlsSettings['clientAuth'] {
  return tlsSettingsOf(config.staticConfig, listener)?.clientAuth ?? 'none'
}

/**
 * The Kafka listener through which the console acts, or the reason why none is safe. If any broker listener restricts its clients, only a
 * SASL listener will do: another one would give console users the rights of ANONYMOUS, which an open inter-broker listener often has in full.
 */
export function consoleListenerOf(config: ServerConfig): Outcome<ListenerAddress> {
  if (!config.processRoles.includes('broker')) return { problem: 'This node is only a controller. Open the console of a broker.' }
  const all = config.listeners.filter((it) => config.advertisedListeners.some(({ name }) => name === it.name))
  const isRestricted = restrictsClients(config)
  const usable = isRestricted ? all.filter((it) => usesSasl(it.protocol) && clientAuthOf(config, it) !== 'required') : all
  const { listenerName } = config.console
  // Users have their credentials on a client listener. Without users, the inter-broker listener is the one that this node surely reaches.
  const preferred = usable.find((it) => (it.name === config.interBrokerListenerName) !== isRestricted) ?? usable[0]
  if (preferred === undefined) {
    const problem =
      'This broker restricts its clients with an authorizer or with client certificates, and has no listener on which console users can log in. ' +
      'Add a SASL listener that does not require a client certificate.'
    return { problem }
  }
  const value = listenerName === null ? preferred : usable.find((it) => it.name === listenerName)
  if (value !== undefined) return { value }
  return {
    problem: `The console cannot use listener ${listenerName}. Set odradek.console.listener.name to ${preferred.name}, or remove it.`,
  }
}

/** The HTTP listener presents the certificate of the console's Kafka listener, of another TLS listener, or of the `ssl.*` keys. */
export function httpsSettingsOf(config: ServerConfig): TlsSettings | undefined {
  const own = consoleListenerOf(config)
  const listeners = [...('value' in own ? [own.value] : []), ...config.listeners, { name: 'HTTP', protocol: 'SSL' } as const]
  return listeners.map((it) => tlsSettingsOf(config.staticConfig, it)).find((it) => it !== undefined && it.keystore !== null)
}

export const consoleClientId = 'odradek-console'
