import { unreachable } from '../../base/assert.ts'
import { LogRateLimiter } from '../../base/log-rate-limiter.ts'
import type { Millis } from '../../base/units.ts'
import type { LogDirectory } from '../../log/log-directory.ts'
import type { PartitionImage } from '../../metadata/partition-image.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import type { IsrWithdrawals } from '../log-dirs/isr-withdrawals.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'
import type { DiskMeter } from './disk-meter.ts'
import { type ProbeTimes, type StallSituation, stallSituationOf, type WaitingReplica } from './stall-rule.ts'

type Context = Pick<BrokerContext, 'ports' | 'config' | 'view' | 'settings'>

const logIntervalMs: Millis = 60_000
const logLinesMax = 16

/** Takes this broker's replicas out of their ISRs as `stallSituationOf` decides. A follower fetches again only after its fsync has ended. */
export class StalledReplicas {
  /** At the last check, some replica waited for an fsync. */
  isAnyWaiting = false
  private readonly context: Context
  private readonly withdrawals: IsrWithdrawals
  private readonly logLimiter = new LogRateLimiter(logIntervalMs, logLinesMax)

  constructor(context: Context, withdrawals: IsrWithdrawals) {
    this.context = context
    this.withdrawals = withdrawals
  }

  check(now: Millis, disks: readonly DiskMeter[], partitions: Iterable<HostedPartition>): void {
    const { config, view } = this.context
    const limits = { slowSyncMs: config.logDirSlowSyncMs, lagMsMax: config.replicaLagTimeMaxMs }
    const probesOf = new Map<LogDirectory, ProbeTimes>(disks.map((it) => [it.directory, it.probeTimes(now)]))
    const leaving: PartitionImage[] = []
    this.isAnyWaiting = false
    for (const partition of partitions) {
      if (partition.isDurable) continue
      this.isAnyWaiting = true
      const probes = probesOf.get(partition.directory)
      const state = view.image.partition(partition.topicId, partition.partition)
      // The request is a compare-and-set on the state that the decision has seen.
      if (probes === undefined || state?.partitionEpoch !== partition.replica.partitionEpoch || !this.withdrawals.mayLeave(state)) continue
      const situation = stallSituationOf(this.factsOf(now, partition, state, probes), limits)
      if (!mustLeave(situation)) continue
      leaving.push(state)
      this.log(now, partition, situation)
    }
    void this.withdrawals.leave(leaving)
  }

  private factsOf(now: Millis, partition: HostedPartition, state: PartitionImage, probes: ProbeTimes): WaitingReplica {
    if (partition.isLeader) return { role: 'leader', probes, flush: partition.replica.flushTimes(now) }
    const { config, view, settings } = this.context
    const otherMembers = state.isr.filter((id) => id !== config.nodeId && view.image.brokers.isActive(id)).length
    return { role: 'follower', probes, otherMembers, minIsr: settings.minIsrOf(partition.topic, state) }
  }

  private log(now: Millis, { directory, name }: HostedPartition, situation: StallSituation): void {
    if (!this.logLimiter.admit(now, directory.path)) return
    const message =
      `Log directory ${directory.path} has stalled: an fsync of ${name} does not end. ` +
      'Leaving the ISR of the partitions that can commit without this broker. Check the disk.'
    this.context.ports.log.write('warn', 'log-directory-stalled', message, { situation })
  }
}

function mustLeave(situation: StallSituation): boolean {
  switch (situation) {
    case 'stalled-leader':
    case 'stalled-follower':
      return true
    case 'needed':
    case 'keeping-up':
      return false
    default:
      return unreachable(situation)
  }
}
