import { type Addresses, type ReportProblem, readAddresses } from './addresses.ts'
import { brokerConfigs, isPluginConfig } from './broker-configs.ts'
import { crossCheck } from './cross-checks.ts'
import { brokerKey, type BrokerLayers, mergeLayers, noLayer } from './layers.ts'
import { buildServerConfig } from './build-server-config.ts'
import type { ConfigLayer, ConfigProblem, ParsedServerConfig, PropertyEntry, Role, ServerConfig } from './server-config.ts'
import { ServerValues } from './server-values.ts'
import { adviceFor } from './unknown-names.ts'
import { validateValue } from './values.ts'

/**
 * Parses `server.properties` entries into a typed configuration, or returns all problems. Warnings do not prevent start-up. The caller
 * prints both with the file name and line.
 */
export function parseServerConfig(entries: readonly PropertyEntry[]): ParsedServerConfig {
  const lines = new Map<string, number>()
  const problems: ConfigProblem[] = []
  const warnings: ConfigProblem[] = []
  const staticConfig = collect(entries, lines, problems, warnings)
  const report: ReportProblem = (name, message) => problems.push({ line: lines.get(name) ?? 0, name, message })
  const values = new ServerValues(staticConfig)
  const roles = readRoles(values, report)
  const nodeId = readNodeId(values, report)
  const addresses = readAddresses(values, roles, nodeId, report)
  crossCheck(values, report)
  if (!staticConfig.has('log.dirs') && !staticConfig.has('log.dir')) {
    warnings.push({
      line: 0,
      name: 'log.dirs',
      message: `is not set, so data is stored in ${values.list('log.dir').join(',')}, which many systems clear at boot`,
    })
  }
  if (problems.length > 0) return { problems: problems.sort((a, b) => a.line - b.line), warnings }
  return { config: buildServerConfig(staticConfig, values, roles, nodeId, addresses), warnings }
}

/** Applies the dynamic layers to a configuration. Read-only keys, listeners and invalid values are ignored. */
export function reconfigured(config: ServerConfig, dynamicDefault: ConfigLayer, dynamicBroker: ConfigLayer): ServerConfig {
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
  return buildServerConfig(config.staticConfig, new ServerValues(mergeLayers(layers)), config.processRoles, config.nodeId, addresses)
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
    staticConfig.set(name, value)
  }
  for (const [name, value] of staticConfig) checkEntry({ name, value, line: lines.get(name) ?? 0 }, staticConfig, problems, warnings)
  return staticConfig
}

/** Validates one entry. An invalid value is removed from the layer, so that later checks do not report follow-on problems. */
function checkEntry(entry: PropertyEntry, staticConfig: Map<string, string>, problems: ConfigProblem[], warnings: ConfigProblem[]): void {
  const { name, value, line } = entry
  const key = brokerKey(name)
  if (key === undefined) {
    if (isPluginConfig(name))
      warnings.push({ line, name, message: 'configures a plug-in; plug-ins are not supported, so it has no effect' })
    else {
      const advice = adviceFor(name)
      ;(advice.harmless ? warnings : problems).push({ line, name, message: advice.message })
    }
    return
  }
  const problem = validateValue(key, value)
  if (problem !== null) {
    staticConfig.delete(name)
    problems.push({ line, name, message: problem })
    return
  }
  if (!key.acted || !brokerConfigs.has(name)) warnings.push({ line, name, message: 'is known from Kafka but has no effect here' })
}

function readRoles(values: ServerValues, report: ReportProblem): readonly Role[] {
  const roles = values.list('process.roles').filter((it): it is Role => it === 'broker' || it === 'controller')
  if (values.text('zookeeper.connect') !== null) {
    if (roles.length > 0)
      report(
        'process.roles',
        'cannot be combined with zookeeper.connect, which makes every node both broker and controller; remove one of them',
      )
    return ['broker', 'controller']
  }
  if (roles.length === 0) report('process.roles', 'is required: broker, controller, or broker,controller')
  return roles
}

function readNodeId(values: ServerValues, report: ReportProblem): number {
  const node = values.has('node.id') ? values.number('node.id') : undefined
  const broker = values.has('broker.id') ? values.number('broker.id') : undefined
  if (node !== undefined && broker !== undefined && broker !== node)
    report('broker.id', `is ${broker}, but node.id is ${node}; remove broker.id`)
  const id = node ?? broker ?? -1
  if (id < 0) report('node.id', 'is required: a non-negative integer that is unique in the cluster')
  return id
}
