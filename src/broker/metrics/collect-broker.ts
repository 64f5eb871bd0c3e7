import { budgetOf } from '../../base/concurrency/background-budget.ts'
import { logFamilies } from '../../base/metrics/families/logs.ts'
import { trafficFamilies } from '../../base/metrics/families/traffic.ts'
import { distributionOf } from '../../base/metrics/histogram.ts'
import { type Clock, DiskError } from '../../base/ports.ts'
import { TimeSlices } from '../../base/time-slices.ts'
import { brokerFamilies } from '../../base/metrics/families/broker.ts'
import { labels, type MetricWriter } from '../../base/metrics/writer.ts'
import { backupAgesOf } from '../../metadata/last-backups.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import type { LogDirManager } from '../log-tasks/log-dir-manager.ts'
import type { LifecycleState } from '../lifecycle/lifecycle.ts'
import type { ReplicaManager } from '../replicas/replica-manager.ts'
import { lateTransactionPartitions } from '../transactions/late-transactions.ts'
import { collectOfflineReplicas, collectReplicas } from './collect-replicas.ts'
import { type BrokerTraffic, trafficCounters } from '../context/traffic.ts'
import type { FitnessMonitor } from '../fitness/fitness-monitor.ts'

type Context = Pick<BrokerContext, 'ports' | 'config' | 'directories' | 'view' | 'links' | 'settings' | 'traffic' | 'flushTimes'>

/** The values of Kafka's BrokerState. */
const brokerStates = { starting: 1, recovery: 2, running: 3, pendingControlledShutdown: 6, shuttingDown: 7 } as const

export interface MeasuredBroker {
  readonly context: Context
  readonly replicas: ReplicaManager
  readonly fitness: FitnessMonitor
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
  writer.add(brokerFamilies.state, state)
  writer.add(brokerFamilies.isFenced, Number(broker.lifecycle === 'starting' || broker.lifecycle === 'fenced'))
  writer.add(brokerFamilies.unreachableBrokers, context.links.unreachable.length)
  writer.add(brokerFamilies.lateTransactions, lateTransactionPartitions(clock, context.view.config, replicas.hosted).length)
  for (const scope of ['request', 'task', 'coordinator'] as const)
    writer.add(brokerFamilies.containedErrors, containedErrors.count(scope), labels({ scope }))
  for (const { location, selection, ageMs, maxAgeMs } of backupAgesOf(context.view.image, clock.wall())) {
    const pairs = labels({ backup_location: location, selection })
    writer.add(brokerFamilies.backupAge, ageMs / 1000, pairs)
    writer.add(brokerFamilies.backupMaxAge, maxAgeMs / 1000, pairs)
  }
  collectDirectories(writer, context, broker.logDirs, broker.fitness)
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

function collectDirectories(writer: MetricWriter, context: Context, manager: LogDirManager, fitness: FitnessMonitor): void {
  const { ports, config, directories, flushTimes } = context
  const online = directories.filter(({ failure }) => failure === null)
  writer.add(logFamilies.offlineDirectories, config.logDirs.length - online.length)
  writer.add(logFamilies.sendfileBytes, ports.pageCache?.sentBytes ?? 0)
  writer.add(logFamilies.tlsCachedBytes, ports.pageCache?.copiedBytes ?? 0)
  writer.addDistribution(logFamilies.flushTime, distributionOf(flushTimes, ports.clock.mono()))
  for (const [cause, ms] of manager.cleaner.overdueMs()) writer.add(logFamilies.compactionOverdue, ms / 1000, labels({ cause }))
  for (const [task, ms] of budgetOf(ports.clock).usedMs) writer.add(logFamilies.backgroundTime, ms / 1000, labels({ task }))
  for (const directory of online) {
    const pairs = labels({ dir: directory.path })
    const logsToLoad = directory.isOpened ? 0 : manager.logsToLoad.get(directory.path)
    if (logsToLoad !== undefined) writer.add(logFamilies.logsToRecover, logsToLoad, pairs)
    const deletedBytes = directory.kept.all().reduce((sum, it) => sum + (it.isStray ? 0 : it.manifest.sizeBytes), 0)
    writer.add(logFamilies.deletedBytes, deletedBytes, pairs)
    writer.add(logFamilies.isFull, Number(directory.isFull), pairs)
    writer.add(logFamilies.isSlow, Number(fitness.isSlow(directory)), pairs)
    const { commits, fallbacks, groups } = directory.journalCounts
    writer.add(logFamilies.journalCommits, commits, pairs)
    writer.add(logFamilies.journalFallbacks, fallbacks, pairs)
    writer.add(logFamilies.journalGroups, groups, pairs)
    try {
      const { free, total } = ports.disk.space(directory.path)
      writer.add(logFamilies.freeBytes, free, pairs)
      writer.add(logFamilies.totalBytes, total, pairs)
    } catch (error) {
      // The space monitor logs a directory that cannot be measured.
      if (!(error instanceof DiskError)) throw error
    }
  }
}

const rates = [
  ['BytesInPerSec', 'bytesIn'],
  ['BytesOutPerSec', 'bytesOut'],
] as const

async function collectTraffic(writer: MetricWriter, broker: BrokerTraffic, clock: Clock, slices: TimeSlices): Promise<void> {
  const { total } = broker
  for (const counter of trafficCounters) writer.addTotal(trafficFamilies[counter], total.count(counter))
  for (const [name, counter] of rates)
    writer.addTotal(trafficFamilies.fifteenMinuteRate, total.rate(counter, clock.mono()), labels({ name }))
  for (const [topic, traffic] of broker.topics()) {
    const pairs = labels({ topic })
    const now = clock.mono()
    for (const counter of trafficCounters) writer.add(trafficFamilies[counter], traffic.count(counter), pairs)
    for (const [name, counter] of rates) writer.add(trafficFamilies.fifteenMinuteRate, traffic.rate(counter, now), labels({ name, topic }))
    if (slices.isOver) await slices.next()
  }
}
