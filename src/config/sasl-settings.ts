/** The SASL settings of a node, as plain data. The rules follow Kafka's ChannelBuilders and JaasContext. */
import type { Millis } from '../base/units.ts'
import { listenerOverride } from './broker-configs.ts'
import type { JaasEntry } from './jaas.ts'
import { type JaasFileSource, JaasLookup, loginModules, parseJaasSetting } from './jaas-lookup.ts'
import { listenerPrefix } from './listener-values.ts'
import { nodeListenerValues } from './node-listener-values.ts'
import { type Addresses, parseProtocolMap } from './listeners.ts'
import { type OAuthLoginSettings, oauthLoginSettings, type OAuthSources } from './oauth-settings.ts'
import { type OAuthValidatorSettings, oauthValidatorSettings } from './oauth-validator-settings.ts'
import type { ConfigLayer, ReportProblem, Role } from './primitives.ts'
import { mechanismProblem, type SaslMechanism, saslMechanisms, usesSasl } from './sasl-mechanisms.ts'
import type { ServerValues } from './server-values.ts'

/** One enabled mechanism of a listener. `sessionMsMax` is `connections.max.reauth.ms`, and 0 means no limit. */
export type SaslServerMechanism = { readonly sessionMsMax: Millis } & (
  | { readonly name: 'PLAIN'; readonly passwords: ReadonlyMap<string, string> }
  | { readonly name: 'SCRAM-SHA-256' | 'SCRAM-SHA-512' }
  | { readonly name: 'OAUTHBEARER'; readonly validator: OAuthValidatorSettings }
)

export interface SaslListenerSettings {
  readonly mechanisms: readonly SaslServerMechanism[]
  /** The largest frame during a login. */
  readonly frameBytesMax: number
  readonly failureDelayMs: Millis
  /** Set if the dynamic configuration of this listener is invalid. The other fields are then the last valid ones. */
  readonly rejectedUpdate?: string
}

/** The login of this node to other nodes. */
export type SaslClientSettings =
  | { readonly mechanism: 'PLAIN' | 'SCRAM-SHA-256' | 'SCRAM-SHA-512'; readonly username: string; readonly password: string }
  | ({ readonly mechanism: 'OAUTHBEARER' } & OAuthLoginSettings)
  /** A login that the cluster stores for the console. `actsAs` is the credential with which its user logged in. */
  | {
      readonly mechanism: 'ODRADEK-LOGIN'
      readonly username: string
      readonly password: string
      readonly actsAs: { readonly mechanism: SaslMechanism; readonly username: string }
    }
  /** A token that a console user supplied. */
  | { readonly mechanism: 'OAUTHBEARER'; readonly token: string }
  /** An application's callback. Unlike the others, it cannot be sent to another thread. */
  | { readonly mechanism: 'OAUTHBEARER'; readonly getToken: () => unknown }

export interface SaslSettings {
  /** The SASL listeners of this node, by name. */
  readonly listeners: ReadonlyMap<string, SaslListenerSettings>
  /** Null if the inter-broker listener does not use SASL. */
  readonly interBroker: SaslClientSettings | null
  /** Null if the first controller listener does not use SASL. */
  readonly controller: SaslClientSettings | null
  /** The JAAS file as it was at start-up, for dynamic updates. Null if it was not needed. */
  readonly jaasFile: ReturnType<JaasFileSource> | null
}

export interface SaslContext {
  /** Null for a tool that opens no connections, so it does not need the file. */
  readonly jaasFile: JaasFileSource | null
  readonly report: ReportProblem
  readonly warn: ReportProblem
  /** For a dynamic update: the mechanisms with which the listener started. */
  readonly staticMechanisms?: readonly SaslServerMechanism[]
}

export function readSaslSettings(values: ServerValues, roles: readonly Role[], addresses: Addresses, context: SaslContext): SaslSettings {
  const [report, warn] = [once(context.report), once(context.warn)]
  const reader = new SaslReader(values.layer, { ...context, report, warn })
  const { listeners, interBrokerListenerName, controllerListenerNames } = addresses
  const isDerived = (name: string): boolean =>
    controllerListenerNames.includes(name) && values.list('controller.listener.names').length === 0
  // The controller listener that a ZooKeeper configuration lacks is secured like the inter-broker listener.
  const prefixOf = (name: string): string => (isDerived(name) ? interBrokerListenerName : name)
  const protocolMap = parseProtocolMap(values.text('listener.security.protocol.map') ?? '')
  const isSasl = (name: string): boolean =>
    usesSasl(('value' in protocolMap ? protocolMap.value.get(prefixOf(name)) : undefined) ?? 'PLAINTEXT')
  const bound = new Map(listeners.filter((it) => usesSasl(it.protocol)).map(({ name }) => [name, reader.listener(prefixOf(name))]))
  const isBroker = roles.includes('broker')
  // Like Kafka, a node starts without a login that a cluster of one node does not need.
  const interBroker =
    isBroker && bound.has(interBrokerListenerName)
      ? reader.client(interBrokerListenerName, 'sasl.mechanism.inter.broker.protocol', { onDisabled: report, onNoLogin: warn })
      : null
  const [controllerListener = ''] = controllerListenerNames
  const controllerKey = `sasl.mechanism.${isDerived(controllerListener) ? 'inter.broker' : 'controller'}.protocol`
  const onProblem = isBroker ? report : warn
  const controller = isSasl(controllerListener)
    ? reader.client(prefixOf(controllerListener), controllerKey, {
        onDisabled: bound.has(controllerListener) ? onProblem : () => {},
        onNoLogin: onProblem,
      })
    : null
  refuseUnsupported(values, addresses, report)
  if (bound.size > 0) warnAboutUnusedJaas(values.layer, warn)
  return { listeners: bound, interBroker, controller, jaasFile: reader.jaas.file }
}

/** Several listeners and mechanisms may share a setting. */
function once(report: ReportProblem): ReportProblem {
  const seen = new Set<string>()
  return (name, message, reason) => {
    if (!seen.has(`${name} ${message}`)) report(name, message, reason)
    seen.add(`${name} ${message}`)
  }
}

/** oauth-settings.ts checks their values. */
const oauthHandlerKeys: ReadonlySet<string> = new Set(['sasl.server.callback.handler.class', 'sasl.login.callback.handler.class'])
const mechanismKeys: ReadonlySet<string> = new Set(['sasl.jaas.config', 'connections.max.reauth.ms'])
const listenerKeys: ReadonlySet<string> = new Set([
  ...mechanismKeys,
  'sasl.enabled.mechanisms',
  'sasl.server.max.receive.size',
  'sasl.mechanism.inter.broker.protocol',
  'sasl.mechanism.controller.protocol',
  'connection.failed.authentication.delay.ms',
])

/** Whether SASL listeners read this key with its listener prefix and, if it has one, its mechanism prefix. */
export function isListenerSaslKey(name: string): boolean {
  const { listener = '', name: key = '' } = listenerOverride(name) ?? {}
  if (/^(?:odradek\.)?sasl\.(?:oauthbearer|login)\./.test(key) || oauthHandlerKeys.has(key))
    return name === listenerPrefix(listener) + key || name === listenerPrefix(listener, 'OAUTHBEARER') + key
  if (name === listenerPrefix(listener) + key) return listenerKeys.has(key)
  return mechanismKeys.has(key) && saslMechanisms.some((it) => name === listenerPrefix(listener, it) + key)
}

/** The keys that a running listener takes from the dynamic configuration. They cannot name a file, a URL or code to load. */
export function isDynamicSaslKey(name: string): boolean {
  if (name === 'sasl.enabled.mechanisms') return true
  return isListenerSaslKey(name) && /\.sasl\.(?:enabled\.mechanisms|jaas\.config)$/.test(name)
}

/** Applies the dynamic per-broker configuration to the listeners. The node's own logins do not change until it restarts. */
export function reconfiguredSasl(
  settings: SaslSettings,
  staticConfig: ConfigLayer,
  dynamic: ConfigLayer,
  inUse: SaslSettings,
): SaslSettings {
  const updates = [...dynamic].filter(([name]) => isDynamicSaslKey(name))
  const listeners = new Map(settings.listeners)
  for (const [listener, current] of settings.listeners) {
    const own = updates.filter(([name]) => (listenerOverride(name)?.listener ?? listener.toLowerCase()) === listener.toLowerCase())
    if (own.length === 0) continue
    const problems: string[] = []
    const reader = new SaslReader(new Map([...staticConfig, ...own]), {
      jaasFile: () => settings.jaasFile ?? { problem: 'the node started without a JAAS file' },
      report: (name, message) => problems.push(`${name} ${message}`),
      warn: () => {},
      staticMechanisms: current.mechanisms,
    })
    const updated = reader.listener(listener)
    listeners.set(
      listener,
      problems[0] === undefined ? updated : { ...(inUse.listeners.get(listener) ?? current), rejectedUpdate: problems[0] },
    )
  }
  return { ...settings, listeners }
}

/** Checks a dynamic value before it is stored. Returns null, or the message for the client. */
export function saslUpdateProblem(name: string, value: string): string | null {
  if (listenerOverride(name)?.name !== 'sasl.jaas.config') return null
  const parsed = parseJaasSetting(value)
  return 'problem' in parsed ? `${name} ${parsed.problem}` : null
}

const clientHandlerKey = 'sasl.client.callback.handler.class'

/** Settings that name Java code, with the classes whose behaviour is built in. */
const builtInClasses: ReadonlyMap<string, RegExp> = new Map([
  ['sasl.server.callback.handler.class', /^org\.apache\.kafka\.common\.security\.\w+\.internals\.(?:Plain|Scram)ServerCallbackHandler$/],
  [clientHandlerKey, /^org\.apache\.kafka\.common\.security\.authenticator\.SaslClientCallbackHandler$/],
  [
    'sasl.login.callback.handler.class',
    /^org\.apache\.kafka\.common\.security\.authenticator\.AbstractLogin\$DefaultLoginCallbackHandler$/,
  ],
  ['sasl.login.class', /^org\.apache\.kafka\.common\.security\.authenticator\.DefaultLogin$/],
])

class SaslReader {
  readonly jaas: JaasLookup
  private readonly layer: ConfigLayer
  private readonly context: SaslContext

  constructor(layer: ConfigLayer, context: SaslContext) {
    this.layer = layer
    this.context = context
    this.jaas = new JaasLookup(layer, context.jaasFile, context.report)
  }

  listener(listener: string): SaslListenerSettings {
    const values = nodeListenerValues(this.layer, listener)
    const key = 'sasl.enabled.mechanisms'
    const names = [...new Set(values.list(key))]
    if (!values.has(key) || names.length === 0) {
      const state = values.has(key) ? 'is empty' : 'is not set, and its default GSSAPI (Kerberos) is not supported'
      this.context.report(
        values.sourceOf(key),
        `${state}; listener ${listener} needs one or more of ${saslMechanisms.join(', ')}`,
        values.has(key) ? undefined : 'kerberos',
      )
    }
    const mechanisms = (values.has(key) ? names : []).flatMap((name) => {
      const mechanism = this.supported(name, values.sourceOf(key), 'contains')
      return mechanism === undefined ? [] : (this.serverMechanism(listener, mechanism) ?? [])
    })
    return {
      mechanisms,
      frameBytesMax: values.number('sasl.server.max.receive.size'),
      failureDelayMs: values.number('connection.failed.authentication.delay.ms'),
    }
  }

  /** `key` names the mechanism. */
  client(listener: string, key: string, on: { onDisabled: ReportProblem; onNoLogin: ReportProblem }): SaslClientSettings | null {
    const values = nodeListenerValues(this.layer, listener)
    if (!values.has(key)) {
      const remedy = `listener ${listener} uses SASL, so set it to one of ${saslMechanisms.join(', ')}`
      this.context.report(key, `is not set, and its default GSSAPI (Kerberos) is not supported; ${remedy}`, 'kerberos')
      return null
    }
    const mechanism = this.supported(values.text(key) ?? '', values.sourceOf(key), 'is')
    if (mechanism === undefined) return null
    if (!values.list('sasl.enabled.mechanisms').includes(mechanism)) {
      const enabledKey = values.sourceOf('sasl.enabled.mechanisms')
      on.onDisabled(values.sourceOf(key), `is ${mechanism}, which listener ${listener} does not enable; add it to ${enabledKey}`)
    }
    return this.clientSettings(listener, mechanism, on.onNoLogin)
  }

  private supported(name: string, key: string, verb: string): SaslMechanism | undefined {
    const problem = mechanismProblem(name)
    if (problem !== null) this.context.report(key, `${verb} ${name}, ${problem}`, name === 'GSSAPI' ? 'kerberos' : undefined)
    return saslMechanisms.find((it) => it === name)
  }

  private serverMechanism(listener: string, name: SaslMechanism): SaslServerMechanism | undefined {
    const values = nodeListenerValues(this.layer, listener, name)
    const sessionMsMax = Math.max(0, values.number('connections.max.reauth.ms'))
    this.checkClasses(listener, name, 'server')
    if (name === 'OAUTHBEARER') return this.oauthMechanism(listener, sessionMsMax)
    const found = this.jaas.find(listener, name)
    if (found === null) return undefined
    if (name !== 'PLAIN') return { name, sessionMsMax }
    const passwords = plainPasswords(found.entries)
    if (passwords.size === 0) {
      const remedy = `add user_<name>="<password>" to the entry of ${loginModules.plain}`
      this.context.warn(found.key, `${found.where}has no PLAIN users, so nobody can log in to ${listener} with PLAIN; ${remedy}`)
    }
    return { name, sessionMsMax, passwords }
  }

  /** As in Java, the first entry with a user name supplies the login, whichever of the two modules it names. */
  private clientSettings(listener: string, mechanism: SaslMechanism, onNoLogin: ReportProblem): SaslClientSettings | null {
    this.checkClasses(listener, mechanism, 'client')
    if (mechanism === 'OAUTHBEARER') {
      const sources = this.oauthSources(listener)
      return sources === null ? null : { mechanism, ...oauthLoginSettings(sources) }
    }
    const found = this.jaas.find(listener, mechanism)
    if (found === null) return null
    const options = found.entries.find((it) => it.options.has('username'))?.options
    const [username = '', password = ''] = [options?.get('username'), options?.get('password')]
    if (username === '' || password === '') {
      const remedy = 'add username="<name>" password="<password>"'
      onNoLogin(found.key, `${found.where}has no login with which this node can connect to listener ${listener}; ${remedy}`)
    }
    return { mechanism, username, password }
  }

  /** Its settings name URLs and files, so they never come from a dynamic update. */
  private oauthMechanism(listener: string, sessionMsMax: Millis): SaslServerMechanism | undefined {
    const { staticMechanisms, report } = this.context
    if (staticMechanisms !== undefined) {
      const found = staticMechanisms.find((it) => it.name === 'OAUTHBEARER')
      if (found === undefined) report('sasl.enabled.mechanisms', 'adds OAUTHBEARER, which needs a restart; enable it in server.properties')
      return found
    }
    const sources = this.oauthSources(listener)
    return sources === null ? undefined : { name: 'OAUTHBEARER', sessionMsMax, validator: oauthValidatorSettings(listener, sources) }
  }

  private oauthSources(listener: string): OAuthSources | null {
    const { jaasFile, report } = this.context
    const entries = this.jaas.find(listener, 'OAUTHBEARER')?.entries ?? []
    const entry = entries.find((it) => it.loginModule === loginModules.oauthBearer) ?? entries[0]
    if (entry === undefined) return null
    const systemProperties = jaasFile === null ? null : (jaasFile.systemProperties ?? new Map<string, string>())
    return { values: nodeListenerValues(this.layer, listener, 'OAUTHBEARER'), entry, systemProperties, report }
  }

  /** Refuses the classes that Kafka would run for this side of a login, and warns of the others. */
  private checkClasses(listener: string, mechanism: SaslMechanism, side: 'client' | 'server'): void {
    const values = nodeListenerValues(this.layer, listener, mechanism)
    for (const [key, builtIn] of builtInClasses) {
      if (mechanism === 'OAUTHBEARER' && oauthHandlerKeys.has(key)) continue
      const name = values.text(key)
      if (name === null || builtIn.test(name)) continue
      const source = values.sourceOf(key)
      // Kafka reads the keys other than the client's only with the prefix of a mechanism (SaslChannelBuilder, LoginManager).
      const isRun = key === clientHandlerKey ? side === 'client' : source === listenerPrefix(listener, mechanism) + key
      if (!isRun) {
        this.context.warn(source, `has no effect on ${mechanism} logins to listener ${listener}, as in Kafka`)
        continue
      }
      const remedy = 'remove it, and define users in the JAAS entry (PLAIN) or with "odradek user create" (SCRAM)'
      this.context.report(source, `names ${name}, but Java classes cannot be loaded; ${remedy}`, 'java-plugin')
    }
  }
}

/** The first entry that defines a user wins (JaasContext.configEntryOption). */
function plainPasswords(entries: readonly JaasEntry[]): ReadonlyMap<string, string> {
  const options = entries.filter((it) => it.loginModule === loginModules.plain).flatMap((it) => [...it.options])
  return new Map(
    options.flatMap(([name, value]) => (name.startsWith('user_') ? [[name.slice('user_'.length), value] as const] : [])).reverse(),
  )
}

const defaultPrincipalBuilder = 'org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder'

/** These settings change nothing on a node without authentication and authorization, so only a secured node refuses them. */
function refuseUnsupported(values: ServerValues, { listeners }: Addresses, report: ReportProblem): void {
  const secured = listeners.filter((it) => it.protocol !== 'PLAINTEXT')
  if (secured.length > 0 && values.text('delegation.token.secret.key') !== null) {
    report('delegation.token.secret.key', 'enables delegation tokens, which are not supported; remove it, and use SCRAM or OAUTHBEARER')
  }
  const key = 'principal.builder.class'
  for (const listener of values.text('authorizer.class.name') === null ? secured : listeners) {
    const own = nodeListenerValues(values.layer, listener.name)
    const name = own.text(key) ?? defaultPrincipalBuilder
    if (name === defaultPrincipalBuilder) continue
    report(
      own.sourceOf(key),
      `names ${name}, but Java classes cannot be loaded; remove it, and use ssl.principal.mapping.rules for certificates`,
      'java-plugin',
    )
  }
}

function warnAboutUnusedJaas(layer: ConfigLayer, warn: ReportProblem): void {
  for (const name of layer.keys()) {
    if (!/^(?:listener\.name\.[^.]+\.)?sasl\.jaas\.config$/.test(name)) continue
    warn(name, 'is ignored, as in Kafka; name the listener and the mechanism, as in listener.name.sasl_ssl.plain.sasl.jaas.config')
  }
}
