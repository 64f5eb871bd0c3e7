import { type ConfigResource, type ConfigsImage, ResourceType } from '../../configs-image.ts'
import type { MetadataRecord } from '../../record-types.ts'
import { configOf, configText, recordAt } from './json.ts'
import { DEFAULT_ENTITY, entityOf, nameOf, partOf, paths } from './paths.ts'
import type { ZnodePlan, ZnodeTree } from './znode-tree.ts'

/**
 * Topic and broker configurations use Kafka's paths, with `/config/brokers/<default>` for cluster-wide defaults. The resource types of
 * Kafka 4 (groups, client metrics) go under `/odradek/config/<type>`.
 */
export function configPath({ type, name }: ConfigResource): string {
  if (type === ResourceType.TOPIC) return `${paths.topicConfigs}/${partOf(name)}`
  if (type === ResourceType.BROKER) return `${paths.brokerConfigs}/${name === '' ? DEFAULT_ENTITY : partOf(name)}`
  return `${paths.otherConfigs}/${type}/${partOf(name)}`
}

export function planConfig(plan: ZnodePlan, configs: ConfigsImage, resource: ConfigResource): void {
  const values = configs.of(resource.type, resource.name)
  if (values.size === 0) plan.remove(configPath(resource))
  else plan.put(configPath(resource), configText(values))
}

/** @throws ZnodeError */
export function* configRecords(tree: ZnodeTree): Iterable<MetadataRecord> {
  for (const part of tree.namesBelow(paths.topicConfigs)) {
    const path = `${paths.topicConfigs}/${part}`
    yield* recordsAt(tree, path, { type: ResourceType.TOPIC, name: nameOf(path) })
  }
  for (const part of tree.namesBelow(paths.brokerConfigs)) {
    const path = `${paths.brokerConfigs}/${part}`
    yield* recordsAt(tree, path, { type: ResourceType.BROKER, name: entityOf(path) ?? '' })
  }
  for (const type of tree.namesBelow(paths.otherConfigs)) {
    for (const part of tree.namesBelow(`${paths.otherConfigs}/${type}`)) {
      const path = `${paths.otherConfigs}/${type}/${part}`
      yield* recordsAt(tree, path, { type: Number(type), name: nameOf(path) })
    }
  }
}

function* recordsAt(tree: ZnodeTree, path: string, resource: ConfigResource): Iterable<MetadataRecord> {
  for (const [name, value] of configOf(path, tree.get(path) ?? '')) {
    yield recordAt(path, 'config', { resourceType: resource.type, resourceName: resource.name, name, value })
  }
}
