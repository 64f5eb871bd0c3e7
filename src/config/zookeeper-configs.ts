import type { StoreFile, TlsSettings } from '../base/tls-settings.ts'
import type { JaasFileSource } from './jaas-lookup.ts'
import type { ReportProblem } from './primitives.ts'
import type { ZooKeeperConfig } from './server-config.ts'
import type { ServerValues } from './server-values.ts'
import { zookeeperRows } from './tables/zookeeper.ts'
import { obsoleteProtocols, storeTypes, tlsProtocols } from './tls-configs.ts'
import { findZooKeeperLogin, type ZooKeeperLogin } from './zookeeper-login.ts'

const enable = 'zookeeper.ssl.client.enable'
const socketName = 'zookeeper.clientCnxnSocket'
const plainSocket = 'org.apache.zookeeper.ClientCnxnSocketNIO'
const names = zookeeperRows.map((it) => it.name).filter((name) => name !== 'zookeeper.connect')
const typesByExtension: ReadonlyMap<string, string> = new Map([
  ['pem', 'PEM'],
  ['p12', 'PKCS12'],
  ['pfx', 'PKCS12'],
  ['jks', 'JKS'],
  ['bcfks', 'BCFKS'],
])

export function zookeeperOf(values: ServerValues, sasl?: ZooKeeperLogin): ZooKeeperConfig | null {
  const connect = values.text('zookeeper.connect')
  if (connect === null) return null
  const sessionTimeoutMs = values.number('zookeeper.session.timeout.ms')
  const user = values.text('odradek.zookeeper.digest.username')
  return {
    connect,
    sessionTimeoutMs,
    connectionTimeoutMs:
      values.text('zookeeper.connection.timeout.ms') === null ? sessionTimeoutMs : values.number('zookeeper.connection.timeout.ms'),
    digest: user === null ? null : `${user}:${values.text('odradek.zookeeper.digest.password') ?? ''}`,
    ...(sasl === undefined ? {} : { sasl }),
    tls: values.boolean(enable) ? tlsOf(values) : null,
  }
}

/** Only a warning, because a cluster that was started with this mistake has its metadata under that chroot. */
export function warnOfRepeatedChroot(values: ServerValues, warn: ReportProblem): void {
  const connect = values.text('zookeeper.connect') ?? ''
  const slash = connect.indexOf('/')
  if (slash === -1 || !connect.includes(',', slash)) return
  const chroot = connect.slice(slash)
  const corrected = connect.replaceAll(/\/[^,]*/g, '') + chroot.slice(0, chroot.indexOf(','))
  warn(
    'zookeeper.connect',
    `uses only ${connect.slice(0, slash)}, with the chroot "${chroot}". The chroot belongs once, after the last server: ${corrected}. ` +
      'A cluster that already has data must keep its chroot, so add the other servers before the first slash instead',
  )
}

/** An unusable login is an error only if znode ACLs depend on it, because the ensemble may admit the node without SASL. */
export function readZooKeeperLogin(
  values: ServerValues,
  jaasFile: JaasFileSource | null,
  report: ReportProblem,
  warn: ReportProblem,
): ZooKeeperLogin | undefined {
  if (jaasFile === null || values.text('zookeeper.connect') === null) return undefined
  const digestUser = 'odradek.zookeeper.digest.username'
  const isRequired = values.boolean('zookeeper.set.acl') && values.text(digestUser) === null
  const found = findZooKeeperLogin(jaasFile, isRequired)
  if ('login' in found) return found.login
  if (isRequired) report('zookeeper.set.acl', `needs a SASL login or ${digestUser}, but ${found.problem}`)
  else if (!found.isAbsent) warn('zookeeper.connect', `is used without SASL, because ${found.problem}`)
  return undefined
}

function tlsOf(values: ServerValues): TlsSettings {
  const keystore = storeOf(values, 'keystore')
  return {
    owner: 'the ZooKeeper client',
    keystore,
    keyPassword: { name: 'zookeeper.ssl.keystore.password', value: values.text('zookeeper.ssl.keystore.password') },
    truststore: storeOf(values, 'truststore'),
    protocols: tlsProtocols.filter((it) => protocolsOf(values).includes(it)),
    cipherSuites: { name: 'zookeeper.ssl.cipher.suites', value: [] },
    clientAuth: 'none',
    checksHostName: values.text('zookeeper.ssl.endpoint.identification.algorithm') !== null,
    trustsOwnIssuers: keystore?.type.value === 'PKCS12',
  }
}

function storeOf(values: ServerValues, kind: 'keystore' | 'truststore'): StoreFile | null {
  const prefix = `zookeeper.ssl.${kind}`
  const location = values.text(`${prefix}.location`)
  if (location === null) return null
  return {
    kind: 'file',
    type: { name: `${prefix}.type`, value: storeTypes.find((it) => it === typeOf(values, kind, location)) ?? 'PEM' },
    location: { name: `${prefix}.location`, value: location },
    password: { name: `${prefix}.password`, value: values.text(`${prefix}.password`) },
  }
}

/** Without an explicit type, the file extension decides, as in ZooKeeper's KeyStoreFileType. */
function typeOf(values: ServerValues, kind: 'keystore' | 'truststore', location: string): string | undefined {
  return values.text(`zookeeper.ssl.${kind}.type`)?.toUpperCase() ?? typesByExtension.get(location.split('.').at(-1)?.toLowerCase() ?? '')
}

/** Falls back to `zookeeper.ssl.protocol`, as Kafka does. Obsolete protocols beside current ones have no effect in Java either. */
function protocolsOf(values: ServerValues): readonly string[] {
  const listed = values.list('zookeeper.ssl.enabled.protocols')
  if (listed.length === 0) return [values.text('zookeeper.ssl.protocol') ?? '']
  const current = listed.filter((it) => !obsoleteProtocols.has(it))
  return current.length > 0 ? current : listed
}

export function isZooKeeperKey(name: string): boolean {
  return /^(?:odradek\.)?zookeeper\./.test(name)
}

export function checkZooKeeper(values: ServerValues, report: ReportProblem): void {
  if (values.text('zookeeper.connect') === null) return
  const [user, password] = ['odradek.zookeeper.digest.username', 'odradek.zookeeper.digest.password'] as const
  if ((values.text(user) === null) !== (values.text(password) === null)) report(user, `and ${password} must be set together`)
  if (values.text(user) !== null && !values.boolean('zookeeper.set.acl')) {
    report('zookeeper.set.acl', `must be true if ${user} is set`)
  }
  if (values.boolean(enable)) checkTls(values, report)
}

/** The keys that ask for TLS, although it is not enabled. */
export function unusedZooKeeperTlsKeys(values: ServerValues): readonly string[] {
  return values.boolean(enable) ? [] : names.filter((name) => name.startsWith('zookeeper.ssl.') && name !== enable && values.has(name))
}

/** Keys of Kafka 3.9 that restrict TLS connections and are not implemented, with the values that restrict nothing. */
const unsupportedTlsKeys: ReadonlyMap<string, RegExp> = new Map([
  ['zookeeper.ssl.cipher.suites', /^$/],
  ['zookeeper.ssl.crl.enable', /^(?:false)?$/i],
  ['zookeeper.ssl.ocsp.enable', /^(?:false)?$/i],
])

function checkTls(values: ServerValues, report: ReportProblem): void {
  if (values.text(socketName) === plainSocket) report(socketName, `selects the socket without TLS, but ${enable} is true; remove it`)
  for (const [name, unrestricted] of unsupportedTlsKeys) {
    if (!unrestricted.test(values.layer.get(name) ?? '')) report(name, 'is not supported, so the restriction would not apply; remove it')
  }
  checkStore(values, 'keystore', report)
  checkStore(values, 'truststore', report)
  const unknown = protocolsOf(values).find((it) => it !== 'TLSv1.2' && it !== 'TLSv1.3')
  if (unknown !== undefined) {
    const name = values.list('zookeeper.ssl.enabled.protocols').length > 0 ? 'zookeeper.ssl.enabled.protocols' : 'zookeeper.ssl.protocol'
    report(name, `contains ${unknown || 'an empty value'}; only TLSv1.2 and TLSv1.3 are supported`)
  }
}

function checkStore(values: ServerValues, kind: 'keystore' | 'truststore', report: ReportProblem): void {
  const location = values.text(`zookeeper.ssl.${kind}.location`)
  if (location === null) return
  const name = `zookeeper.ssl.${kind}.type`
  const type = typeOf(values, kind, location)
  const remedy = `use ${storeTypes.join(', ')}`
  if (type === undefined) report(name, `is not set and cannot be inferred from the extension of ${location}; ${remedy}`)
  else if (!storeTypes.some((it) => it === type)) report(name, `is ${type}, which is not supported; ${remedy}`)
}
