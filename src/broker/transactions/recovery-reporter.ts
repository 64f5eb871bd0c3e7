import { type Millis, NEVER } from '../../base/units.ts'
import { type PartitionImage, RECOVERING } from '../../metadata/partition-image.ts'
import { TRANSACTIONS_TOPIC } from '../../protocol/internal-topics.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import type { HostedPartitions } from '../replicas/hosted-partitions.ts'
import { RepeatingTask } from '../scheduling/repeating-task.ts'

type Context = Pick<BrokerContext, 'ports' | 'config' | 'view'>

const retryMs: Millis = 200

/**
 * Ends the RECOVERING state of the partitions of `__transaction_state` that this broker leads. A sole replica would otherwise keep it.
 * Each of its later elections would then count as a loss, and fence all producers (decision 0199).
 */
export class RecoveryReporter {
  private readonly context: Context
  private readonly hosted: Pick<HostedPartitions, 'byName' | 'maybeReportRecovered'>
  private readonly task: RepeatingTask

  constructor(context: Context, hosted: RecoveryReporter['hosted']) {
    this.context = context
    this.hosted = hosted
    this.task = new RepeatingTask(context.ports, `Reporting the recovery of ${TRANSACTIONS_TOPIC}`, () => Promise.resolve(this.report()))
  }

  start(): void {
    const maybeWake = (): void => this.task.wake(this.recovering().length > 0 ? 0 : NEVER)
    this.context.view.subscribe(maybeWake)
    maybeWake()
  }

  stop(): void {
    this.task.stop()
  }

  private recovering(): readonly PartitionImage[] {
    const { view, config } = this.context
    const partitions = view.image.topics.byName(TRANSACTIONS_TOPIC)?.partitions ?? []
    return partitions.flatMap((it) => (it?.leader === config.nodeId && it.leaderRecoveryState === RECOVERING ? it : []))
  }

  private report(): Millis {
    const recovering = this.recovering()
    for (const { partition } of recovering) {
      const replica = this.hosted.byName(TRANSACTIONS_TOPIC, partition)
      if (replica !== undefined) this.hosted.maybeReportRecovered(replica)
    }
    return recovering.length > 0 ? retryMs : NEVER
  }
}
