// What compaction has removed from a log, as it is stored and as replicas exchange it (decision 0160).
import { PrivateField } from './private-field.ts'
import { int32, int64, type Message } from './schema.ts'

/**
 * In a partition of a Fetch response: the leader's compaction state, for a follower that is catching up. In the request: the follower's compaction state,
 * while its log ends below one of the two offsets. A mirror sends an empty compaction state to get its source's.
 */
export const compactionStateField = new PrivateField('CompactionState', {
  /** A random number that changes with every removal of tombstones or transaction markers. A copy of the log inherits it. */
  id: int64('0+'),
  /** Every removed tombstone and marker was below this offset. */
  removedBelow: int64('0+'),
  /** Records below this offset may have replaced earlier records of their key. */
  cleanedBelow: int64('0+'),
  /** The leader epoch of the record before `cleanedBelow`; -1 if unknown. */
  cleanedEpoch: int32('0+'),
})

export type CompactionState = Message<typeof compactionStateField.schema>
