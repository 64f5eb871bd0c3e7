// Derives the settings of each broker of `odradek server --brokers N` from the one configuration (decision 0064). Broker 0, the first, is the
// configured node itself.
import { join, resolve, sep } from 'node:path'
import { addressOf } from '../../base/address.ts'
import type { NodeId } from '../../base/units.ts'
import { intMax } from '../../config/config-key.ts'
import { CORDONED_LOG_DIRS, cordonedLogDirsOf } from '../../config/cordoned-log-dirs.ts'
import { derivedControllerListener } from '../../config/derived-controller-listener.ts'
import type { HostPort, ListenerAddress } from '../../config/listeners.ts'
import { serverBrokersMax } from '../../config/primitives.ts'
import { serverBrokersKey } from '../../config/server-brokers.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import { brokerDirectoryName } from '../../log/directory-names.ts'
import { usageProblem } from '../exit-codes.ts'

const portMax = 65535

export function brokerIdAt(config: ServerConfig, index: number): NodeId {
  return config.nodeId + index * config.serverBrokers.idStep
}

export function brokerIdsOf(config: ServerConfig): NodeId[] {
  return Array.from({ length: config.serverBrokers.count }, (_, index) => brokerIdAt(config, index))
}

/** The only entry of `log.dirs` that a broker uses. Undefined if it uses all, and empty if the list has become too short. */
export function entryAt(config: ServerConfig, index: number): string | undefined {
  return config.serverBrokers.isPerDirectory ? (config.logDirs[index] ?? '') : undefined
}

/** A subdirectory stays on the same disk, volume or writable path. */
export function brokerDirectory(directory: string, id: NodeId): string {
  return join(directory, brokerDirectoryName(id))
}

/** The properties in which a broker differs from the configured node. */
export function derivedProperties(config: ServerConfig, index: number): ReadonlyMap<string, string> {
  const id = brokerIdAt(config, index)
  const entry = entryAt(config, index)
  const entries = entry === undefined ? config.logDirs : [entry]
  const directories = (all: readonly string[]): string => all.map((it) => (index === 0 ? it : brokerDirectory(it, id))).join()
  const storage = new Map([['log.dirs', directories(entries)]])
  if (config.staticConfig.has(CORDONED_LOG_DIRS))
    storage.set(CORDONED_LOG_DIRS, directories(cordonedLogDirsOf(config.staticConfig, entries)))
  // The brokers divide the memory limit by their number, which one entry no longer shows.
  if (entry !== undefined) storage.set(serverBrokersKey, String(config.serverBrokers.count))
  if (index === 0) return storage
  const address = ({ host, port }: HostPort): string => addressOf({ host, port: portAt(config, index, port) })
  const listeners = (all: readonly ListenerAddress[]): string =>
    all.flatMap((it) => (isInherited(config, it) ? [`${it.name}://${address(it)}`] : [])).join()
  const properties = new Map([
    ['node.id', String(id)],
    ['broker.id', String(id)],
    ['odradek.host.id', String(config.hostId ?? config.nodeId)],
    ['listeners', listeners(config.listeners)],
    ['advertised.listeners', listeners([...config.advertisedListeners, ...config.controllerAdvertisedListeners])],
    ...storage,
    ['metadata.log.dir', directories([entry ?? config.metadataLogDir])],
  ])
  if (config.zookeeper === null) properties.set('process.roles', 'broker').set('controller.quorum.auto.join.enable', 'false')
  if (config.httpListener !== null) properties.set('odradek.http.listener', address(config.httpListener))
  if (config.schemaRegistryListener !== null) properties.set('odradek.schema.registry.listener', address(config.schemaRegistryListener))
  return properties
}

/** Finds the collisions that the configuration alone shows. @throws StartProblem */
export function checkLayout(config: ServerConfig): void {
  const { count } = config.serverBrokers
  const refuse = (problem: string): never => {
    throw usageProblem(`Cannot run ${count} brokers: ${problem}.`)
  }
  if (!config.processRoles.includes('broker')) refuse('process.roles does not include broker')
  if (count > serverBrokersMax) refuse(`the limit is ${serverBrokersMax}`)
  for (const [index, entry] of config.serverBrokers.isPerDirectory ? config.logDirs.entries() : []) {
    const others = [...config.logDirs.toSpliced(index, 1), ...(index === 0 ? [] : [config.metadataLogDir])]
    const inner = others.find((it) => (resolve(it) + sep).startsWith(resolve(entry) + sep))
    if (inner !== undefined) refuse(`another broker would use ${inner}, within ${entry}. Change log.dirs or metadata.log.dir`)
  }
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

export function boundPorts(config: ServerConfig, index: number): number[] {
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
