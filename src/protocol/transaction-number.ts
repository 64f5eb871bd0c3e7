import { PrivateField } from './private-field.ts'
import { int64 } from './schema.ts'

/** In a marker of WriteTxnMarkers. The leader stores the number in the marker's batch (decision 0175). */
export const transactionNumberField = new PrivateField('TransactionNumber', { number: int64('0+') })
