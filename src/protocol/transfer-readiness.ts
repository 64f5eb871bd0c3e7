import { PrivateField } from './private-field.ts'
import { bool } from './schema.ts'

/**
 * In the BrokerHeartbeat requests of release 0.8.0, whose leaders acknowledge acks=1 before the followers have the records. `isReady`: the
 * broker knows that it is in maintenance, and the followers have caught up. A rolling upgrade drains such a broker only then (decision 0201).
 */
export const transferReadinessField = new PrivateField('TransferReadiness', { isReady: bool('0+') })
