// Odradek's only record type in `__consumer_offsets`. Every Kafka release that can read version 4 of an offset skips an unknown type.
import { bool, int32, int64, message, type Message, string, uuid } from '../../../protocol/schema.ts'

const recordType = 21_400

/** A committed offset of a topic that does not exist. The topic id keeps a new topic of the same name from overwriting it. */
export const keptOffsetKey = message(
  'KeptOffsetKey',
  recordType,
  { versions: '0', flexible: 'none' },
  { groupId: string('0'), topicId: uuid('0'), partition: int32('0') },
)
export type KeptOffsetKey = Message<typeof keptOffsetKey>

export const keptOffsetValue = message(
  'KeptOffsetValue',
  recordType,
  { versions: '0', flexible: '0+' },
  {
    topic: string('0+'),
    offset: int64('0+'),
    leaderEpoch: int32('0+'),
    metadata: string('0+'),
    keptAt: int64('0+'),
    /** The coordinator saw the deletion. Otherwise the topic was only missing from the metadata, and may return with its records. */
    isDeleted: bool('0+'),
    /** The topic is not deleted, but about to be restored. */
    isStaged: bool('0+'),
    /** For a staged offset: the id of the topic that has the name until the restore, or the zero id. */
    replacedTopicId: uuid('0+'),
  },
)
export type KeptOffsetValue = Message<typeof keptOffsetValue>
