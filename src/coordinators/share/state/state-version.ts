import { NO_EPOCH, NO_OFFSET, NO_UUID } from '../../../base/units.ts'
import { PrivateField } from '../../../protocol/private-field.ts'
import { int32, int64, type Message, type Tagged, uuid } from '../../../protocol/schema.ts'

/** In a ShareSnapshot record, in a partition's entry of a share state request, and in the result of a read. Kafka skips it. */
export const stateVersionField = new PrivateField('ShareStateVersion', {
  /** The position in `__consumer_offsets` at which the group coordinator decided the change. */
  offsetsTopicId: uuid('0+'),
  offsetsPartition: int32('0+'),
  coordinatorEpoch: int32('0+'),
  offset: int64('0+'),
  /** How often a leader has since replaced a state that was out of range. */
  resets: int32('0+'),
})

/**
 * Identifies one initialization or deletion of a share-partition's state (decision 0058). Unlike a state epoch, it keeps growing when the
 * group is deleted and created again.
 */
export type StateVersion = Message<typeof stateVersionField.schema>

/** The version of a state that Kafka or an earlier release initialized. */
export const noStateVersion: StateVersion = {
  offsetsTopicId: NO_UUID,
  offsetsPartition: -1,
  coordinatorEpoch: NO_EPOCH,
  offset: NO_OFFSET,
  resets: 0,
}

export function stateVersionOf(message: Tagged): StateVersion | undefined {
  return stateVersionField.read(message) ?? undefined
}

/** To be spread into a message. */
export function stateVersionTag(version: StateVersion | undefined): Tagged {
  return version === undefined ? {} : stateVersionField.write(version)
}

/** Negative if `one` is older. Null if the versions have no order, because they do not come from the same log. */
export function compareStateVersions(one: StateVersion, other: StateVersion): number | null {
  if (one.offsetsTopicId !== other.offsetsTopicId || one.offsetsPartition !== other.offsetsPartition) return null
  return one.coordinatorEpoch - other.coordinatorEpoch || one.offset - other.offset || one.resets - other.resets
}
