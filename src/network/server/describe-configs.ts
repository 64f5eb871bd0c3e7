import type { Log } from '../../base/ports.ts'
import type { NodeId } from '../../base/units.ts'
import { isResourceType, ResourceType } from '../../config/alter.ts'
import {
  describeBroker,
  describeClientMetrics,
  type DescribedConfig,
  describeDefaultBroker,
  describeGroup,
  describeTopic,
  withReplicationDefaults,
} from '../../config/effective.ts'
import { hostCount, replicationFactorFor, topicReplicationFactor } from '../../metadata/replication-defaults.ts'
import { type BrokerLayers, chosenLayers } from '../../config/layers.ts'
import { isValidTopicName } from '../../log/directory-names.ts'
import { BROKER_HOSTS, formatHosts } from '../../metadata/hosts.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { describeLoggers } from './broker-loggers.ts'
import type { Handler, RequestOf, ResponseDraftOf } from './handlers.ts'
import { withoutControllerKeys } from '../../metadata/controller-keys.ts'

/** The broker or controller that serves the request. The handler reads the fields again for each request. */
export interface DescribedNode {
  /** `node.id`. Controllers use the BROKER resource too (KIP-919). */
  readonly brokerId: NodeId
  readonly image: ClusterImage
  readonly layers: BrokerLayers
}

type Resource = RequestOf<'describeConfigs'>['resources'][number]
type Result = NonNullable<ResponseDraftOf<'describeConfigs'>['results']>[number]
type Found = { readonly configs: readonly DescribedConfig[] } | { readonly error: ErrorCode; readonly message: string | null }

/**
 * DescribeConfigs (32), versions 1–4, for topics, groups, client metrics, this node, its loggers and the cluster-wide default (ConfigHelper).
 * Sensitive values are never returned.
 */
export function describeConfigsHandler(node: DescribedNode, log: Log): Handler<'describeConfigs'> {
  return (request, context) => ({
    results: request.resources.map((resource) => {
      const found = describeResource(node, log, resource)
      const { resourceType, resourceName } = resource
      if ('error' in found) return { errorCode: found.error, errorMessage: found.message, resourceType, resourceName, configs: [] }
      const configs = wanted(found.configs, resource).map((it) => entry(it, request, context.apiVersion))
      if (resourceType === ResourceType.BROKER && resource.configurationKeys?.includes(BROKER_HOSTS)) configs.push(hostsEntry(node))
      return { errorCode: ErrorCode.NONE, errorMessage: '', resourceType, resourceName, configs }
    }),
  })
}

/** No response of Kafka's protocol has a field for the hosts, which the planner of `odradek rebalance` needs even for fenced brokers. */
function hostsEntry({ image }: DescribedNode): NonNullable<Result['configs']>[number] {
  return { name: BROKER_HOSTS, value: formatHosts(image.brokers.all()), readOnly: true, configSource: 0, isSensitive: false, synonyms: [] }
}

/** Null and an empty list both select all keys. */
function wanted(configs: readonly DescribedConfig[], resource: Resource): readonly DescribedConfig[] {
  const keys = resource.configurationKeys
  if (keys === null || keys.length === 0) return configs
  const names = new Set(keys)
  return configs.filter((it) => names.has(it.name))
}

function entry(config: DescribedConfig, request: RequestOf<'describeConfigs'>, version: number): NonNullable<Result['configs']>[number] {
  const { name, value, readOnly, configSource, isSensitive } = config
  return {
    name,
    value,
    readOnly,
    configSource,
    isSensitive,
    synonyms: request.includeSynonyms ? config.synonyms : [],
    ...(version >= 3 ? { configType: config.configType, documentation: request.includeDocumentation ? config.documentation : null } : {}),
  }
}

function describeResource(node: DescribedNode, log: Log, resource: Resource): Found {
  const { resourceType: type, resourceName: name } = resource
  if (!isResourceType(type)) return refused(`Unexpected resource type ${type} for resource ${name}`)
  const { configs } = node.image
  switch (type) {
    case ResourceType.TOPIC:
      return describeTopicResource(node, name)
    case ResourceType.BROKER:
      return describeBrokerResource(node, name)
    case ResourceType.GROUP:
      if (name === '') return refused('Group name must not be empty')
      return { configs: describeGroup(configs.of(type, name), node.layers) }
    case ResourceType.CLIENT_METRICS:
      if (name === '') return refused('Client metrics subscription name must not be empty')
      return { configs: describeClientMetrics(configs.of(type, name)) }
    case ResourceType.BROKER_LOGGER:
      return describeLoggerResource(node, log, name)
  }
}

function refused(message: string): Found {
  return { error: ErrorCode.INVALID_REQUEST, message }
}

function describeTopicResource(node: DescribedNode, name: string): Found {
  if (!isValidTopicName(name)) return { error: ErrorCode.INVALID_TOPIC_EXCEPTION, message: `Topic name is invalid: '${name}'` }
  if (node.image.topics.byName(name) === undefined) return { error: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, message: null }
  const configs = describeTopic(withoutControllerKeys(node.image.configs.ofTopic(name)), chosenLayers(node.layers))
  return { configs: withReplicationDefaults(configs, topicReplicationFactor(node.image, name)) }
}

function describeBrokerResource(node: DescribedNode, name: string): Found {
  const layers = chosenLayers(node.layers)
  const dynamicDefault = withoutControllerKeys(layers.dynamicDefault)
  if (name === '') return { configs: describeDefaultBroker(dynamicDefault) }
  const problem = brokerNameProblem(name, node.brokerId, ' or empty string,')
  if (problem !== null) return refused(problem)
  return { configs: withReplicationDefaults(describeBroker({ ...layers, dynamicDefault }), replicationFactorFor(hostCount(node.image))) }
}

function describeLoggerResource(node: DescribedNode, log: Log, name: string): Found {
  const problem = name === '' ? 'Broker id must not be empty' : brokerNameProblem(name, node.brokerId, '')
  return problem === null ? { configs: describeLoggers(log) } : refused(problem)
}

/** A node handles only its own id. Returns Kafka's message for any other name. */
export function brokerNameProblem(name: string, brokerId: number, orWhat: string): string | null {
  if (!/^[+-]?\d{1,10}$/.test(name)) return `Broker id must be an integer, but it is: ${name}`
  if (Number(name) === brokerId) return null
  return `Unexpected broker id, expected ${brokerId}${orWhat} but received ${name}`
}
