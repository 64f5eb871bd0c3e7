import type { NodeId } from '../base/units.ts'
import { PrivateField } from './private-field.ts'
import { int32, string, structs, type Tagged } from './schema.ts'

/** A broker that the sender cannot reach. */
export interface UnreachableBroker {
  readonly id: NodeId
  /** Its inter-broker listener, as `host:port`. */
  readonly address: string
}

/**
 * A broker that cannot reach others lists them in a tagged field of its BrokerHeartbeat requests, for the controller, and of its
 * DescribeLogDirs responses, for `health`.
 */
export const unreachableBrokersPrivateField = new PrivateField('UnreachableBrokers', {
  brokers: structs('0+', { id: int32('0+'), address: string('0+') }),
})

/** To be spread into a message. Adds nothing if the list is empty. */
export function unreachableBrokersField(brokers: readonly UnreachableBroker[]): Tagged {
  return brokers.length === 0 ? {} : unreachableBrokersPrivateField.write({ brokers })
}

/** Empty if the field is missing or malformed. */
export function unreachableBrokersOf(message: Tagged): readonly UnreachableBroker[] {
  return unreachableBrokersPrivateField.read(message)?.brokers.map(({ id, address }) => ({ id, address })) ?? []
}
