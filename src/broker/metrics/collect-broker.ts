import { TimeSlices } from '../../base/time-slices.ts'
import { brokerFamilies as families } from '../../base/metrics/families/broker.ts'
import { labels, type MetricWriter } from '../../base/metrics/writer.ts'
import type { BrokerContext } from '../broker-context.ts'
import type { LogDirManager } from '../log-dirs/log-dir-manager.ts'
import type { LifecycleState } from '../metadata/lifecycle.ts'
import type { ReplicaManager } from '../replicas/replica-manager.ts'
import { collectDirectories } from './collect-directories.ts'
import { collectOfflineReplicas, collectReplicas } from './collect-replicas.ts'
import { collectTraffic } from './collect-traffic.ts'

/** The values of Kafka's BrokerState. */
const brokerStates = { starting: 1, recovery: 2, running: 3, pendingControlledShutdown: 6, shuttingDown: 7 } as const

export interface MeasuredBroker {
  readonly context: BrokerContext
  readonly replicas: ReplicaManager
  readonly logDirs: LogDirManager
  readonly lifecycle: LifecycleState
  readonly hasStarted: boolean
}

/** Adds the broker's state, log directories, replicas and traffic. Yields to the event loop between time slices. */
export async function collectBroker(writer: MetricWriter, broker: MeasuredBroker): Promise<void> {
  const { context, replicas } = broker
  const { clock, containedErrors } = context.ports
  const slices = new TimeSlices(clock)
  const state = stateOf(broker)
  writer.add(families.state, state)
  writer.add(families.isFenced, Number(broker.lifecycle === 'starting' || broker.lifecycle === 'fenced'))
  writer.add(families.unreachableBrokers, context.links.unreachable.length)
  for (const scope of ['request', 'task', 'coordinator'] as const)
    writer.add(families.containedErrors, containedErrors.count(scope), labels({ scope }))
  collectDirectories(writer, context, broker.logDirs)
  await collectReplicas(writer, context, replicas, slices)
  if (state === brokerStates.running) await collectOfflineReplicas(writer, context, replicas, slices)
  await collectTraffic(writer, context.traffic, clock, slices)
}

/** As in Kafka, a broker that is fenced after its start stays in the state "running". */
function stateOf({ lifecycle, hasStarted }: MeasuredBroker): number {
  if (lifecycle === 'shutting-down') return brokerStates.pendingControlledShutdown
  if (lifecycle === 'stopped') return brokerStates.shuttingDown
  if (hasStarted) return brokerStates.running
  return lifecycle === 'starting' ? brokerStates.starting : brokerStates.recovery
}
