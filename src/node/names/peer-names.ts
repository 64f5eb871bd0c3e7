import type { Clock } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import { parseConnectString } from '../../metadata/zookeeper/client/connect-string.ts'
import type { AddressCache } from './address-cache.ts'
import { isHostName } from './system-lookup.ts'

const intervalMs: Millis = 1_000

/** Keeps the names of all other nodes resolved, because a failover connects to nodes that this one has never dialled. */
export function prefetchPeerNames(
  ports: { readonly clock: Clock; readonly addresses: AddressCache },
  config: ServerConfig,
  image: () => ClusterImage,
): void {
  const ensemble = config.zookeeper === null ? [] : parseConnectString(config.zookeeper.connect).servers
  const configured = [...config.controllerQuorumVoters, ...config.controllerQuorumBootstrapServers, ...ensemble]
  const internalNames = [config.interBrokerListenerName, ...config.controllerListenerNames]
  const prefetch = (): void => {
    const { brokers, controllers } = image()
    const registered = [...brokers.all(), ...controllers.all()].flatMap(({ endpoints }) => {
      // A node that is only a controller may not know the name of the inter-broker listener.
      const internal = endpoints.filter(({ name }) => internalNames.includes(name))
      return internal.length > 0 ? internal : endpoints
    })
    for (const { host } of [...configured, ...registered]) if (isHostName(host)) ports.addresses.prefetch(host)
    ports.clock.after(intervalMs, prefetch, intervalMs / 2)
  }
  prefetch()
}
