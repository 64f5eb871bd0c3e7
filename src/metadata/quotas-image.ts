import { newRecord } from './new-record.ts'
import type { MetadataRecord } from './record-types.ts'
import type { ClientQuotaRecord } from './records/configs.ts'

/** Pairs of an entity type (`user`, `client-id`, `ip`) and a name. A null name is the default entity. */
export type QuotaEntity = ClientQuotaRecord['entity']

export const quotaEntityTypes: readonly string[] = ['user', 'client-id', 'ip']

/** Identifies an entity, whatever the order of its pairs. */
export function quotaEntityKey(entity: QuotaEntity): string {
  const parts = entity.map(({ entityType, entityName }) => [entityType, entityName] as const)
  return JSON.stringify(parts.sort(([a], [b]) => (a < b ? -1 : 1)))
}

/** The client quotas in the metadata log. This class only stores them. */
export class QuotasImage {
  /** Increases with every change. */
  revision = 0
  private readonly entities = new Map<string, { readonly entity: QuotaEntity; readonly quotas: Map<string, number> }>()

  all(): Iterable<{ readonly entity: QuotaEntity; readonly quotas: ReadonlyMap<string, number> }> {
    return this.entities.values()
  }

  of(entity: QuotaEntity): ReadonlyMap<string, number> {
    return this.entities.get(quotaEntityKey(entity))?.quotas ?? new Map()
  }

  set(record: ClientQuotaRecord): void {
    this.revision += 1
    const key = quotaEntityKey(record.entity)
    let entry = this.entities.get(key)
    if (record.remove) {
      entry?.quotas.delete(record.key)
      if (entry?.quotas.size === 0) this.entities.delete(key)
      return
    }
    if (entry === undefined) this.entities.set(key, (entry = { entity: record.entity, quotas: new Map() }))
    entry.quotas.set(record.key, record.value)
  }

  *toRecords(metadataVersion: number): Iterable<MetadataRecord> {
    for (const { entity, quotas } of this.entities.values()) {
      for (const [key, value] of quotas) yield newRecord('clientQuota', metadataVersion, { entity, key, value, remove: false })
    }
  }
}
