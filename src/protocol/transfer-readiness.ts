import type { NodeId } from '../base/units.ts'
import { PrivateField } from './private-field.ts'
import { bool } from './schema.ts'

/**
 * In every BrokerHeartbeat request (decision 0201). `isReady`: the broker knows that its leaderships will move, and the ISRs have every
 * record that it has acknowledged with acks=1. A broker that sends the field also confirms, with AlterPartition, a reassignment that lets an
 * ISR member replace it as leader.
 */
export const transferReadinessField = new PrivateField('TransferReadiness', { isReady: bool('0+') })

interface Placement {
  readonly leader: NodeId
  readonly isr: readonly NodeId[]
  readonly replicas: readonly NodeId[]
  readonly addingReplicas: readonly NodeId[]
  readonly removingReplicas: readonly NodeId[]
}

/**
 * Whether a change lets an ISR member replace the leader at once: a reassignment has nothing left to copy before it removes the leader, or
 * prefers that member. The leader confirms such a change with AlterPartition (decision 0201).
 */
export function needsLeaderConfirmation(before: Placement, after: Placement): boolean {
  const { leader, isr, replicas, addingReplicas, removingReplicas } = after
  if (removingReplicas.includes(leader) && addingReplicas.every((id) => isr.includes(id))) return true
  const preferred = replicas[0] ?? leader
  return preferred !== leader && preferred !== before.replicas[0] && isr.includes(preferred)
}
