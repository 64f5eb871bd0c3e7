import { noLayer } from '../config/layers.ts'
import { reconfigured } from '../config/parse-server-config.ts'
import type { ConfigLayer } from '../config/primitives.ts'
import type { ServerConfig } from '../config/server-config.ts'
import { ResourceType } from '../metadata/configs-image.ts'
import type { ClusterImage } from '../metadata/image.ts'
import type { DescribedNode } from '../network/server/describe-configs.ts'
import { type ConnectionLimits, defaultLimits } from '../network/server/limits.ts'

/** A controller's configuration for DescribeConfigs. Every controller serves it from its own metadata image. */
export function describedController(config: ServerConfig, image: () => ClusterImage): DescribedNode {
  return {
    brokerId: config.nodeId,
    get image() {
      return image()
    },
    get layers() {
      const { staticConfig } = config
      return { dynamicBroker: ownDynamicConfig(config, image()), dynamicDefault: image().configs.clusterDefaults(), staticConfig }
    },
  }
}

/**
 * The connection limits of a controller listener. Only the dynamic configuration of a dedicated controller sets them. Limits that are
 * meant for a broker's clients must not lock out the quorum, because only the quorum can remove a dynamic limit.
 */
export function controllerConnectionLimits(config: ServerConfig, image: ClusterImage): ConnectionLimits {
  const own = ownDynamicConfig(config, image)
  if (own.size === 0 || config.processRoles.includes('broker')) return defaultLimits
  const { maxConnections, maxConnectionsPerIp, maxConnectionsPerIpOverrides } = reconfigured(config, noLayer, own)
  return {
    connectionsMax: own.has('max.connections') ? maxConnections : defaultLimits.connectionsMax,
    connectionsPerIpMax: own.has('max.connections.per.ip') ? maxConnectionsPerIp : defaultLimits.connectionsPerIpMax,
    connectionsPerIpOverrides: own.has('max.connections.per.ip.overrides')
      ? maxConnectionsPerIpOverrides
      : defaultLimits.connectionsPerIpOverrides,
  }
}

function ownDynamicConfig({ nodeId }: ServerConfig, image: ClusterImage): ConfigLayer {
  return image.configs.of(ResourceType.BROKER, String(nodeId))
}
