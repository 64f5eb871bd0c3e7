import { readAddresses } from './addresses.ts'
import { withAdaptedDefaults, withSafeHeartbeat } from './adapted-defaults.ts'
import { authorizerConfigOf, authorizerKeys, warnAboutAuthorizer } from './authorizer-configs.ts'
import { brokerConfigs, isPluginConfig, listenerOverride } from './broker-configs.ts'
import { checkIdGeneration, isBrokerIdKey, noBrokerId } from './broker-id-configs.ts'
import { formerDurabilityKey, migrateDurabilityChoice } from './durability-choice.ts'
import { brokerKey, type BrokerLayers, brokerText, mergeLayers, noLayer } from './layers.ts'
import { type Addresses, parseProtocolMap } from './listeners.ts'
import { dialledControllerListener } from './node-security.ts'
import { checkBrokerLogs, crossCheck } from './cross-checks.ts'
import { buildServerConfig } from './build-server-config.ts'
import { type JaasFileSource, noJaasFile } from './jaas-lookup.ts'
import type { ConfigLayer, ConfigProblem, PropertyEntry, ReportProblem, Role } from './primitives.ts'
import { connectionRateKey } from './quota-configs.ts'
import { isListenerSaslKey, readSaslSettings, reconfiguredSasl } from './sasl-settings.ts'
import { checkSignOn } from './sign-on-checks.ts'
import type { ParsedServerConfig, ServerConfig } from './server-config.ts'
import { ServerValues } from './server-values.ts'
import { unusedKeyWarning, warnAboutSettings } from './setting-warnings.ts'
import { checkTls, usesTls } from './tls-configs.ts'
import { parseAndExplain } from './typing-mistakes.ts'
import { adviceFor } from './unknown-names.ts'
import { validateValue } from './values.ts'
import { isZooKeeperKey, readZooKeeperLogin, warnOfRepeatedChroot } from './zookeeper-configs.ts'
import { withMemoryDefaults } from './memory-plan.ts'

/**
 * Parses `server.properties` entries into a typed configuration, or returns all problems. Warnings do not prevent start-up. The caller
 * prints both with the file name and line. `jaasFile` is null for a tool that opens no connections.
 */
export function parseServerConfig(entries: readonly PropertyEntry[], jaasFile: JaasFileSource | null = noJaasFile): ParsedServerConfig {
  return parseAndExplain(entries, (it) => parseLiterally(it, jaasFile))
}

const withoutEffect = { message: 'is known from Kafka but has no effect here', reason: 'no-effect' } as const

function parseLiterally(entries: readonly PropertyEntry[], jaasFile: JaasFileSource | null): ParsedServerConfig {
  const lines = new Map<string, number>()
  const problems: ConfigProblem[] = []
  const warnings: ConfigProblem[] = []
  const given = collect(entries, lines, problems, warnings)
  const invalid = new Set(problems.map((it) => it.name))
  const report: ReportProblem = (name, message, reason) => {
    if (!invalid.has(name)) problems.push({ line: lines.get(name) ?? 0, name, message, reason })
  }
  const warn: ReportProblem = (name, message, reason) => warnings.push({ line: lines.get(name) ?? 0, name, message, reason })
  const staticConfig = withAdaptedDefaults(withSafeHeartbeat(given, warn))
  const values = new ServerValues(staticConfig)
  const roles = readRoles(values, report)
  const nodeId = readNodeId(values, report)
  const addresses = readAddresses(values, roles, nodeId, report)
  crossCheck(values, report)
  checkBrokerLogs(values, roles.includes('broker') ? report : warn)
  checkTlsListeners(values, addresses, report, warn)
  const sasl = readSaslSettings(values, roles, addresses, { jaasFile, report, warn })
  warnOfRepeatedChroot(values, warn)
  const zookeeperLogin = readZooKeeperLogin(values, jaasFile, report, warn)
  warnAboutSettings(values, addresses, warn)
  warnAboutAuthorizer(staticConfig, warn)
  if (!lines.has('log.dirs') && !lines.has('log.dir')) {
    warn('log.dirs', `is not set, so data is stored in ${values.list('log.dir').join(',')}, which many systems clear at boot`)
  }
  if (problems.length > 0) return { problems: problems.sort((a, b) => a.line - b.line), warnings }
  const fitted = withMemoryDefaults(new ServerValues(staticConfig), given, warn)
  const config = buildServerConfig(fitted, new ServerValues(fitted), roles, nodeId, addresses, sasl, zookeeperLogin)
  checkSignOn(config, report, warn)
  return problems.length > 0 ? { problems, warnings } : { config, warnings }
}

/** Listeners share the settings without a prefix, so each setting is reported once. */
function checkTlsListeners(
  values: ServerValues,
  { listeners, controllerListenerNames }: Addresses,
  report: ReportProblem,
  warn: ReportProblem,
): void {
  const [reportOnce, warnOnce] = [oncePerKey(report), oncePerKey(warn)]
  const controller = dialledControllerListener(values.layer, controllerListenerNames)
  // A derived controller listener uses the settings of the inter-broker listener.
  const isDerived = (name: string): boolean => name === controller.name && values.list('controller.listener.names').length === 0
  for (const listener of listeners) if (!isDerived(listener.name)) checkTls(values.layer, listener, true, reportOnce, warnOnce)
  if (!listeners.some((it) => it.name === controller.name)) checkTls(values.layer, controller, false, reportOnce, warnOnce)
}

function oncePerKey(report: ReportProblem): ReportProblem {
  const reported = new Set<string>()
  return (name, message, reason) => {
    if (!reported.has(name)) report(name, message, reason)
    reported.add(name)
  }
}

/**
 * Applies the dynamic layers to a configuration. Read-only keys, listeners and invalid values are ignored. A listener with invalid SASL
 * settings keeps those of `inUse`.
 */
export function reconfigured(config: ServerConfig, dynamicDefault: ConfigLayer, dynamicBroker: ConfigLayer, inUse = config): ServerConfig {
  const layers: BrokerLayers = {
    staticConfig: config.staticConfig,
    dynamicDefault: dynamicallyUpdatable(dynamicDefault),
    dynamicBroker: dynamicallyUpdatable(dynamicBroker),
  }
  const addresses: Addresses = {
    voters: config.controllerQuorumVoters,
    bootstrapServers: config.controllerQuorumBootstrapServers,
    listeners: config.listeners,
    advertised: config.advertisedListeners,
    controllerAdvertised: config.controllerAdvertisedListeners,
    interBrokerListenerName: config.interBrokerListenerName,
    controllerListenerNames: config.controllerListenerNames,
  }
  const sasl = reconfiguredSasl(config.sasl, config.staticConfig, dynamicBroker, inUse.sasl)
  const values = new ServerValues(mergeLayers(layers))
  return buildServerConfig(config.staticConfig, values, config.processRoles, config.nodeId, addresses, sasl, config.zookeeper?.sasl)
}

function dynamicallyUpdatable(layer: ConfigLayer): ConfigLayer {
  if (layer.size === 0) return noLayer
  return new Map(
    [...layer].filter(([name, value]) => {
      const key = brokerKey(name)
      return key !== undefined && key.mode !== 'read-only' && validateValue(key, value) === null
    }),
  )
}

function collect(
  entries: readonly PropertyEntry[],
  lines: Map<string, number>,
  problems: ConfigProblem[],
  warnings: ConfigProblem[],
): ConfigLayer {
  const staticConfig = new Map<string, string>()
  for (const { name, value, line } of entries) {
    const earlier = lines.get(name)
    if (earlier !== undefined) {
      warnings.push({ line, name, message: `is set twice; this line overrides line ${earlier}` })
    }
    lines.set(name, line)
    staticConfig.set(name, normalized(name, value))
  }
  const migration = migrateDurabilityChoice(staticConfig)
  if (migration !== null) warnings.push({ line: lines.get(formerDurabilityKey) ?? 0, name: formerDurabilityKey, message: migration })
  const { names, reason } = keysOfOtherMode(staticConfig)
  for (const name of names) {
    staticConfig.delete(name)
    warnings.push({ line: lines.get(name) ?? 0, name, message: `has no effect: ${reason}` })
  }
  for (const [name, value] of staticConfig) checkEntry({ name, value, line: lines.get(name) ?? 0 }, staticConfig, problems, warnings)
  return staticConfig
}

const listenerLists: ReadonlySet<string> = new Set(['listeners', 'advertised.listeners', 'controller.listener.names'])

function normalized(name: string, value: string): string {
  // Kafka 3.9 skips empty entries, and Testcontainers for .NET writes one. `parseAndExplain` warns about them.
  if (listenerLists.has(name)) {
    const items = value.split(',')
    return items.filter((it) => it.trim() !== '').join(',')
  }
  // With a listener prefix, Kafka accepts this value in any case.
  return listenerOverride(name)?.name === 'ssl.client.auth' ? value.toLowerCase() : value
}

/** ZooKeeper's keys in a KRaft configuration, or the reverse. */
function keysOfOtherMode(layer: ConfigLayer): { readonly names: readonly string[]; readonly reason: string } {
  const names = [...layer.keys()]
  if (layer.has('process.roles') || !layer.get('zookeeper.connect')) {
    const cause = layer.has('process.roles') ? 'process.roles selects KRaft' : 'zookeeper.connect is not set'
    return { names: names.filter(isZooKeeperKey), reason: `${cause}, so ZooKeeper is not used` }
  }
  // In Kafka's online migration to KRaft the voters are no leftover, so `readAddresses` refuses them.
  const isMigrating = layer.get('zookeeper.metadata.migration.enable')?.toLowerCase() === 'true'
  const quorumKeys = isMigrating ? [] : ['controller.quorum.voters', 'controller.quorum.bootstrap.servers']
  return { names: quorumKeys.filter((it) => layer.get(it)), reason: 'zookeeper.connect selects ZooKeeper. For KRaft, set process.roles' }
}

/** Validates one entry. An invalid value is removed from the layer, so that later checks do not report follow-on problems. */
function checkEntry(entry: PropertyEntry, staticConfig: Map<string, string>, problems: ConfigProblem[], warnings: ConfigProblem[]): void {
  const { name, value, line } = entry
  if (authorizerKeys.has(name) && authorizerConfigOf(staticConfig) !== null) return
  if (isBrokerIdKey(name) && staticConfig.has('zookeeper.connect')) return
  const key = brokerKey(name)
  if (key === undefined) {
    if (isPluginConfig(name) || listenerOverride(name) !== undefined) warnings.push({ line, name, ...withoutEffect })
    else {
      const advice = adviceFor(name, value, staticConfig)
      ;(advice.harmless ? warnings : problems).push({ line, name, message: advice.message })
    }
    return
  }
  const problem = validateValue(key, value)
  const isSecurityKey = isListenerTlsKey(staticConfig, name) || isListenerSaslKey(name)
  if (problem !== null) {
    staticConfig.delete(name)
    // KafkaConfig validates neither listener-prefixed nor dynamic-only keys, but ignoring a security key could drop protection.
    if (brokerConfigs.has(name) || (isSecurityKey && isForUsedListener(staticConfig, name))) problems.push({ line, name, message: problem })
    else warnings.push({ line, name, message: `is ignored: ${problem}` })
    return
  }
  const unused = !key.acted || !(brokerConfigs.has(name) || isSecurityKey || key.name === connectionRateKey)
  if (unused) warnings.push({ line, name, ...(unusedKeyWarning(name, value) ?? withoutEffect) })
}

function readRoles(values: ServerValues, report: ReportProblem): readonly Role[] {
  if (values.text('zookeeper.connect') !== null) return ['broker', 'controller']
  const roles = values.list('process.roles').filter((it): it is Role => it === 'broker' || it === 'controller')
  if (roles.length === 0) report('process.roles', 'is required: broker, controller, or broker,controller')
  return roles
}

function readNodeId(values: ServerValues, report: ReportProblem): number {
  const node = values.has('node.id') ? values.number('node.id') : undefined
  const broker = values.has('broker.id') ? values.number('broker.id') : undefined
  if (node !== undefined && broker !== undefined && broker !== node)
    report('broker.id', `is ${broker}, but node.id is ${node}; remove broker.id`)
  const id = node ?? broker ?? noBrokerId
  if (id >= 0) return id
  if (values.text('zookeeper.connect') === null) report('node.id', 'is required: a non-negative integer that is unique in the cluster')
  else if (id === noBrokerId) checkIdGeneration(values.layer, report)
  else report('broker.id', `is ${id}; use a non-negative integer that is unique in the cluster, or -1 for a generated id`)
  return id
}

/** Whether the prefix of `name` names a listener that this node binds or connects to. Nodes with different listeners often share a file. */
function isForUsedListener(layer: ConfigLayer, name: string): boolean {
  const items = ['listeners', 'controller.listener.names'].flatMap((key) => (brokerText(layer, key) ?? '').split(','))
  return items.some((it) => it.split(':')[0]?.trim().toLowerCase() === listenerOverride(name)?.listener.toLowerCase())
}

/** Whether `name` is an `ssl.*` key with the prefix of a listener that uses TLS. */
function isListenerTlsKey(layer: ConfigLayer, name: string): boolean {
  const override = listenerOverride(name)
  if (override?.name.startsWith('ssl.') !== true) return false
  const protocols = parseProtocolMap(brokerText(layer, 'listener.security.protocol.map') ?? '')
  return 'value' in protocols && usesTls(protocols.value.get(override.listener.toUpperCase()) ?? 'PLAINTEXT')
}
