import { PrivateField } from './private-field.ts'
import { int64 } from './schema.ts'

/** In a partition of a Fetch response, for a follower that is catching up. Without it, each new replica would restart the retention. */
export const arrivalTimeField = new PrivateField('ArrivalTime', {
  /** None of the records arrived in the partition after this time. */
  arrivedAt: int64('0+'),
})
