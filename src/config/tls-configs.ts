import type { ClientAuth, InlineStore, Setting, StoreFile, StoreType, TlsProtocol, TlsSettings } from '../base/tls-settings.ts'
import { ListenerValues } from './listener-values.ts'
import type { SecurityProtocol } from './listeners.ts'
import type { ConfigLayer, ReportProblem } from './primitives.ts'
import { parsePrincipalMapping } from './principal-mapping.ts'

export interface NamedListener {
  readonly name: string
  readonly protocol: SecurityProtocol
}

export const storeTypes: readonly StoreType[] = ['JKS', 'PKCS12', 'PEM']
export const tlsProtocols: readonly TlsProtocol[] = ['TLSv1.2', 'TLSv1.3']

export function usesTls(protocol: SecurityProtocol): boolean {
  return protocol === 'SSL' || protocol === 'SASL_SSL'
}

/**
 * The TLS settings of a listener, or undefined if it does not use TLS. As in Kafka, they apply both to the connections that the listener
 * accepts and to those that this node opens to the same listener of other nodes.
 */
export function tlsSettingsOf(layer: ConfigLayer, listener: NamedListener, report: ReportProblem = () => {}): TlsSettings | undefined {
  if (!usesTls(listener.protocol)) return undefined
  const values = new ListenerValues(layer, listener.name)
  return {
    owner: `listener ${listener.name}`,
    keystore: keystoreOf(values, report),
    keyPassword: settingOf(values, 'ssl.key.password'),
    truststore: truststoreOf(values, report),
    protocols: protocolsOf(values, report),
    cipherSuites: { name: values.sourceOf('ssl.cipher.suites'), value: values.list('ssl.cipher.suites') },
    clientAuth: clientAuthOf(values, listener.protocol),
    checksHostName: values.text('ssl.endpoint.identification.algorithm') !== null,
  }
}

function settingOf(values: ListenerValues, name: string): Setting<string | null> {
  return { name: values.sourceOf(name), value: values.text(name) }
}

function givenSetting(values: ListenerValues, name: string): Setting<string> | null {
  const value = values.text(name)
  return value === null ? null : { name: values.sourceOf(name), value }
}

/** The rules follow DefaultSslEngineFactory.createKeystore. */
function keystoreOf(values: ListenerValues, report: ReportProblem): StoreFile | InlineStore | null {
  const key = givenSetting(values, 'ssl.keystore.key')
  const certificates = givenSetting(values, 'ssl.keystore.certificate.chain')
  if (key !== null && certificates !== null) return inlineStore(values, 'keystore', { kind: 'inline', certificates, key }, report)
  if (key !== null) report(key.name, 'needs ssl.keystore.certificate.chain, the certificate of this key; set both')
  if (certificates !== null) report(certificates.name, 'needs ssl.keystore.key, the private key of this certificate; set both')
  const file = storeFile(values, 'keystore', report)
  if (file !== null && file.type.value !== 'PEM' && file.password.value === null) {
    report(file.password.name, `is required, because ${file.location.name} is a ${file.type.value} key store`)
  }
  return file
}

function truststoreOf(values: ListenerValues, report: ReportProblem): StoreFile | InlineStore | null {
  const certificates = givenSetting(values, 'ssl.truststore.certificates')
  if (certificates === null) return storeFile(values, 'truststore', report)
  return inlineStore(values, 'truststore', { kind: 'inline', certificates, key: null }, report)
}

function inlineStore(values: ListenerValues, kind: 'keystore' | 'truststore', store: InlineStore, report: ReportProblem): InlineStore {
  const location = givenSetting(values, `ssl.${kind}.location`)
  if (location !== null) report(location.name, `cannot be combined with ${store.certificates.name}; remove one of them`)
  if (values.text(`ssl.${kind}.type`)?.toUpperCase() !== 'PEM') {
    report(values.sourceOf(`ssl.${kind}.type`), `must be PEM, because ${store.certificates.name} is set`)
  }
  return store
}

function storeFile(values: ListenerValues, kind: 'keystore' | 'truststore', report: ReportProblem): StoreFile | null {
  const location = givenSetting(values, `ssl.${kind}.location`)
  if (location === null) return null
  const { name, value } = settingOf(values, `ssl.${kind}.type`)
  const type = storeTypes.find((it) => it === value?.toUpperCase())
  if (type === undefined) report(name, `is ${value ?? 'empty'}, which is not supported; use ${storeTypes.join(', ')}`)
  return { kind: 'file', type: { name, value: type ?? 'JKS' }, location, password: settingOf(values, `ssl.${kind}.password`) }
}

/** Java accepts the names of older protocols too, but its security policy disables them. */
export const obsoleteProtocols: ReadonlySet<string> = new Set(['TLSv1.1', 'TLSv1', 'SSLv3', 'SSLv2Hello'])

function protocolsOf(values: ListenerValues, report: ReportProblem): readonly TlsProtocol[] {
  const name = values.sourceOf('ssl.enabled.protocols')
  const listed = values.list('ssl.enabled.protocols')
  if (listed.length === 0) return tlsProtocols
  const enabled = tlsProtocols.filter((it) => listed.includes(it))
  const unknown = listed.find((item) => !obsoleteProtocols.has(item) && !enabled.some((it) => it === item))
  if (unknown !== undefined) report(name, `contains the unknown protocol ${unknown}; use ${tlsProtocols.join(', ')}`)
  else if (enabled.length === 0) report(name, `contains only obsolete protocols; add ${tlsProtocols.join(' or ')}`)
  return enabled
}

/** KIP-684: a SASL_SSL listener asks for client certificates only if `ssl.client.auth` has the prefix of that listener. */
function clientAuthOf(values: ListenerValues, protocol: SecurityProtocol): ClientAuth {
  if (protocol === 'SASL_SSL' && !values.isOverridden('ssl.client.auth')) return 'none'
  const value = values.text('ssl.client.auth')
  return value === 'required' || value === 'requested' ? value : 'none'
}

/** Settings that name Java code, with the values that ask for nothing beyond the built-in behaviour. */
const javaOnlyKeys: ReadonlyMap<string, RegExp> = new Map([
  ['ssl.engine.factory.class', /^org\.apache\.kafka\.common\.security\.ssl\.DefaultSslEngineFactory$/],
  ['ssl.provider', /^SunJSSE$/],
  ['ssl.keymanager.algorithm', /^(?:SunX509|NewSunX509|PKIX)$/i],
  ['ssl.trustmanager.algorithm', /^(?:SunX509|SunPKIX|PKIX|X\.?509)$/i],
  ['security.providers', /^$/],
])

/** Checks the TLS settings of a listener, without reading its files. `accepts` is false if this node only connects to it. */
export function checkTls(layer: ConfigLayer, listener: NamedListener, accepts: boolean, report: ReportProblem, warn: ReportProblem): void {
  // Kafka starts with any algorithm, because only outgoing connections use it.
  const settings = checkClientTls(layer, listener, report, (name, message) => warn(name, `${message}. Until then, host names are verified`))
  if (settings === undefined) return
  const values = new ListenerValues(layer, listener.name)
  if (accepts && settings.keystore === null) {
    const remedy = 'set it, or set ssl.keystore.key and ssl.keystore.certificate.chain'
    report(values.sourceOf('ssl.keystore.location'), `is required, because listener ${listener.name} uses ${listener.protocol}; ${remedy}`)
  }
  const mapping = parsePrincipalMapping(values.text('ssl.principal.mapping.rules') ?? '')
  const mapsPrincipals = accepts && listener.protocol === 'SSL'
  if ('problem' in mapping) (mapsPrincipals ? report : warn)(values.sourceOf('ssl.principal.mapping.rules'), mapping.problem)
}

/** The checks that clients share with nodes. They are apart, so that an application's bundle has no regular-expression compiler. */
export function checkClientTls(
  layer: ConfigLayer,
  listener: NamedListener,
  report: ReportProblem,
  onUnknownAlgorithm = report,
): TlsSettings | undefined {
  const settings = tlsSettingsOf(layer, listener, report)
  if (settings === undefined) return undefined
  const values = new ListenerValues(layer, listener.name)
  for (const [name, builtIn] of javaOnlyKeys) {
    const value = values.text(name)
    if (value !== null && !builtIn.test(value)) {
      report(values.sourceOf(name), `names ${value}, but Java classes and security providers cannot be loaded; remove it`, 'java-plugin')
    }
  }
  const algorithm = givenSetting(values, 'ssl.endpoint.identification.algorithm')
  if (algorithm !== null && !/^(?:https|ldaps?)$/i.test(algorithm.value)) {
    onUnknownAlgorithm(algorithm.name, `is ${algorithm.value}; use https, or an empty value to turn off host name verification`)
  }
  return settings
}
