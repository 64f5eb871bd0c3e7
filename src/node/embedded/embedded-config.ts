import type { Ports } from '../../base/ports.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import { freePort } from '../listener-ports.ts'
import { usageProblem } from '../exit-codes.ts'
import { jaasFileOf } from '../jaas-file.ts'
import { loadServerConfig } from '../server-properties.ts'

export type Properties = Readonly<Record<string, string>>

/** Stands for the properties file in messages. */
export const sourceName = 'startNode()'

const loopback = '127.0.0.1'
const topologyKeys = [
  'process.roles',
  'zookeeper.connect',
  'controller.listener.names',
  'controller.quorum.voters',
  'controller.quorum.bootstrap.servers',
]

/** Whether the properties leave the cluster's layout to the defaults. */
export function isSingleNode(properties: Properties): boolean {
  return !topologyKeys.some((key) => key in properties)
}

/** Rejects with StartProblem. */
export async function embeddedConfig({ network, log }: Pick<Ports, 'network' | 'log'>, given: Properties): Promise<ServerConfig> {
  // Kafka's default is under /tmp, which is not durable.
  if (!('log.dirs' in given || 'log.dir' in given)) throw usageProblem(`${sourceName} needs log.dirs, the directory for the node's data.`)
  const all = isSingleNode(given) ? withSingleNodeDefaults(given, await freePort(network, { host: loopback, port: 0 })) : given
  const lines = Object.entries(all).map(([name, value]) => `${name}=${value}`)
  const config = loadServerConfig(null, lines, log, [], jaasFileOf(process.env), sourceName)
  if (config.serverBrokers.count > 1 || config.serverBrokers.isPerDirectory)
    throw usageProblem(`${sourceName} runs one node. Remove odradek.server.brokers, and call it once per node.`)
  if (isSingleNode(given)) checkControllerProtocol(given, config)
  return config
}

/** A plaintext listener that the application did not ask for would let local processes bypass its TLS or SASL. */
function checkControllerProtocol(given: Properties, { listeners }: ServerConfig): void {
  const isChosen = /(?:^|,)\s*CONTROLLER\s*:/i.test(given['listener.security.protocol.map'] ?? '')
  if (isChosen || listeners.every((it) => it.protocol === 'PLAINTEXT')) return
  throw usageProblem(`${sourceName} adds a listener CONTROLLER. Set its protocol in listener.security.protocol.map.`)
}

/** The controller's port may differ between starts, because a static quorum does not store it. */
function withSingleNodeDefaults(given: Properties, controllerPort: number): Properties {
  const { 'node.id': nodeId = given['broker.id'] ?? '1', listeners = `PLAINTEXT://${loopback}:9092` } = given
  return {
    ...given,
    'process.roles': 'broker,controller',
    'node.id': nodeId,
    listeners: `${listeners},CONTROLLER://${loopback}:${controllerPort}`,
    'controller.listener.names': 'CONTROLLER',
    'controller.quorum.voters': `${nodeId}@${loopback}:${controllerPort}`,
  }
}
