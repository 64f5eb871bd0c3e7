import { limiterPerKind } from '../../../base/log-rate-limiter.ts'
import { quoted } from '../../../base/log-text.ts'
import type { Clock, Log } from '../../../base/ports.ts'
import type { Millis } from '../../../base/units.ts'
import type { ServerConfig } from '../../../config/server-config.ts'
import type { Handler } from '../../../network/server/handlers.ts'
import { type ClientFinding, clientFindingsField } from '../../../protocol/client-findings.ts'
import { healthRequestField } from '../../../protocol/health-fields.ts'
import type { OffsetsBeyondEnd } from '../../lag/offsets-beyond-end.ts'
import type { HostedPartitions } from '../../replicas/hosted-partitions.ts'
import type { QueueMonitor } from '../../share/unfinished/queue-monitor.ts'
import type { ShareRetention } from '../../share/unfinished/share-retention.ts'
import { lateTransactionPartitions } from '../../transactions/late-transactions.ts'
import type { ClientStateLimits } from '../../client-state/client-state-limits.ts'
import { findingPartitionsMax } from '../../client-state/recent-findings.ts'

const logIntervalMs: Millis = 600_000

export interface ClientReportDeps {
  readonly clock: Clock
  readonly log: Log
  readonly view: { readonly config: ServerConfig }
  readonly hosted: HostedPartitions
  readonly clientState: ClientStateLimits
  readonly offsetsBeyondEnd: OffsetsBeyondEnd
  readonly shareRetention: Pick<ShareRetention, 'findings'>
  readonly queueMonitor: Pick<QueueMonitor, 'findings'>
}

/** Adds the findings about clients to the responses to `health`, whose requests name no single partitions. */
export function withClientReport(deps: ClientReportDeps, describeLogDirs: Handler<'describeLogDirs'>): Handler<'describeLogDirs'> {
  const limiterOf = limiterPerKind(logIntervalMs)
  const warn = (event: 'hanging-transaction' | 'offset-beyond-log-end', message: string): void => {
    if (limiterOf(event).admit(deps.clock.mono())) deps.log.write('warn', event, message)
  }
  return (request, context) => {
    if (healthRequestField.read(request) === null || (request.topics ?? []).length > 0) return describeLogDirs(request, context)
    const pending = [deps.offsetsBeyondEnd.findings(), deps.shareRetention.findings(), deps.queueMonitor.findings()] as const
    return Promise.all(pending).then(async ([offsets, shares, stalls]) => {
      const response = await describeLogDirs(request, context)
      const hanging = hangingTransactions(deps)
      for (const { subject, partitions } of hanging)
        warn(
          'hanging-transaction',
          `A transaction in ${partitions.join(', ')} has outlived ${subject}. Run odradek cluster transaction find-hanging.`,
        )
      for (const { subject, partitions } of offsets)
        warn(
          'offset-beyond-log-end',
          `Group ${quoted(subject)} has committed offsets beyond the end of ${partitions.join(', ')}. Reset them.`,
        )
      const findings = [...deps.clientState.findings(), ...hanging, ...offsets, ...shares, ...stalls]
      if (findings.length === 0 || typeof response !== 'object') return response
      return { ...response, ...clientFindingsField.write({ findings }, response) }
    })
  }
}

function hangingTransactions({ clock, view, hosted }: ClientReportDeps): ClientFinding[] {
  const partitions = lateTransactionPartitions(clock, view.config, hosted).slice(0, findingPartitionsMax)
  const subject = `transaction.max.timeout.ms=${view.config.transactionMaxTimeoutMs}`
  return partitions.length === 0 ? [] : [{ kind: 'hanging-transaction', subject, partitions }]
}
