import { type Outcome, refused } from '../outcome.ts'
import { recordBytesPerRequestMax, recordsPerRequestMax } from '../settings.ts'

/** An upper bound of a record's framing, lengths and numeric fields, in bytes. */
const recordOverheadBytes = 64

/** Kafka's response to a request whose records do not fit one atomic batch. */
export const tooLarge: Outcome = refused('POLICY_VIOLATION', 'Unable to perform excessively large batch operation.')

/** Whether the records are too many or too large for one atomic batch. `fieldsOf` returns a record's fields of variable length. */
export function exceedsOneBatch<R>(records: readonly R[], fieldsOf: (record: R) => readonly (string | Buffer)[]): boolean {
  if (records.length > recordsPerRequestMax) return true
  const fieldBytes = records.flatMap(fieldsOf).reduce((sum, field) => sum + Buffer.byteLength(field), 0)
  return fieldBytes + records.length * recordOverheadBytes > recordBytesPerRequestMax
}
