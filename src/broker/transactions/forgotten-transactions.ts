// Aborts the transactions that `__transaction_state` has forgotten (decision 0199).
//
// The promise: only a transaction that no coordinator can commit is aborted. A producer id is in a coordinator's log before its producer
// learns it, and no transactional id gets it later. So if every coordinator denies the id after its records were written, no marker
// will come. Without a response from every coordinator, the transaction stays open.
import { transactionFamilies } from '../../base/metrics/families/broker.ts'
import type { MetricWriter } from '../../base/metrics/writer.ts'
import { grouped } from '../../base/grouped.ts'
import { LogRateLimiter } from '../../base/log-rate-limiter.ts'
import { type Millis, NEVER, NO_EPOCH, type Offset } from '../../base/units.ts'
import { producerEpochMax } from '../../coordinators/transactions/metadata.ts'
import { mayUse } from '../../coordinators/transactions/recovery.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { TRANSACTIONS_TOPIC } from '../../protocol/internal-topics.ts'
import type { ListedOwner, OwnerFilters } from '../../protocol/messages/move-transactions.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'
import type { HostedPartitions } from '../replicas/hosted-partitions.ts'
import { followsSource } from '../replicas/mirror-rules.ts'
import { RepeatingTask } from '../scheduling/repeating-task.ts'
import type { MarkerWriter } from './marker-writer.ts'

type Context = Pick<BrokerContext, 'ports' | 'view'>

interface Deps {
  readonly hosted: Pick<HostedPartitions, 'all'>
  /** `TransactionCoordinator` implements it. */
  readonly coordinators: { findOwners(filters: Partial<OwnerFilters>): Promise<readonly ListedOwner[] | null> }
  readonly markerWriter: Pick<MarkerWriter, 'writeOne'>
}

interface OpenTransaction {
  readonly partition: HostedPartition
  readonly producerId: number
  readonly firstOffset: Offset
}

const checkIntervalMs: Millis = 2_000
const warningIntervalMs: Millis = 60_000

/** Checks the partitions that this broker leads. It keeps no record of its progress, so a failover or another loss needs no special case. */
export class ForgottenTransactions {
  private readonly context: Context
  private readonly deps: Deps
  private readonly task: RepeatingTask
  /** The first offset of each partition's oldest open transaction at the previous check. */
  private oldest = new Map<HostedPartition, Offset>()
  private aborted = 0
  private readonly warnings = new LogRateLimiter(warningIntervalMs)

  constructor(context: Context, deps: Deps) {
    this.context = context
    this.deps = deps
    this.task = new RepeatingTask(context.ports, 'Aborting forgotten transactions', () => this.check())
  }

  start(): void {
    const maybeWake = (): void => this.task.wake(this.isNeeded() ? checkIntervalMs : NEVER)
    this.context.view.subscribe(maybeWake)
    maybeWake()
  }

  stop(): void {
    this.task.stop()
  }

  collectMetrics(writer: MetricWriter): void {
    writer.add(transactionFamilies.forgotten, this.aborted)
  }

  private isNeeded(): boolean {
    const { image, config } = this.context.view
    const partitions = image.topics.byName(TRANSACTIONS_TOPIC)?.partitions ?? []
    return config.transactionAbortForgottenEnable && partitions.some((it) => it !== undefined && it.lossyEpoch !== NO_EPOCH)
  }

  private async check(): Promise<Millis> {
    if (!this.isNeeded()) {
      this.oldest.clear()
      return NEVER
    }
    const open = this.stalledPartitions().flatMap(openTransactionsOf)
    if (open.length > 0) await this.abortUnowned(open)
    return checkIntervalMs
  }

  /** The leader partitions whose oldest transaction has stayed open since the previous check. A mirror's coordinators are its source's. */
  private stalledPartitions(): readonly HostedPartition[] {
    const before = this.oldest
    this.oldest = new Map()
    for (const partition of this.deps.hosted.all()) {
      const oldest = partition.isLeader && !followsSource(partition.mirror) ? partition.log.oldestTransaction() : undefined
      if (oldest !== undefined) this.oldest.set(partition, oldest.currentTxnFirstOffset)
    }
    return [...this.oldest].filter(([partition, offset]) => before.get(partition) === offset).map(([partition]) => partition)
  }

  private async abortUnowned(open: readonly OpenTransaction[]): Promise<void> {
    // One request clears all the transactions that are merely long.
    const running = await this.findOwners({ openOnly: true }, open)
    if (running === null) return
    const byProducer = new Map(grouped(open, (it) => it.producerId))
    for (const { producerId } of running) byProducer.delete(producerId)
    const aborts: Promise<void>[] = []
    for (const [producerId, transactions] of byProducer) {
      const owners = await this.findOwners({ usedProducerId: producerId }, transactions)
      if (owners === null || this.task.isStopped) break
      if (!owners.some((it) => mayUse(it, producerId))) aborts.push(...transactions.map((it) => this.abort(it)))
    }
    await Promise.all(aborts)
  }

  /** Returns null, and warns about `open`, unless every coordinator responds. */
  private async findOwners(filters: Partial<OwnerFilters>, open: readonly OpenTransaction[]): Promise<readonly ListedOwner[] | null> {
    const { clock, log } = this.context.ports
    const owners = await this.deps.coordinators.findOwners(filters)
    const [first] = open
    if (owners === null && first !== undefined && !this.task.isStopped && this.warnings.admit(clock.mono()))
      log.write(
        'warn',
        'open-transaction-unchecked',
        `${first.partition.name}: cannot check whether a coordinator knows the open transaction of producer ${first.producerId} from ` +
          `offset ${first.firstOffset}; retrying. Every partition of ${TRANSACTIONS_TOPIC} needs a loaded Odradek leader that accepts ` +
          'requests from this broker. If the transaction stays open, inspect it with "odradek transaction producers".',
      )
    return owners
  }

  /** The marker repeats the partition's coordinator epoch, and so fences no coordinator. The next check retries a failure. */
  private async abort({ partition, producerId, firstOffset }: OpenTransaction): Promise<void> {
    const entry = partition.isLeader ? partition.log.producerEntry(producerId) : undefined
    if (entry?.currentTxnFirstOffset !== firstOffset) return
    const coordinatorEpoch = Math.max(0, entry.coordinatorEpoch)
    const marker = { producerId, producerEpoch: producerEpochMax, coordinatorEpoch, committed: false, transactionVersion: 0 }
    if ((await this.deps.markerWriter.writeOne(partition.topic, partition.partition, marker)) !== ErrorCode.NONE) return
    this.aborted += 1
    this.context.ports.log.write(
      'warn',
      'forgotten-transaction-aborted',
      `${partition.name}: aborted the transaction of producer ${producerId} from offset ${firstOffset}, because no coordinator can ` +
        'end it. Other partitions may have committed their part of it; check it in the application.',
    )
  }
}

function openTransactionsOf(partition: HostedPartition): readonly OpenTransaction[] {
  return partition.log
    .describeProducers()
    .filter((it) => it.currentTxnStartOffset >= 0)
    .map((it) => ({ partition, producerId: it.producerId, firstOffset: it.currentTxnStartOffset }))
}
