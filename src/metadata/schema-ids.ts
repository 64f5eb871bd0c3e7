// The counter of schema ids. It is in the metadata, so that a loss of records in `_schemas` cannot make the registry repeat an id.
import { parseStruct } from '../protocol/json-struct.ts'
import { int32, type StructOf } from '../protocol/schema.ts'
import type { ClusterImage } from './image.ts'
import { timelineResource } from './timeline.ts'

export const schemaIdsKey = 'odradek.schema.ids'
export const schemaIdMax = 2 ** 31 - 1

const schemaIdsFields = {
  highestId: int32('0+'),
  /** These identify the last switch of sites after which ids were skipped. */
  switchNumber: int32('0+'),
  promotionEpoch: int32('0+'),
}

export type SchemaIds = StructOf<typeof schemaIdsFields>

export function schemaIdsOf(image: ClusterImage): SchemaIds {
  const text = image.configs.of(timelineResource.type, timelineResource.name).get(schemaIdsKey) ?? ''
  return (parseStruct(schemaIdsFields, text) as SchemaIds | null) ?? { highestId: 0, switchNumber: 0, promotionEpoch: -1 }
}

export function schemaIdsRecord(ids: SchemaIds) {
  return { resourceType: timelineResource.type, resourceName: timelineResource.name, name: schemaIdsKey, value: JSON.stringify(ids) }
}

/** The config records with which a recovery skips the ids of the lost timeline. None if the metadata knows of no registry. */
export function skipSchemaIds(image: ClusterImage, count: number): ReturnType<typeof schemaIdsRecord>[] {
  const ids = schemaIdsOf(image)
  return ids.highestId === 0 ? [] : [schemaIdsRecord({ ...ids, highestId: Math.min(ids.highestId + count, schemaIdMax) })]
}
