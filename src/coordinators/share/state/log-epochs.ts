import { PrivateField } from '../../../protocol/private-field.ts'
import { int32, int64, type Message, structs, type Tagged } from '../../../protocol/schema.ts'

export const logEpochsField = new PrivateField('ShareLogEpochs', {
  epochs: structs('0+', { epoch: int32('0+'), startOffset: int64('0+') }),
})

/**
 * The latest leader epochs of the log that a share-partition's state describes, in order. The last one is that of the leader that loaded the
 * state. After an unclean election, they show where the new leader's log diverges (decision 0168).
 */
export type LogEpochs = Message<typeof logEpochsField.schema>['epochs']

export const logEpochsMax = 16
/** An upper bound on the encoded field. */
export const logEpochsBytesMax = 8 + 13 * logEpochsMax

export function logEpochsOf(message: Tagged): LogEpochs | undefined {
  return logEpochsField.read(message)?.epochs.slice(-logEpochsMax)
}

/** To be spread into a message. It keeps the other fields of `others`. */
export function logEpochsTag(epochs: LogEpochs | undefined, others: Tagged = {}): Tagged {
  if (epochs !== undefined) return logEpochsField.write({ epochs }, others)
  return others.unknownTags === undefined ? {} : { unknownTags: others.unknownTags }
}
