import type { NodeId } from '../../base/units.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import { isOdradekBroker } from '../../metadata/session-times.ts'
import { TRANSACTION_VERSION } from '../../metadata/supported-features.ts'

/**
 * A registered broker whose release cannot write transaction markers, if there is one. A transaction on its partitions could never end, so
 * none may start. Fenced brokers count, because they can return. Kafka 3.9 has transactions without registering the feature.
 */
export function brokerWithoutTransactions(image: ClusterImage): NodeId | undefined {
  for (const { id, features } of image.brokers.all())
    if (isOdradekBroker(features) && !features.some((it) => it.name === TRANSACTION_VERSION && it.maxSupportedVersion > 0)) return id
  return undefined
}
