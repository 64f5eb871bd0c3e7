// The tagged fields with which nodes verify the timeline of the metadata (decision 0106).
import { PrivateField } from './private-field.ts'
import { array, bool, int32, int64, structs, uuid } from './schema.ts'

/** In a broker's BrokerRegistration, BrokerHeartbeat and metadata Fetch requests: its `TimelinePosition`. The list is empty if it has none. */
export const timelinePositionField = new PrivateField('TimelinePosition', {
  positions: structs('0+', { origin: uuid('0+'), term: uuid('0+'), termStart: int64('0+'), offset: int64('0+'), generation: int32('0+') }),
  /** The broker runs with `odradek.metadata.loss.check.enable=false`. */
  acceptsLoss: bool('0+'),
})

/** In a BrokerRegistration or BrokerHeartbeat response with an error: the broker must not act on the metadata. */
export const blockedBrokerField = new PrivateField('BlockedBroker', {
  /** False if the broker only waits, because the controller is frozen. */
  isInConflict: bool('0+'),
})

/** In a DescribeCluster response, while there is a conflict. */
export const timelineConflictField = new PrivateField('TimelineConflict', {
  brokers: array('0+', 'int32'),
  /** The controller makes no changes. */
  isFrozen: bool('0+'),
})

/**
 * In BrokerRegistration and BrokerHeartbeat requests: the offset of the position that the process has written to all its log directories,
 * or -1. A later process that finds an older position runs on a restored disk.
 */
export const storedPositionField = new PrivateField('StoredPosition', { offset: int64('0+') })
