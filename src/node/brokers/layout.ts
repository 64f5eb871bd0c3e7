// Derives the settings of each broker of `odradek server --brokers N` from the one configuration (decision 0064). Broker 0, the first, is the
// configured node itself.
import { join } from 'node:path'
import { addressOf } from '../../base/address.ts'
import type { NodeId } from '../../base/units.ts'
import { intMax } from '../../config/config-key.ts'
import { CORDONED_LOG_DIRS, cordonedLogDirsOf } from '../../config/cordoned-log-dirs.ts'
import { derivedControllerListener } from '../../config/derived-controller-listener.ts'
import type { HostPort, ListenerAddress } from '../../config/listeners.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import { brokerDirectoryName } from '../../log/directory-names.ts'
import { usageProblem } from '../exit-codes.ts'

const portMax = 65535

export function brokerIdAt(config: ServerConfig, index: number): NodeId {
  return config.nodeId + index * config.serverBrokers.idStep
}

/** A subdirectory stays on the same disk, volume or writable path. */
export function brokerDirectory(directory: string, id: NodeId): string {
  return join(directory, brokerDirectoryName(id))
}

/** The properties in which a further broker differs from the first. */
export function derivedProperties(config: ServerConfig, index: number): ReadonlyMap<string, string> {
  const id = brokerIdAt(config, index)
  const address = ({ host, port }: HostPort): string => addressOf({ host, port: portAt(config, index, port) })
  const listeners = (all: readonly ListenerAddress[]): string =>
    all.flatMap((it) => (isInherited(config, it) ? [`${it.name}://${address(it)}`] : [])).join()
  const directories = (all: readonly string[]): string => all.map((it) => brokerDirectory(it, id)).join()
  const properties = new Map([
    ['node.id', String(id)],
    ['broker.id', String(id)],
    ['odradek.host.id', String(config.hostId ?? config.nodeId)],
    ['listeners', listeners(config.listeners)],
    ['advertised.listeners', listeners([...config.advertisedListeners, ...config.controllerAdvertisedListeners])],
    ['log.dirs', directories(config.logDirs)],
    ['metadata.log.dir', directories([config.metadataLogDir])],
  ])
  if (config.zookeeper === null) properties.set('process.roles', 'broker').set('controller.quorum.auto.join.enable', 'false')
  if (config.httpListener !== null) properties.set('odradek.http.listener', address(config.httpListener))
  if (config.schemaRegistryListener !== null) properties.set('odradek.schema.registry.listener', address(config.schemaRegistryListener))
  const cordoned = cordonedLogDirsOf(config.staticConfig, config.logDirs)
  if (cordoned.length > 0) properties.set(CORDONED_LOG_DIRS, directories(cordoned))
  return properties
}

/** Finds the collisions that the configuration alone shows. @throws StartProblem */
export function checkLayout(config: ServerConfig): void {
  const { count } = config.serverBrokers
  const refuse = (problem: string): never => {
    throw usageProblem(`Cannot run ${count} brokers: ${problem}.`)
  }
  if (!config.processRoles.includes('broker')) refuse('process.roles does not include broker')
  const owners = new Map<number, NodeId>()
  for (let index = 0; index < count; index += 1) {
    const id = brokerIdAt(config, index)
    if (id > intMax) refuse(`the node id ${id} exceeds ${intMax}. Lower odradek.server.id.step`)
    if (index > 0 && config.controllerQuorumVoters.some((it) => it.id === id))
      refuse(`the node id ${id} belongs to a controller. Change odradek.server.id.step`)
    for (const port of boundPorts(config, index)) {
      if (port > portMax) refuse(`broker ${id} would listen on port ${port}. Lower odradek.server.port.step or the configured ports`)
      const owner = owners.get(port) ?? id
      if (owner !== id) refuse(`brokers ${owner} and ${id} would both listen on port ${port}. Change odradek.server.port.step`)
      owners.set(port, id)
    }
    for (const { port } of config.advertisedListeners) {
      if (portAt(config, index, port) > portMax)
        refuse(`broker ${id} would advertise a port above ${portMax}. Lower odradek.server.port.step`)
    }
  }
}

function boundPorts(config: ServerConfig, index: number): number[] {
  const derived = derivedControllerListener(config)
  const listeners = config.listeners.filter((it) => (index === 0 ? it !== derived : isInherited(config, it)))
  const addresses = [...listeners, config.httpListener, config.schemaRegistryListener].filter((it) => it !== null)
  return addresses.map((it) => portAt(config, index, it.port)).filter((port) => port !== 0)
}

/** Over ZooKeeper every broker can become the controller. It inherits a configured controller listener, or else derives its own. */
function isInherited(config: ServerConfig, { name }: ListenerAddress): boolean {
  if (!config.controllerListenerNames.includes(name)) return true
  return config.zookeeper !== null && derivedControllerListener(config) === undefined
}

/** Port 0 stands for any free port. */
function portAt(config: ServerConfig, index: number, port: number): number {
  return port === 0 ? 0 : port + index * config.serverBrokers.portStep
}
