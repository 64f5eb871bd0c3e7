// A coordinator that runs Kafka lets the movers' offsets expire. The next mover then moves the retained records again.
import { OdradekError } from '../../base/odradek-error.ts'
import { type Millis, partitionName, type Timestamp, type TopicPartition } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { check, onlyResult } from '../../network/client/admin-error.ts'
import { listOffsets } from '../../network/client/offsets.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { moverGroupOf, timerDelayMs } from '../../protocol/queues/job-timers.ts'
import type { ReleaseGate } from '../../client/consumer/release-gate.ts'
import type { Reporter } from '../../client/events.ts'

/** A new queue has no offsets either. An offset is assumed to last at least this long; the brokers' default is seven days. */
const offsetsRetentionMsMin: Millis = 3_600_000

/** Returns the check of a timer partition without an offset. It must precede the first commit, which removes the evidence. */
export function lostOffsetCheck(client: AdminClient, queue: string, gate: ReleaseGate, reporter: Reporter, topicAgeMs: () => Millis) {
  const { clock } = client.ports
  const checkedAt = new Map<number, Millis>()
  let hasReported = false
  return async ({ topic, partition }: TopicPartition): Promise<void> => {
    // No offset expires that soon, however far the wall clock has jumped.
    if (Math.min(topicAgeMs(), clock.mono() - (checkedAt.get(partition) ?? -Infinity)) < offsetsRetentionMsMin) return
    const name = partitionName(topic, partition)
    const firstOffsetSince = async (time: Timestamp) => {
      const action = `list the offsets of ${name}`
      const { offset, error } = onlyResult(await listOffsets(client, [{ topic, partition }], time, { retry: false }), action)
      check(ErrorCode[error ?? 'NONE'], action)
      return offset
    }
    const first = await firstOffsetSince(0)
    if (first === null) return void checkedAt.set(partition, clock.mono())
    // Kafka sends no time.
    const now = gate.now() ?? Math.floor(clock.wall())
    const firstRecent = await firstOffsetSince(Math.max(0, now - timerDelayMs(partition) - offsetsRetentionMsMin))
    checkedAt.set(partition, clock.mono())
    if (firstRecent === first || hasReported) return
    hasReported = true
    const text =
      `Group ${moverGroupOf(queue)} has no offset for the overdue records of ${name}. Unless this is the queue's first mover, ` +
      `the offsets have expired or were deleted, and delayed jobs of queue ${queue} run again. Recognize them by job.idempotencyKey.`
    reporter.onError(new OdradekError('JOBS_MAY_REPEAT', text))
  }
}
