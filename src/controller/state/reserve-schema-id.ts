import { NO_EPOCH } from '../../base/units.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import { mirrorOf, promotionEpochGap } from '../../metadata/mirrors.ts'
import { schemaIdMax, type SchemaIds, schemaIdsOf, schemaIdsRecord } from '../../metadata/schema-ids.ts'
import { siteOf } from '../../metadata/site.ts'
import { SCHEMAS_TOPIC } from '../../protocol/internal-topics.ts'
import type { ControllerRequest, ControllerResponse } from './commands.ts'
import { done, refused } from './outcome.ts'
import type { ControllerState, RecordBatch } from './state.ts'

/** The other site may have given out this many ids that the link has not copied. */
const idsSkippedPerSwitch = 10_000

/** ReserveSchemaId (20072). A repeated request only leaves an id unused. */
export function reserveSchemaId(
  { image }: ControllerState,
  request: ControllerRequest<'reserveSchemaId'>,
  out: RecordBatch,
): ControllerResponse<'reserveSchemaId'> {
  const before = schemaIdsOf(image)
  const raised = { ...before, highestId: Math.max(before.highestId, request.highestId) }
  const after = request.needsNewId ? withNewId(image, raised) : raised
  const hasTopic = image.topics.byName(SCHEMAS_TOPIC) !== undefined
  if (after.highestId > schemaIdMax) return { ...refused('POLICY_VIOLATION', 'All schema ids are used.'), highestId: 0, hasTopic }
  if (after.highestId > before.highestId) out.add('config', schemaIdsRecord(after))
  return { ...done, highestId: after.highestId, hasTopic }
}

function withNewId(image: ClusterImage, ids: SchemaIds): SchemaIds {
  const mirror = mirrorOf(image, SCHEMAS_TOPIC)
  const promotionEpoch = mirror?.promotionEpoch ?? NO_EPOCH
  // The site's number also covers a failover before the link had created the topic.
  const { switchNumber } = siteOf(image)
  const hasSwitched = switchNumber > ids.switchNumber || promotionEpoch > ids.promotionEpoch
  // After a failover, the other site's own skip may be among the lost records. The epoch counts the switches of both sites.
  const skips = mirror?.wasPromoted === true ? 1 : Math.max(1, Math.floor(promotionEpoch / promotionEpochGap))
  return { highestId: ids.highestId + 1 + (hasSwitched ? skips * idsSkippedPerSwitch : 0), switchNumber, promotionEpoch }
}
