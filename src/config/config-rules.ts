import {
  applyAlterOp,
  isAlterOp,
  isResourceType,
  ResourceType,
  validateBrokerConfigs,
  validateClientMetricsConfigs,
  validateTopicConfigs,
} from './alter.ts'
import { describeTopic, withReplicationDefaults } from './effective.ts'
import { validateGroupConfigs } from './group-rules.ts'
import { chosenLayers, chosenMinIsr, mergeLayers, noLayer, topicValue } from './layers.ts'
import type { ConfigLayer } from './primitives.ts'
import { topicConfigs } from './topic-configs.ts'
import { keyOf } from './config-key.ts'
import { canonical } from './values.ts'

interface Problem {
  readonly error: 'INVALID_CONFIG' | 'INVALID_REQUEST'
  readonly message: string
}

const invalidConfig = (message: string | null): Problem | null => (message === null ? null : { error: 'INVALID_CONFIG', message })
const invalidRequest = (message: string | null): Problem | null => (message === null ? null : { error: 'INVALID_REQUEST', message })

/**
 * Implements the controller's `ConfigRules` interface. `staticConfig` is the `server.properties` of the controller's node, which supplies
 * the topic defaults. Messages are those of ControllerConfigurationValidator.
 */
export function configRules(staticConfig: ConfigLayer) {
  return {
    applyAlterOp(type: number, name: string, current: string | undefined, operation: number, operand: string | null) {
      if (!isResourceType(type)) return { problem: `Unknown resource type ${type}.` }
      if (!isAlterOp(operation)) return { problem: `Unknown operation ${operation}.` }
      return applyAlterOp(type, name, current, operation, operand)
    },

    problem(resource: { readonly type: number; readonly name: string }, values: ConfigLayer, stored = noLayer): Problem | null {
      const { type, name } = resource
      switch (type) {
        case ResourceType.TOPIC:
          return name === '' ? invalidRequest('Default topic resources are not allowed.') : invalidConfig(validateTopicConfigs(values))
        case ResourceType.BROKER:
          return invalidRequest(
            brokerNameProblem(name) ??
              validateBrokerConfigs(values, name !== '', { usesZooKeeper: staticConfig.has('zookeeper.connect'), stored }),
          )
        case ResourceType.CLIENT_METRICS:
          return name === '' ? invalidRequest("Subscription name can't be empty") : invalidConfig(validateClientMetricsConfigs(values))
        case ResourceType.GROUP:
          return name === ''
            ? invalidRequest('Default group resources are not allowed.')
            : invalidConfig(validateGroupConfigs(values, staticConfig))
        default:
          return invalidRequest(`Unknown resource type ${type}`)
      }
    },

    topicValue(name: string, topicOverrides: ConfigLayer, clusterDefaults: ConfigLayer): string {
      const broker = mergeLayers({ staticConfig, dynamicDefault: clusterDefaults, dynamicBroker: noLayer })
      const value = topicValue(topicOverrides, broker, name)
      return value === null ? '' : canonical(value, keyOf(topicConfigs, name).type)
    },

    minIsr(topicOverrides: ConfigLayer, clusterDefaults: ConfigLayer): number | null {
      return chosenMinIsr(topicOverrides, mergeLayers({ staticConfig, dynamicDefault: clusterDefaults, dynamicBroker: noLayer }))
    },

    topicConfigs(topicOverrides: ConfigLayer, clusterDefaults: ConfigLayer, replicationFactor: number) {
      const layers = chosenLayers({ staticConfig, dynamicDefault: clusterDefaults, dynamicBroker: noLayer })
      return withReplicationDefaults(describeTopic(topicOverrides, layers), replicationFactor)
    },
  }
}

/** The name of a BROKER resource is a broker id, or empty for the cluster-wide default. */
function brokerNameProblem(name: string): string | null {
  if (name === '') return null
  if (!/^-?\d{1,10}$/.test(name) || Number(name) > 0x7fffffff) return 'Unable to parse broker name as a base 10 number.'
  return Number(name) < 0 ? 'Invalid negative broker ID.' : null
}
