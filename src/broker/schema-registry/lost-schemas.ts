import { schemaIdsOf } from '../../metadata/schema-ids.ts'
import type { NodeFinding } from '../../protocol/health-fields.ts'
import { SCHEMAS_TOPIC } from '../../protocol/internal-topics.ts'
import type { MetadataView } from '../metadata/metadata-view.ts'

/** A warning of `health` while ids have been given out and `_schemas` does not exist. */
export function lostSchemasFindings({ image, config }: Pick<MetadataView, 'image' | 'config'>): readonly NodeFinding[] {
  const { highestId } = schemaIdsOf(image)
  if (config.schemaRegistryListener === null || highestId === 0 || image.topics.byName(SCHEMAS_TOPIC) !== undefined) return []
  const message =
    `The topic ${SCHEMAS_TOPIC} was deleted, so consumers cannot decode records with schema ids up to ${highestId}. ` +
    `Restore it with "odradek topic restore ${SCHEMAS_TOPIC}".`
  return [{ kind: 'schemas-lost', message, nodes: [], partitions: [], isWarning: true }]
}
