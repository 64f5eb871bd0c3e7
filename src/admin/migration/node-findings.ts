/** Rebuilds a node's `server.properties` from DescribeConfigs, and passes it to the parser of a real start. */
import { boundAtStart, ResourceType } from '../../config/alter.ts'
import { brokerConfigs, isPluginConfig, listenerOverride } from '../../config/broker-configs.ts'
import { type ConfigKey, isSensitive } from '../../config/config-key.ts'
import { takesEffect } from '../../config/ineffective-configs.ts'
import { loginModules } from '../../config/jaas-lookup.ts'
import { brokerKey } from '../../config/layers.ts'
import { listenerPrefix } from '../../config/listener-values.ts'
import { parseServerConfig } from '../../config/parse-server-config.ts'
import type { ConfigLayer, ConfigProblem, ProblemReason } from '../../config/primitives.ts'
import type { ParsedServerConfig } from '../../config/server-config.ts'
import { canonical, parseValue } from '../../config/values.ts'
import { isZooKeeperKey } from '../../config/zookeeper-configs.ts'
import { finding, type MigrationFinding } from './findings.ts'
import type { NodeSettings, Settings } from './stored-settings.ts'

const securityKey = /^(?:listener\.name\.|(?:ssl|sasl|security|authorizer|principal)\.)/
/** Keys without effect that load Java code, beside those that the parser warns about itself. */
const reporterKeys: ReadonlySet<string> = new Set(['metric.reporters', 'kafka.metrics.reporters'])

/** A problem gets the first category whose code is its reason, or whose `keys` match. */
const categories: readonly { code: ProblemReason | 'delegation-tokens' | 'security'; keys?: RegExp; remedy: string }[] = [
  {
    code: 'kerberos',
    remedy: 'On Kafka, move clients and nodes to SCRAM, OAUTHBEARER or client certificates. Then remove GSSAPI from every listener.',
  },
  {
    code: 'delegation-tokens',
    keys: /^delegation\.token\./,
    remedy: 'On Kafka, move the clients that use tokens to SCRAM or OAUTHBEARER, expire the tokens, and remove the key.',
  },
  {
    code: 'tiered-storage',
    remedy: 'On Kafka, turn off tiered storage for every topic. Then remove the setting.',
  },
  {
    code: 'java-plugin',
    remedy: 'Remove the plug-in on Kafka first, and check that the cluster works without it.',
  },
  { code: 'security', keys: securityKey, remedy: 'Change the setting on Kafka first, and check that clients still connect.' },
]
const otherCategory = { code: 'setting', remedy: 'Correct server.properties before Odradek starts with it.' }

/** The findings have no node id yet, so that equal ones of several nodes can be merged. */
export function* nodeFindings(settings: NodeSettings): Iterable<MigrationFinding> {
  const { file, dynamicDefault, dynamicBroker } = settings
  const parsed = parse(file)
  // A dynamic value can enable Kerberos or a plug-in too.
  const effective = parse(new Map([...file, ...dynamicDefault, ...dynamicBroker]))
  const problems = [parsed, effective].flatMap((it) => ('problems' in it ? it.problems : []))
  yield* problems.map((it) => settingFinding('blocker', it))
  const unused: string[] = []
  for (const warning of parsed.warnings.filter(({ name }) => file.has(name) && !problems.some((it) => it.name === name))) {
    if (warning.reason !== 'no-effect') yield settingFinding('warning', warning)
    else if (!warning.name.startsWith('config.providers.')) unused.push(warning.name)
  }
  for (const [name, layer] of [
    ['', dynamicDefault],
    ['0', dynamicBroker],
  ] as const) {
    for (const [key, value] of layer) {
      if (!boundAtStart.has(key) && takesEffect({ type: ResourceType.BROKER, name }, key)) continue
      if (value !== null && value === file.get(key)) continue
      if (brokerKey(key)?.acted === true) yield ignoredDynamicValue(key)
      else unused.push(key)
    }
  }
  yield* reporters(settings)
  if (unused.length > 0) {
    const keys = [...new Set(unused)].sort()
    yield finding(
      'note',
      'no-effect',
      keys,
      `These settings have no effect in Odradek: ${keys.join(', ')}.`,
      'Keep them for a return to Kafka.',
    )
  }
  yield* changedDefaults(settings, 'config' in parsed ? parsed.config.staticConfig : new Map())
  yield* hiddenValues(settings)
}

function settingFinding(level: 'blocker' | 'warning', { name, message, reason }: ConfigProblem): MigrationFinding {
  const text = `${name} ${message}`
  const { code, remedy } = categories.find((it) => it.code === reason || it.keys?.test(name)) ?? otherCategory
  return finding(level, code, [name], /[.?]$/.test(text) ? text : `${text}.`, remedy)
}

function parse(settings: Settings): ParsedServerConfig {
  const values = new Map<string, string>()
  for (const [name, value] of settings) {
    const known = value ?? placeholderFor(name)
    if (known !== null) values.set(name, known)
  }
  // Without a JAAS entry, the parser skips the other OAUTHBEARER settings of a listener.
  const listeners = `${values.get('listeners') ?? ''},${values.get('controller.listener.names') ?? ''}`.split(',')
  for (const listener of listeners.map((it) => it.replace(/:.*/, '').trim()).filter((it) => it !== '')) {
    const entry = `${loginModules.oauthBearer} required clientId="hidden" clientSecret="hidden";`
    values.set(`${listenerPrefix(listener, 'OAUTHBEARER')}sasl.jaas.config`, entry)
  }
  return parseServerConfig(
    [...values].map(([name, value]) => ({ name, value, line: 0 })),
    null,
  )
}

/** A valid value in place of a hidden one, so that rules about the presence of a key apply. Null leaves the key out. */
function placeholderFor(name: string): string | null {
  if (name === 'super.users') return 'User:hidden'
  if (name === 'allow.everyone.if.no.acl.found') return 'false'
  const key = brokerKey(name)
  return key === undefined || (isSensitive(key) && key.name !== 'sasl.jaas.config') ? 'hidden' : null
}

/** Odradek reads these keys only from the file. For listeners and logins, the file's value would lock clients out or drop protection. */
function ignoredDynamicValue(key: string): MigrationFinding {
  const isVital = boundAtStart.has(key) || key === 'advertised.listeners' || securityKey.test(listenerOverride(key)?.name ?? key)
  const remedy =
    key === 'unclean.leader.election.enable'
      ? 'Set it for the cluster or for topics.'
      : 'Put the value in server.properties, restart the node, and delete the dynamic value.'
  return finding(isVital ? 'blocker' : 'warning', 'dynamic-setting', [key], `Odradek ignores the dynamic value of ${key}.`, remedy)
}

function* reporters({ file, dynamicDefault, dynamicBroker, defaults }: NodeSettings): Iterable<MigrationFinding> {
  const remedy = 'Set odradek.http.listener, and collect the Prometheus metrics.'
  const all = new Map([...defaults, ...file, ...dynamicDefault, ...dynamicBroker])
  // Before 4.0, Kafka adds the JMX reporter through a key of its own.
  if (all.get('metric.reporters')?.includes('JmxReporter') === true || all.get('auto.include.jmx.reporter') === 'true')
    yield finding('note', 'jmx', [], 'Odradek has no JMX, so monitoring that reads it stops.', remedy)
  for (const key of reporterKeys) {
    const listed = (all.get(key) ?? '').split(',').map((it) => it.trim())
    const classes = listed.filter((it) => it !== '' && it !== brokerConfigs.get(key)?.kafkaDefault)
    if (classes.length === 0) continue
    const message = `${key} names ${classes.join(', ')}, but Java classes cannot be loaded, so no metrics are sent there.`
    yield finding('warning', 'java-plugin', [key], message, remedy)
  }
}

/** Compares with the defaults that the node reports, because they also differ between Kafka releases. */
function* changedDefaults({ defaults }: NodeSettings, adapted: ConfigLayer): Iterable<MigrationFinding> {
  for (const [name, theirs] of [...defaults].sort(([a], [b]) => (a < b ? -1 : 1))) {
    const key = brokerConfigs.get(name)
    if (key === undefined || !key.acted || theirs === null) continue
    // Kafka 3.9 lists the ZooKeeper keys in KRaft mode too, and names the same default assignors by their classes.
    if (isZooKeeperKey(name) || name === 'group.consumer.assignors') continue
    const ours = adapted.get(name) ?? key.default ?? ''
    if (normalized(key, ours) === normalized(key, theirs)) continue
    const message = `The default of ${name} changes from ${theirs || 'empty'} to ${ours || 'empty'}. ${key.because ?? 'Odradek follows Kafka 4.4.'}`
    const remedy =
      key.because === undefined
        ? `To keep the current value, set ${name}=${theirs}.`
        : 'Set the key if the new value does not fit your load.'
    yield finding(key.because === undefined ? 'warning' : 'note', 'default-differs', [name], message, remedy)
  }
}

function normalized(key: ConfigKey, text: string): string {
  const parsed = parseValue(key, text)
  return 'value' in parsed ? canonical(parsed.value, key.type) : text
}

function* hiddenValues({ file, dynamicDefault, dynamicBroker, defaults }: NodeSettings): Iterable<MigrationFinding> {
  const all = new Map([...file, ...dynamicDefault, ...dynamicBroker])
  const matters = (name: string): boolean => brokerKey(name) !== undefined || isPluginConfig(name) || placeholderFor(name) !== 'hidden'
  const keys = [...all].flatMap(([name, value]) => (value === null && matters(name) ? [name] : [])).sort()
  const remedy = "Run 'odradek config check server.properties' on the node, with the KAFKA_OPTS of its service."
  if (keys.length > 0) yield finding('unchecked', 'hidden-values', keys, `The node hides the values of ${keys.join(', ')}.`, remedy)
  const hasSasl = [...all.keys()].some((name) => name.includes('sasl.'))
  const hasStores = [...all, ...defaults].some(([name, value]) => /ssl\.(?:key|trust)store\.location$/.test(name) && value !== null)
  if (hasSasl || hasStores)
    yield finding('unchecked', 'node-files', [], 'Key stores and JAAS files cannot be read over the network.', remedy)
}
