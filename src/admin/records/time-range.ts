import type { Timestamp } from '../../base/units.ts'
import type { Position } from '../../client/records/positions.ts'
import type { ConsumedRecord } from '../../client/records/topic-record.ts'
import { AdminError } from '../../network/client/admin-error.ts'

/**
 * Tests whether a record's timestamp is before `until`, and not before a time in `from`. Producers choose the timestamps, so any later offset
 * can be inside or outside the range, and a reader must continue to the end of the log.
 */
export function timeRangeTest(from: Position | undefined, until: Timestamp | undefined): (record: ConsumedRecord) => boolean {
  if (until === undefined && from?.type !== 'time') return () => true
  const since = from?.type === 'time' ? from.timestamp : 0
  const end = until ?? Infinity
  if (end <= since) throw new AdminError('INVALID_ARGUMENT', 'The time range is empty. Choose an end that is later than its start.')
  return ({ timestamp }) => timestamp >= since && timestamp < end
}
