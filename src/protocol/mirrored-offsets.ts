import { PrivateField } from './private-field.ts'
import { array } from './schema.ts'

/** Marks a link's OffsetCommit or AlterShareGroupOffsets request, with the version of each topic's mirror state in the request's order. */
export const mirroredOffsetsField = new PrivateField('MirroredOffsets', { versions: array('0+', 'int32') })

/** Makes a LeaveGroup request remove all members of a group, of any type, that reads one of these `truncating` topics. */
export const truncatedTopicsField = new PrivateField('TruncatedTopics', { topics: array('0+', 'string') })
