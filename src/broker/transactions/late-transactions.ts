import type { Clock } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import type { HostedPartitions } from '../replicas/hosted-partitions.ts'
import { mirrorStateOf } from '../replicas/features/replica-features.ts'

/** The time for a coordinator to abort a transaction after its timeout (ProducerStateManager.LATE_TRANSACTION_BUFFER_MS). */
const lateTransactionBufferMs: Millis = 300_000

/**
 * The leader partitions whose oldest open transaction has outlived every possible timeout. The time counts from when this broker saw the
 * transaction's last batch, because clients set the timestamps. A mirror's transactions stay open while it is paused.
 */
export function lateTransactionPartitions(clock: Clock, config: ServerConfig, hosted: HostedPartitions): string[] {
  const lateBefore = clock.mono() - config.transactionMaxTimeoutMs - lateTransactionBufferMs
  const partitions: string[] = []
  for (const it of hosted.all())
    if (it.isLeader && mirrorStateOf(it) === null && (it.log.oldestTransaction()?.seenAt ?? Infinity) < lateBefore) partitions.push(it.name)
  return partitions
}
