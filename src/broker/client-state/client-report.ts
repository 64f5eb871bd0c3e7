import type { Clock } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import type { Handler } from '../../network/server/handlers.ts'
import { type ClientFinding, clientFindingsField } from '../../protocol/client-findings.ts'
import { healthRequestField } from '../../protocol/health-fields.ts'
import type { OffsetsBeyondEnd } from '../lag/offsets-beyond-end.ts'
import type { HostedPartitions } from '../replicas/hosted-partitions.ts'
import type { ClientStateLimits } from './client-state-limits.ts'
import { findingPartitionsMax } from './recent-findings.ts'

/** The time for a coordinator to abort a transaction after its timeout (ProducerStateManager.LATE_TRANSACTION_BUFFER_MS). */
const lateTransactionBufferMs: Millis = 300_000

export interface ClientReportDeps {
  readonly clock: Clock
  readonly view: { readonly config: ServerConfig }
  readonly hosted: HostedPartitions
  readonly clientState: ClientStateLimits
  readonly offsetsBeyondEnd: OffsetsBeyondEnd
}

/** Adds the findings about clients to the responses to `health`, whose requests name no single partitions. */
export function withClientReport(deps: ClientReportDeps, describeLogDirs: Handler<'describeLogDirs'>): Handler<'describeLogDirs'> {
  return (request, context) => {
    if (healthRequestField.read(request) === null || (request.topics ?? []).length > 0) return describeLogDirs(request, context)
    return deps.offsetsBeyondEnd.findings().then(async (offsets) => {
      const response = await describeLogDirs(request, context)
      const findings = [...deps.clientState.findings(), ...hangingTransactions(deps), ...offsets]
      if (findings.length === 0 || typeof response !== 'object') return response
      return { ...response, ...clientFindingsField.write({ findings }, response) }
    })
  }
}

/**
 * Counts from when this broker saw the transaction's last batch, because clients set the timestamps. A mirror's transactions follow the
 * timeout of its source, and stay open while it is paused.
 */
function hangingTransactions({ clock, view, hosted }: ClientReportDeps): ClientFinding[] {
  const timeoutMs = view.config.transactionMaxTimeoutMs
  const lateBefore = clock.wall() - timeoutMs - lateTransactionBufferMs
  const partitions: string[] = []
  for (const it of hosted.all())
    if (it.isLeader && it.mirror === null && (it.log.oldestTransaction()?.seenAt ?? Infinity) < lateBefore) partitions.push(it.name)
  if (partitions.length === 0) return []
  const subject = `transaction.max.timeout.ms=${timeoutMs}`
  return [{ kind: 'hanging-transaction', subject, partitions: partitions.slice(0, findingPartitionsMax) }]
}
