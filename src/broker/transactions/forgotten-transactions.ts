// Aborts the transactions that a loss has left open: their coordinator has lost its records, or the partition its marker (decision 0199).
//
// The promise: only records that no coordinator can commit are aborted. A partition joins a transaction before its first batch, and
// leaves it after its marker. So if no open transaction of the producer has the partition, no marker will come for the batches that were
// written before the coordinators were asked. Without a response from every coordinator, the transaction stays open.
//
//  - If a transactional id still uses the producer id, a later batch may belong to its next transaction, and voids the abort. The marker
//    keeps the partition's epoch, so the producer continues.
//  - Otherwise no transactional id gets that producer id again. The marker has the reserved epoch, and fences a zombie that still writes.
import { transactionFamilies } from '../../base/metrics/families/broker.ts'
import type { MetricWriter } from '../../base/metrics/writer.ts'
import { LogRateLimiter } from '../../base/log-rate-limiter.ts'
import { type Millis, NEVER, NO_EPOCH, type Offset } from '../../base/units.ts'
import { producerEpochMax } from '../../coordinators/transactions/metadata.ts'
import { mayEnd, mayUse } from '../../coordinators/transactions/recovery.ts'
import type { ProducerEntry } from '../../log/producers/producer-state.ts'
import { changedPartitions, type ClusterChanges } from '../../metadata/changes.ts'
import type { PartitionImage } from '../../metadata/partition-image.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { TRANSACTIONS_TOPIC } from '../../protocol/internal-topics.ts'
import type { ListedOwner, OwnerFilters } from '../../protocol/messages/move-transactions.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'
import type { HostedPartitions } from '../replicas/hosted-partitions.ts'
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
  /** From before the coordinators were asked. */
  readonly entry: ProducerEntry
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
  /** Whether any partition of the cluster has had a lossy election. Until then, no check runs. */
  private hasSeenLoss = false
  private aborted = 0
  private readonly warnings = new LogRateLimiter(warningIntervalMs)

  constructor(context: Context, deps: Deps) {
    this.context = context
    this.deps = deps
    this.task = new RepeatingTask(context.ports, 'Aborting forgotten transactions', () => this.check())
  }

  start(): void {
    this.context.view.subscribe((changes) => this.onMetadata(changes))
    this.onMetadata(null)
  }

  stop(): void {
    this.task.stop()
  }

  collectMetrics(writer: MetricWriter): void {
    writer.add(transactionFamilies.forgotten, this.aborted)
  }

  /** `changes` is null for a whole new image. */
  private onMetadata(changes: ClusterChanges | null): void {
    this.hasSeenLoss ||=
      changes === null
        ? [...this.context.view.image.topics.all()].some((topic) => topic.partitions.some(isLossy))
        : [...changedPartitions(changes)].some((it) => isLossy(it.after))
    if (this.isNeeded()) this.task.wake(checkIntervalMs)
  }

  private isNeeded(): boolean {
    return this.hasSeenLoss && this.context.view.config.transactionAbortForgottenEnable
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

  /** The affected partitions whose oldest transaction has stayed open since the previous check. */
  private stalledPartitions(): readonly HostedPartition[] {
    const before = this.oldest
    this.oldest = new Map()
    for (const partition of this.affectedPartitions()) {
      const oldest = partition.log.oldestTransaction()
      if (oldest !== undefined) this.oldest.set(partition, oldest.currentTxnFirstOffset)
    }
    return [...this.oldest].filter(([partition, offset]) => before.get(partition) === offset).map(([partition]) => partition)
  }

  /** The leader partitions that may have lost records, or all of them if a coordinator may have. A mirror's coordinators are its source's. */
  private affectedPartitions(): readonly HostedPartition[] {
    const { image } = this.context.view
    const stateTopic = image.topics.byName(TRANSACTIONS_TOPIC)
    // This broker may lag behind the topic's creation, and would then ask nobody.
    if (stateTopic === undefined) return []
    const isStateLossy = stateTopic.partitions.some(isLossy)
    return [...this.deps.hosted.all()].filter(
      (it) => it.isLeader && it.extension.hasOwnEpochs && (isStateLossy || isLossy(image.partition(it.topicId, it.partition))),
    )
  }

  private async abortUnowned(open: readonly OpenTransaction[]): Promise<void> {
    // One request clears all the transactions that are merely long.
    const running = await this.findOwners({ openOnly: true }, open)
    if (running === null) return
    const runningByProducer = new Map(Map.groupBy(running, (it) => it.producerId))
    const isOwned = ({ partition, entry }: OpenTransaction): boolean =>
      runningByProducer.get(entry.producerId)?.some((it) => mayEnd(it, partition)) ?? false
    const unowned = open.filter((it) => !isOwned(it))
    const aborts: Promise<void>[] = []
    for (const [producerId, transactions] of Map.groupBy(unowned, (it) => it.entry.producerId)) {
      const owners = await this.findOwners({ usedProducerId: producerId }, transactions)
      if (owners === null || this.task.isStopped) break
      const isInUse = owners.some((it) => mayUse(it, producerId))
      aborts.push(...transactions.map((it) => this.abort(it, isInUse)))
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
        `${first.partition.name}: cannot check whether a coordinator knows the open transaction of producer ${first.entry.producerId} from ` +
          `offset ${first.entry.currentTxnFirstOffset}; retrying. Every partition of ${TRANSACTIONS_TOPIC} needs a loaded Odradek leader that accepts ` +
          'requests from this broker. If the transaction stays open, inspect it with "odradek cluster transaction producers".',
      )
    return owners
  }

  /** The marker repeats the partition's coordinator epoch, and so fences no coordinator. The next check retries a failure. */
  private async abort({ partition, entry }: OpenTransaction, isInUse: boolean): Promise<void> {
    const { producerId, currentTxnFirstOffset: firstOffset } = entry
    const current = partition.isLeader ? partition.log.producerEntry(producerId) : undefined
    if (current?.currentTxnFirstOffset !== firstOffset) return
    const marker = {
      producerId,
      coordinatorEpoch: Math.max(0, current.coordinatorEpoch),
      committed: false,
      transactionVersion: 0,
      ...(isInUse ? { producerEpoch: entry.epoch, expectedEntry: entry } : { producerEpoch: producerEpochMax }),
    }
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

function isLossy(partition: PartitionImage | undefined): boolean {
  return partition !== undefined && partition.lossyEpoch !== NO_EPOCH
}

function openTransactionsOf(partition: HostedPartition): readonly OpenTransaction[] {
  const { log } = partition
  return log
    .describeProducers()
    .filter((it) => it.currentTxnStartOffset >= 0)
    .flatMap((it) => log.producerEntry(it.producerId) ?? [])
    .map((entry) => ({ partition, entry }))
}
