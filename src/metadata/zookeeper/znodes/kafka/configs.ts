import { brokerConfigs, dynamicOnlyBrokerConfigs, listenerOverride } from '../../../../config/broker-configs.ts'
import { topicConfigs } from '../../../../config/topic-configs.ts'
import { ResourceType } from '../../../configs-image.ts'
import type { MetadataRecord } from '../../../record-types.ts'
import { configRecords } from '../configs.ts'
import { paths } from '../paths.ts'
import type { ZnodeTree } from '../znode-tree.ts'
import type { Findings } from './findings.ts'

/**
 * Reads topic and broker configurations. Skips keys that Kafka 4 removed, and passwords, which are unreadable without their secret. @throws
 * ZnodeError
 */
export function* knownConfigRecords(tree: ZnodeTree, found: Findings): Iterable<MetadataRecord> {
  for (const record of configRecords(tree)) {
    if (record.type !== 'config') continue
    const { resourceType, resourceName, name } = record.message
    const problem = resourceType === ResourceType.TOPIC ? topicProblem(tree, resourceName, name) : brokerProblem(name)
    if (problem === null) yield record
    else found.leftOut.push(`${name} of ${ownerOf(resourceType, resourceName)}: ${problem}`)
  }
}

function ownerOf(type: number, name: string): string {
  if (type === ResourceType.TOPIC) return `topic ${name}`
  return name === '' ? 'all brokers' : `broker ${name}`
}

function topicProblem(tree: ZnodeTree, topic: string, name: string): string | null {
  if (!tree.has(`${paths.topics}/${topic}`)) return 'there is no such topic'
  return topicConfigs.has(name) ? null : 'was removed in Kafka 4.0'
}

function brokerProblem(name: string): string | null {
  if (brokerKey(name) === undefined) return 'was removed in Kafka 4.0'
  return isPasswordConfig(name) ? 'is encrypted with password.encoder.secret; set it again' : null
}

export function isPasswordConfig(name: string): boolean {
  return brokerKey(name)?.type === 'password'
}

function brokerKey(name: string) {
  return brokerConfigs.get(name) ?? dynamicOnlyBrokerConfigs.get(name) ?? brokerConfigs.get(listenerOverride(name)?.name ?? '')
}
