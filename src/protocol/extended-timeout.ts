import { PrivateField } from './private-field.ts'
import { int32 } from './schema.ts'

/** In a BrokerHeartbeat response, while slowness keeps the active controller's fetch timeout above the configured one. */
export const extendedTimeoutField = new PrivateField('ExtendedTimeout', { timeoutMs: int32('0+') })

/** In a BrokerHeartbeat response while the cluster is overloaded. It does not extend the lease, because the next controller does not know it. */
export const sessionExtensionField = new PrivateField('SessionExtension', { extensionMs: int32('0+') })

/** In a Fetch response for the metadata log: the leader is about to compute a batch of this many records (decision 0120). */
export const announcedBatchField = new PrivateField('AnnouncedBatch', { records: int32('0+') })
