import { PrivateField } from './private-field.ts'
import { int64 } from './schema.ts'

/** In a marker of WriteTxnMarkers. The leader stores the number in the marker's batch (decision 0175). */
export const transactionNumberField = new PrivateField('TransactionNumber', { number: int64('0+') })

/** In a commit marker whose coordinator may have lost the producer's later transactions. The marker must end none of them (decision 0199). */
export const lowestNumberField = new PrivateField('LowestTransactionNumber', { number: int64('0+') })
