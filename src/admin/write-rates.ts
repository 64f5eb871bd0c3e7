// Measures the writes to a broker's leader partitions from outside, because Kafka's protocol has no request for traffic counters.
import { type Millis, type NodeId, partitionName, type TopicPartition } from '../base/units.ts'
import { apis } from '../protocol/apis.ts'
import { ErrorCode } from '../protocol/errors.ts'
import type { AdminClient } from '../network/client/admin-client.ts'
import { isBrokerUnavailable } from '../network/client/admin-error.ts'
import { describeLogs } from './log-dirs.ts'
import { latestTimestamp } from '../network/client/offsets.ts'

/** End offsets and log sizes, by partition name. */
export interface LogSample {
  /** On the client's monotonic clock. */
  readonly at: Millis
  readonly offsets: ReadonlyMap<string, number>
  readonly sizes: ReadonlyMap<string, number>
}

/** Per second. */
export interface WriteRates {
  readonly recordsIn: number
  readonly bytesIn: number
}

/** Null if the broker does not respond in time. Partitions that it does not lead have no offset. */
export async function sampleLogs(
  client: AdminClient,
  broker: NodeId,
  partitions: readonly TopicPartition[],
  timeoutMs: Millis,
): Promise<LogSample | null> {
  const options = { timeoutMs, retry: false }
  const topics = [...Map.groupBy(partitions, (it) => it.topic)].map(([name, own]) => ({
    name,
    partitions: own.map((it) => ({ partitionIndex: it.partition, timestamp: latestTimestamp })),
  }))
  try {
    const [listed, logs] = await Promise.all([
      client.toBroker(broker, apis.listOffsets, { replicaId: -1, isolationLevel: 0, topics, timeoutMs }, options),
      describeLogs(client, broker, partitions, options),
    ])
    if (logs.failure !== null) return null
    const offsets = new Map<string, number>()
    for (const { name, partitions: own } of listed.topics)
      for (const it of own) if (it.errorCode === ErrorCode.NONE) offsets.set(partitionName(name, it.partitionIndex), it.offset)
    return { at: client.ports.clock.mono(), offsets, sizes: logs.sizes }
  } catch (error) {
    if (!isBrokerUnavailable(error)) throw error
    return null
  }
}

/** A partition counts only if both samples have it, so a leader change causes no spike. A log that has shrunk counts as unchanged. */
export function writeRates(earlier: LogSample, later: LogSample): WriteRates {
  const seconds = Math.max(1, later.at - earlier.at) / 1000
  const growth = (field: 'offsets' | 'sizes'): number => {
    let sum = 0
    for (const [name, value] of later[field]) sum += Math.max(0, value - (earlier[field].get(name) ?? value))
    return sum
  }
  return { recordsIn: growth('offsets') / seconds, bytesIn: growth('sizes') / seconds }
}
