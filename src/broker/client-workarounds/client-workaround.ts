import type { MetricWriter } from '../../base/metrics/writer.ts'
import type { ServerConnection } from '../../network/server/connection.ts'
import type { HandlersOf } from '../../network/server/handlers.ts'
import type { ApiServedBy } from '../../protocol/apis.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import type { HostedPartitions } from '../replicas/hosted-partitions.ts'

export type BrokerHandlers = HandlersOf<ApiServedBy<'broker'>>

export interface WorkaroundContext extends Pick<BrokerContext, 'ports' | 'config' | 'view' | 'links'> {
  readonly hosted: HostedPartitions
  /** The open connections. Those of one listener are in the order in which they were accepted. */
  readonly connections: () => readonly ServerConnection[]
}

/**
 * A deviation from Kafka's behaviour that avoids a bug in one client library. It may change only a call that would otherwise fail or
 * lose records, and a wrong guess about the client must weaken no guarantee.
 *
 * A disabled workaround is still created, so that its metrics exist. Creating one must therefore start no timers or I/O.
 */
export interface ClientWorkaround {
  /** Returns the handlers to replace. They run after authorization and before the readiness stage, and may be called before `start`. */
  wrap(handlers: BrokerHandlers): Partial<BrokerHandlers>
  /** Called when the broker is unfenced. */
  start?(): void
  stop?(): void
  collectMetrics?(writer: MetricWriter): void
}
