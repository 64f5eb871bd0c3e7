import { PrivateField } from './private-field.ts'
import { int32 } from './schema.ts'

/** In a partition of a DeleteRecords request: delete only if the log has this leader epoch, and the epoch ends at or after the offset. */
export const readEpochField = new PrivateField('ReadEpoch', { epoch: int32('0+') })
