import type { TlsStores } from '../../base/ports.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import { brokersInMaintenance } from '../../metadata/maintenance.ts'
import { healthReportField, healthRequestField } from '../../protocol/health-fields.ts'
import type { Tagged } from '../../protocol/schema.ts'

/** Adds this node's health report to the response, if the request asks for it. */
export function withHealthReport<R extends Tagged>(request: Tagged, response: R, image: ClusterImage, stores: TlsStores | undefined): R {
  if (healthRequestField.read(request) === null) return response
  const certificates = stores?.certificates().filter((it) => it.needsRenewal) ?? []
  return { ...response, ...healthReportField.write({ brokersInMaintenance: brokersInMaintenance(image), certificates }, response) }
}
