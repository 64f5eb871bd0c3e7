import { type Log, type Network, NetworkError } from '../base/ports.ts'
import { derivedControllerListener } from '../config/derived-controller-listener.ts'
import type { ListenerAddress } from '../config/listeners.ts'
import type { ServerConfig } from '../config/server-config.ts'

type Listening = Pick<Network, 'listen'>

/**
 * Chooses the ports that the configuration leaves open, because a node registers the ports of its configuration. Rejects with
 * NetworkError.
 */
export async function withListenerPorts(network: Listening, log: Log, given: ServerConfig): Promise<ServerConfig> {
  const config = await withControllerPort(network, log, given)
  const ports = new Map(config.listeners.map((it) => [it.name, it.port]))
  for (const listener of config.listeners.filter((it) => it.port === 0)) {
    let port = 0
    // The system can return a port twice, because none is bound yet.
    while ([...ports.values()].includes(port)) port = await freePort(network, listener)
    ports.set(listener.name, port)
  }
  const filled = (listeners: readonly ListenerAddress[]): readonly ListenerAddress[] =>
    listeners.map((it) => ({ ...it, port: it.port || (ports.get(it.name) ?? 0) }))
  return {
    ...config,
    listeners: filled(config.listeners),
    advertisedListeners: filled(config.advertisedListeners),
    controllerAdvertisedListeners: filled(config.controllerAdvertisedListeners),
  }
}

/**
 * Chooses the port of a derived controller listener: the preferred port if it is free, otherwise any free port. The port may differ between
 * starts, because other nodes read it from ZooKeeper.
 */
async function withControllerPort(network: Listening, log: Log, config: ServerConfig): Promise<ServerConfig> {
  const derived = derivedControllerListener(config)
  if (derived === undefined) return config
  const port = await freePort(network, derived)
  const isPreferred = port === derived.port
  log.write(
    isPreferred ? 'info' : 'warn',
    'controller-listener-derived',
    `controller.listener.names is not set, so the controller listens on port ${port} of the interface of ${config.interBrokerListenerName}` +
      `${isPreferred ? '' : ' (a random port, because the preferred one is not available)'}. All nodes must be able to reach this port. ` +
      'To choose the port, add a listener and name it in controller.listener.names.',
    { port },
  )
  const moved = (listeners: readonly ListenerAddress[]): readonly ListenerAddress[] =>
    listeners.map((it) => (it.name === derived.name ? { ...it, port } : it))
  return { ...config, listeners: moved(config.listeners), controllerAdvertisedListeners: moved(config.controllerAdvertisedListeners) }
}

export async function freePort(network: Listening, { host, port }: Pick<ListenerAddress, 'host' | 'port'>): Promise<number> {
  try {
    const probe = await network.listen(host, port, (connection) => connection.destroy())
    await probe.close()
    return probe.port
  } catch (error) {
    if (port === 0 || !(error instanceof NetworkError) || error.code !== 'EADDRINUSE') throw error
    return freePort(network, { host, port: 0 })
  }
}
