import { TurnoverMap } from '../../base/turnover-map.ts'
import type { Epoch } from '../../base/units.ts'
import type { FoundCommit, ProducerEntry } from '../../log/producers/producer-state.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { EndTransactionMarker } from '../../protocol/records/control-batches.ts'
import type { HostedPartition } from './hosted-partition.ts'

/** The end of a transaction in one partition, as WriteTxnMarkers describes it. */
export interface TransactionMarker extends EndTransactionMarker {
  readonly transactionVersion: number
  /** See `PreparedTransaction.lowestNumber`. */
  readonly lowestNumber?: number | undefined
  /** The leader adds this to compare with `lowestNumber`. */
  readonly foundCommit?: FoundCommit | undefined
  /** In the leader's own abort: the producer's entry before the coordinators were asked. Any later batch or marker voids the abort. */
  readonly expectedEntry?: ProducerEntry | undefined
}

export interface GuardedProducer {
  readonly producerId: number
  readonly producerEpoch: number
  /** The request adds the partition to the transaction, and the producer's epoch changes with each transaction (transaction version 2). */
  readonly addsPartition: boolean
  /** The partition's epoch can be that of another site's producer with this id, so only the coordinator checks the epoch. */
  readonly mayBeShared?: boolean
}

/** Permission to append a producer's transactional batch to one partition (Kafka's VerificationGuard). */
export interface VerificationGuard {
  /** NONE if the batch may be appended. Call it immediately before the append, without an await in between. */
  error(): ErrorCode
  /** Call it after the append, or instead of it. Idempotent. */
  release(): void
}

const firstVersionWithEpochBump = 2

/**
 * The guards of one partition. The coordinator may end a transaction after it has confirmed a partition, and its marker may reach the log
 * before the confirmation does. A batch appended then would open a transaction that no coordinator ends (KIP-890).
 *
 *  1. A guard starts before the coordinator is asked, so it sees every marker that can follow the confirmation.
 *  2. A marker of the producer revokes the guard, unless the marker belongs to an earlier transaction.
 *  3. A new leader epoch revokes the guard, because this replica may have received markers as a follower.
 *  4. A guard exists only while its request does, so the limits on requests bound their number.
 */
export class VerificationGuards {
  private readonly partition: HostedPartition
  private readonly byProducer = new TurnoverMap<number, Set<Guard>>()

  constructor(partition: HostedPartition) {
    this.partition = partition
  }

  /** The number of producers that hold a guard. */
  get size(): number {
    return this.byProducer.size
  }

  start(producer: GuardedProducer): VerificationGuard {
    const { producerId } = producer
    const guards = this.byProducer.get(producerId) ?? new Set()
    const guard: Guard = new Guard(this.partition, producer, () => {
      if (guards.delete(guard) && guards.size === 0) this.byProducer.delete(producerId)
    })
    this.byProducer.set(producerId, guards.add(guard))
    return guard
  }

  onMarker(marker: TransactionMarker): void {
    for (const guard of this.byProducer.get(marker.producerId) ?? []) guard.onMarker(marker)
  }
}

class Guard implements VerificationGuard {
  readonly release: () => void
  private readonly partition: HostedPartition
  private readonly producer: GuardedProducer
  private readonly leaderEpoch: Epoch
  private isRevoked = false

  constructor(partition: HostedPartition, producer: GuardedProducer, release: () => void) {
    this.partition = partition
    this.producer = producer
    this.leaderEpoch = partition.replica.leaderEpoch
    this.release = release
  }

  /** Under transaction version 2, a marker carries the epoch of the producer's next transaction. */
  onMarker({ producerEpoch, transactionVersion }: TransactionMarker): void {
    const isBumped = this.producer.addsPartition && transactionVersion >= firstVersionWithEpochBump
    const endedEpoch = isBumped ? producerEpoch - 1 : producerEpoch
    if (endedEpoch >= this.producer.producerEpoch) this.isRevoked = true
  }

  error(): ErrorCode {
    const { log, replica, isLeader } = this.partition
    const { producerId, producerEpoch, addsPartition, mayBeShared = false } = this.producer
    if (!isLeader || replica.leaderEpoch !== this.leaderEpoch) return ErrorCode.NOT_LEADER_OR_FOLLOWER
    const checksEpoch = !mayBeShared || this.isRevoked
    if (checksEpoch && producerEpoch < (log.producerEntry(producerId)?.epoch ?? producerEpoch)) return ErrorCode.INVALID_PRODUCER_EPOCH
    if (!this.isRevoked || log.hasOngoingTransaction(producerId, producerEpoch)) return ErrorCode.NONE
    // WriteTxnMarkers version 1 does not show whether the marker ended an earlier transaction. A retry adds the partition again.
    return addsPartition ? ErrorCode.CONCURRENT_TRANSACTIONS : ErrorCode.INVALID_TXN_STATE
  }
}
