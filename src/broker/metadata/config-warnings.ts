import { addTo } from '../../base/grouped.ts'
import type { Log } from '../../base/ports.ts'
import type { NodeId } from '../../base/units.ts'
import { takesEffect } from '../../config/ineffective-configs.ts'
import { type ConfigResource, ResourceType } from '../../metadata/configs-image.ts'
import type { MetadataRecord } from '../../metadata/record-types.ts'

/** Logs one warning for each config without effect that a batch of metadata sets. Values are left out, because they may be secrets. */
export function warnAboutIneffectiveConfigs(log: Log, brokerId: NodeId, records: readonly MetadataRecord[]): void {
  const resourcesByConfig = new Map<string, ConfigResource[]>()
  for (const record of records) {
    if (record.type !== 'config' || record.message.value === null) continue
    const { resourceType, resourceName, name } = record.message
    const resource = { type: resourceType, name: resourceName }
    const isOtherBroker = resource.type === ResourceType.BROKER && resource.name !== '' && resource.name !== String(brokerId)
    if (!isOtherBroker && !takesEffect(resource, name)) addTo(resourcesByConfig, name, resource)
  }
  for (const [name, [first, ...others]] of resourcesByConfig) {
    if (first === undefined) continue
    const owners = others.length === 0 ? describe(first) : `${describe(first)} and ${others.length} more`
    log.write('warn', 'dynamic-config-without-effect', `The dynamic config ${name} of ${owners} is stored, but has no effect in Odradek.`)
  }
}

function describe({ type, name }: ConfigResource): string {
  if (type === ResourceType.BROKER) return name === '' ? 'all brokers' : `broker ${name}`
  if (type === ResourceType.TOPIC) return `topic ${name}`
  return type === ResourceType.GROUP ? `group ${name}` : `client metrics subscription ${name}`
}
