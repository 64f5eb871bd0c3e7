import { sleep } from '../../base/time-slices.ts'
import type { Millis } from '../../base/units.ts'
import { isInMaintenance } from '../../metadata/maintenance.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import type { HostedPartition } from './hosted-partition.ts'

type Context = Pick<BrokerContext, 'ports' | 'config' | 'view'>

const pollMs: Millis = 20
/** Longer than it takes to fence a hung follower, and well below the 10 s after which `docker stop` kills the process. */
const progressTimeoutMs: Millis = 2_000

/** Prepares all leaders of this broker for a drain or a controlled shutdown. See `LeaderAcks`. */
export class LeaderTransfer {
  /** Grows while the followers catch up for a shutdown. */
  shutdownSteps = 0
  private readonly context: Context
  private readonly partitions: () => Iterable<HostedPartition>
  private isShuttingDown = false

  constructor(context: Context, partitions: () => Iterable<HostedPartition>) {
    this.context = context
    this.partitions = partitions
  }

  /** While this is true, acks=1 waits for the ISR. */
  get isLeaving(): boolean {
    return this.isShuttingDown || isInMaintenance(this.context.view.image, this.context.config.nodeId)
  }

  /** Whether the leaderships can move from now on without losing a record that was acknowledged with acks=1. */
  get isReady(): boolean {
    if (!this.isLeaving) return false
    for (const { replica } of this.partitions()) if (!replica.isReadyForTransfer) return false
    return true
  }

  /** Resolves when every running successor has the records that were acknowledged with acks=1, or has stopped getting closer. */
  async prepareShutdown(): Promise<void> {
    const { ports, config } = this.context
    if (!config.controlledShutdownEnable) return
    this.isShuttingDown = true
    let fewest = this.recordsAtRisk()
    let deadline = ports.clock.mono() + progressTimeoutMs
    while (fewest > 0 && ports.clock.mono() < deadline) {
      await sleep(ports.clock, pollMs)
      const records = this.recordsAtRisk()
      if (records >= fewest) continue
      fewest = records
      deadline = ports.clock.mono() + progressTimeoutMs
      this.shutdownSteps += 1
    }
    this.reportRecordsAtRisk()
  }

  private recordsAtRisk(): number {
    let records = 0
    for (const { replica } of this.partitions()) records += replica.recordsAtRisk('running')
    return records
  }

  private reportRecordsAtRisk(): void {
    const atRisk = [...this.partitions()].filter((it) => it.replica.recordsAtRisk('all') > 0)
    const [first] = atRisk
    if (first === undefined) return
    const records = atRisk.reduce((sum, it) => sum + it.replica.recordsAtRisk('all'), 0)
    const message =
      `Shutting down although other replicas lack up to ${records} records that may have been acknowledged with acks=1, in ${atRisk.length} ` +
      `partitions such as ${first.name}. They are lost if such a replica becomes leader. Start this broker before those that are down.`
    this.context.ports.log.write('warn', 'shutdown-unreplicated', message, { partitions: atRisk.length, records })
  }
}
