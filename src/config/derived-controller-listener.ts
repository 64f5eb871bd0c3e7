import type { Addresses, ListenerAddress } from './listeners.ts'
import type { ServerConfig } from './server-config.ts'

/** The distance from the inter-broker port. It is large, so that nodes with consecutive ports on one host do not collide. */
const controllerPortOffset = 1000
const portMax = 65535

/**
 * Adds the controller listener that a file for Kafka in ZooKeeper mode lacks. It has the interface, the advertised host and the security
 * protocol of the inter-broker listener, so it is exposed no further than replication is. Port 0 stands for any free port.
 */
export function withDerivedControllerListener(addresses: Addresses): Addresses {
  const { listeners, advertised, interBrokerListenerName } = addresses
  const bound = listeners.find((it) => it.name === interBrokerListenerName)
  const announced = advertised.find((it) => it.name === interBrokerListenerName)
  // The checks of the broker listeners report a missing one.
  if (bound === undefined || announced === undefined) return addresses
  // CONTROLLER is the usual value of control.plane.listener.name, which is a broker listener.
  let name = 'CONTROLLER'
  while (listeners.some((it) => it.name === name)) name = `ODRADEK_${name}`
  const preferred = bound.port + controllerPortOffset
  const port = bound.port === 0 || preferred > portMax || listeners.some((it) => it.port === preferred) ? 0 : preferred
  return {
    ...addresses,
    listeners: [...listeners, { ...bound, name, port }],
    controllerAdvertised: [{ ...announced, name, port }],
    controllerListenerNames: [name],
  }
}

/** Undefined if the configuration names its controller listener. */
export function derivedControllerListener(config: ServerConfig): ListenerAddress | undefined {
  if ((config.staticConfig.get('controller.listener.names') ?? '').trim() !== '') return undefined
  return config.listeners.find((it) => config.controllerListenerNames.includes(it.name))
}
