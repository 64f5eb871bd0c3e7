import { LogRateLimiter } from '../../../base/log-rate-limiter.ts'
import type { Ports } from '../../../base/ports.ts'
import type { Millis, Timestamp } from '../../../base/units.ts'
import type { LogConfig } from '../../../log/log-config.ts'
import type { ClientFinding } from '../../../protocol/client-findings.ts'
import type { BatchHeader } from '../../../protocol/records/batch-header.ts'
import { type Client, describeClient } from '../../client-state/clients.ts'
import { RecentFindings } from '../../client-state/recent-findings.ts'
import type { HostedPartition } from '../../replicas/hosted-partition.ts'

const logIntervalMs: Millis = 600_000
const topicsPerIntervalMax = 20
/** How long `health` warns after the last such batch, so that the warning about a backfill ends by itself. */
const reportedMs: Millis = 3_600_000
/** In seconds, these are the years 2001 to 2286. In milliseconds, they are in 1970. */
const secondsRange = { min: 1e9, max: 1e10 }

/** Reports produced batches that retention may delete at its next check. Like Kafka, the broker accepts them. */
export class RecordsPastRetention {
  private readonly ports: Pick<Ports, 'clock' | 'log'>
  private readonly limiter = new LogRateLimiter(logIntervalMs, topicsPerIntervalMax)
  private readonly recent = new RecentFindings()

  constructor(ports: Pick<Ports, 'clock' | 'log'>) {
    this.ports = ports
  }

  /** Runs for every produced batch. `header` is the validated one, whose maximum timestamp is that of the records. */
  onAppended(partition: HostedPartition, header: BatchHeader, now: Timestamp, client: Client): void {
    if (isPastRetention(partition.log.config, header.maxTimestamp, now)) this.report(partition, header, now, client)
  }

  findings(): readonly ClientFinding[] {
    return this.recent.list(this.ports.clock.mono())
  }

  private report(partition: HostedPartition, { maxTimestamp, recordCount }: BatchHeader, now: Timestamp, client: Client): void {
    const { clock, log } = this.ports
    const setting = `retention.ms=${partition.log.config.retentionMs}`
    partition.traffic.onAppendPastRetention(recordCount)
    this.recent.add({ kind: 'records-past-retention', subject: setting, partition: partition.name, until: clock.mono() + reportedMs })
    if (!this.limiter.admit(clock.mono(), partition.topic)) return
    const message =
      `Records from ${describeClient(client)} in ${partition.name} are already past ${setting}, so retention can delete them at once. ` +
      `Their latest timestamp is ${maxTimestamp} (${new Date(maxTimestamp).toISOString()}), ` +
      `and this broker's time is ${new Date(now).toISOString()}. ${remedyFor(maxTimestamp)}`
    log.write('warn', 'records-past-retention', message)
  }
}

/** The rule of retention by time, for a segment with only this batch. */
function isPastRetention(config: LogConfig, maxTimestamp: Timestamp, now: Timestamp): boolean {
  if (!config.cleanupDelete || config.retentionMs < 0) return false
  // Retention then counts from the append (`Segment.retentionTimestamp`).
  if (config.timestampType === 'LogAppendTime' || maxTimestamp < 0) return false
  return now - maxTimestamp > config.retentionMs
}

function remedyFor(timestamp: Timestamp): string {
  if (secondsRange.min <= timestamp && timestamp < secondsRange.max) return 'The timestamp looks like seconds. Send milliseconds.'
  return "Check both clocks. To keep old records, raise the topic's retention.ms or set message.timestamp.type=LogAppendTime."
}
