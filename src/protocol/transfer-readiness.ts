import { PrivateField } from './private-field.ts'
import { bool } from './schema.ts'

/**
 * In every BrokerHeartbeat request (decision 0201). `isReady`: the broker knows that its leaderships will move, and the ISRs have every
 * record that it has acknowledged with acks=1. A broker that sends the field also confirms, with AlterPartition, a reassignment that lets an
 * ISR member replace it as leader.
 */
export const transferReadinessField = new PrivateField('TransferReadiness', { isReady: bool('0+') })
