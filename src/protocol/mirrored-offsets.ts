import { PrivateField } from './private-field.ts'
import { array } from './schema.ts'

/** Marks an OffsetCommit request of a link coordinator. It holds the version of each topic's mirror state, in the request's order. */
export const mirroredOffsetsField = new PrivateField('MirroredOffsets', 20_484, { versions: array('0+', 'int32') })
