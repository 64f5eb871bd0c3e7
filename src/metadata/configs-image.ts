import { deadLetterKeys, deadLetterTopicOf } from '../config/dead-letter-configs.ts'
import type { ChangeLog } from './changes.ts'
import { newRecord } from './new-record.ts'
import type { MetadataRecord } from './record-types.ts'
import type { ConfigRecord } from './records/configs.ts'

/** org.apache.kafka.common.config.ConfigResource.Type */
export const ResourceType = { TOPIC: 2, BROKER: 4, BROKER_LOGGER: 8, CLIENT_METRICS: 16, GROUP: 32 } as const
export type ResourceType = number

/** The owner of a config: a topic by name, a broker by id, or the cluster-wide broker default by the name ''. */
export interface ConfigResource {
  readonly type: ResourceType
  readonly name: string
}

const NOTHING: ReadonlyMap<string, string> = new Map()
const NO_GROUPS: ReadonlySet<string> = new Set()

/** Dynamic config overrides by resource. Defaults are not included. */
export class ConfigsImage {
  private readonly resources = new Map<string, { readonly resource: ConfigResource; readonly values: Map<string, string> }>()
  /** The authorizer needs this lookup for each request to a dead-letter topic. It has no empty sets. */
  private readonly groupsByDeadLetterTopic = new Map<string, Set<string>>()

  /** Values by name; empty when nothing is set. */
  of(type: ResourceType, name: string): ReadonlyMap<string, string> {
    return this.resources.get(keyOf(type, name))?.values ?? NOTHING
  }

  ofTopic(name: string): ReadonlyMap<string, string> {
    return this.of(ResourceType.TOPIC, name)
  }

  /** The cluster-wide broker defaults. */
  clusterDefaults(): ReadonlyMap<string, string> {
    return this.of(ResourceType.BROKER, '')
  }

  groupsWithDeadLetterTopic(topic: string): ReadonlySet<string> {
    return this.groupsByDeadLetterTopic.get(topic) ?? NO_GROUPS
  }

  /** Resources with at least one override. */
  *all(): Iterable<ConfigResource> {
    for (const { resource } of this.resources.values()) yield resource
  }

  set(record: ConfigRecord, changes: ChangeLog): void {
    const { resourceType: type, resourceName: name, value } = record
    const key = keyOf(type, name)
    const isIndexed = type === ResourceType.GROUP && record.name === deadLetterKeys.topicName
    if (isIndexed) this.indexGroup(name, 'delete')
    let entry = this.resources.get(key)
    if (value === null) {
      entry?.values.delete(record.name)
      if (entry?.values.size === 0) this.resources.delete(key)
    } else {
      if (entry === undefined) this.resources.set(key, (entry = { resource: { type, name }, values: new Map() }))
      entry.values.set(record.name, value)
    }
    if (isIndexed) this.indexGroup(name, 'add')
    changes.configChanged({ type, name })
  }

  private indexGroup(group: string, change: 'add' | 'delete'): void {
    const topic = deadLetterTopicOf(this.of(ResourceType.GROUP, group))
    if (topic === null) return
    const groups = this.groupsByDeadLetterTopic.get(topic) ?? new Set()
    groups[change](group)
    if (groups.size === 0) this.groupsByDeadLetterTopic.delete(topic)
    else this.groupsByDeadLetterTopic.set(topic, groups)
  }

  /** Deleting a topic removes its configs implicitly, without ConfigRecords. */
  removeTopic(name: string, changes: ChangeLog): void {
    if (this.resources.delete(keyOf(ResourceType.TOPIC, name))) changes.configChanged({ type: ResourceType.TOPIC, name })
  }

  *toRecords(metadataVersion: number): Iterable<MetadataRecord> {
    for (const { resource, values } of this.resources.values()) {
      for (const [name, value] of values) {
        yield newRecord('config', metadataVersion, { resourceType: resource.type, resourceName: resource.name, name, value })
      }
    }
  }
}

function keyOf(type: ResourceType, name: string): string {
  return `${type}:${name}`
}
