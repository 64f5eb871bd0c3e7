import type { Clock } from '../../base/ports.ts'
import { sleep } from '../../base/time-slices.ts'
import { TurnoverMap } from '../../base/turnover-map.ts'
import { type Millis, NO_NODE, type NodeId } from '../../base/units.ts'
import { PeerError } from '../../network/client/peer.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import type { Site } from '../../metadata/site.ts'
import { mustAbort } from '../../coordinators/transactions/replies.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { AddPartitionsToTxnRequest, AddPartitionsToTxnResponseDraft } from '../../protocol/messages/add-partitions-to-txn.ts'
import { partitionOfKey } from '../../protocol/partition-of-key.ts'
import { TRANSACTIONS_TOPIC } from '../../protocol/internal-topics.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'
import type { HostedPartitions } from '../replicas/hosted-partitions.ts'
import type { VerificationGuard } from '../replicas/verification-guard.ts'

/** Depends on the version of the client's request (Kafka's TransactionSupportedOperation). */
export type VerificationOperation =
  /** The client has added the partition itself. */
  | 'verify'
  /** As 'verify', and the client knows TRANSACTION_ABORTABLE. */
  | 'verify-abortable'
  /** The broker adds the partition (transaction version 2). */
  | 'add'

export interface VerificationRequest {
  readonly transactionalId: string
  readonly producerId: number
  readonly producerEpoch: number
  readonly operation: VerificationOperation
}

export interface VerifierDeps {
  readonly clock: Clock
  readonly view: { readonly image: ClusterImage; readonly config: ServerConfig; readonly site: Site }
  readonly hosted: Pick<HostedPartitions, 'byName'>
  /** Sends AddPartitionsToTxn to a broker, which may be this one. Rejects with PeerError. */
  send(coordinator: NodeId, request: AddPartitionsToTxnRequest): Promise<AddPartitionsToTxnResponseDraft>
}

const confirmedIdsMax = 10_000

/** One partition that waits for the coordinator. */
interface Pending {
  readonly partition: HostedPartition
  readonly request: VerificationRequest
  resolve(error: ErrorCode): void
  reject(bug: unknown): void
}

/** The partitions that share one entry of an AddPartitionsToTxn request. */
interface Entry {
  readonly request: VerificationRequest
  readonly partitions: readonly Pending[]
}

/**
 * Asks transaction coordinators whether a partition belongs to a producer's transaction, or adds it (Kafka's AddPartitionsToTxnManager).
 *
 *  1. The partitions of one event-loop iteration share one request per coordinator.
 *  2. A transactional id is in at most one request at a time, because the coordinator refuses a change while another is being written.
 *  3. A request does not wait for earlier requests of other transactional ids.
 */
export class PartitionVerifier {
  private readonly deps: VerifierDeps
  /** The unsent partitions by transactional id. An id stays here while its request is in flight. */
  private readonly unsent = new TurnoverMap<string, Pending[]>()
  /** The ids to send at the end of this iteration. */
  private ready: string[] = []
  /** For producer ids that the sites may share: the transactional id that a coordinator last confirmed. */
  private readonly confirmed = new Map<number, string>()

  constructor(deps: VerifierDeps) {
    this.deps = deps
  }

  /** Whether the producer's next batch in this partition needs the coordinator. Later batches of a transaction do not. */
  isRequired(partition: HostedPartition, { transactionalId, producerId, producerEpoch, operation }: VerificationRequest): boolean {
    // The partition's open transaction can be that of another producer with this id.
    if (this.deps.view.site.mayBeShared(producerId))
      return this.confirmed.get(producerId) !== transactionalId || !partition.log.hasOngoingTransaction(producerId, producerEpoch)
    return this.isEnabled(operation) && !partition.log.hasOngoingTransaction(producerId, producerEpoch)
  }

  /** Resolves with a guard, which the caller must check before the append and then release, or with an error. */
  async verify(partition: HostedPartition, request: VerificationRequest): Promise<VerificationGuard | ErrorCode> {
    const { producerId, producerEpoch, operation } = request
    const mayBeShared = this.deps.view.site.mayBeShared(producerId)
    const guard = partition.guards.start({ producerId, producerEpoch, addsPartition: operation === 'add', mayBeShared })
    let error = guard.error()
    try {
      if (error === ErrorCode.NONE && this.isRequired(partition, request)) error = await this.askWithRetries(partition, request)
    } catch (bug) {
      guard.release()
      throw bug
    }
    if (error === ErrorCode.NONE && mayBeShared) {
      if (this.confirmed.size >= confirmedIdsMax) this.confirmed.clear()
      this.confirmed.set(producerId, request.transactionalId)
    }
    if (error === ErrorCode.NONE) return guard
    guard.release()
    return error
  }

  verifyByName(topic: string, index: number, request: VerificationRequest): Promise<VerificationGuard | ErrorCode> {
    const partition = this.deps.hosted.byName(topic, index)
    return partition === undefined ? Promise.resolve(ErrorCode.NOT_LEADER_OR_FOLLOWER) : this.verify(partition, request)
  }

  private isEnabled(operation: VerificationOperation): boolean {
    return operation === 'add' || this.deps.view.config.transactionPartitionVerificationEnable
  }

  /** The previous transaction may still be completing. Waiting here is cheaper than a producer that backs off and sends its batch again. */
  private async askWithRetries(partition: HostedPartition, request: VerificationRequest): Promise<ErrorCode> {
    const { clock, view } = this.deps
    // A moved producer would retry for ever. Its abort creates the topic.
    if (view.site.mayBeShared(request.producerId) && view.image.topics.byName(TRANSACTIONS_TOPIC) === undefined) return mustAbort
    const retryUntil: Millis = clock.mono() + Math.min(view.config.addPartitionsToTxnRetryBackoffMaxMs, view.config.requestTimeoutMs)
    for (;;) {
      const error = await new Promise<ErrorCode>((resolve, reject) => this.enqueue({ partition, request, resolve, reject }))
      if (error !== ErrorCode.CONCURRENT_TRANSACTIONS || request.operation !== 'add' || clock.mono() >= retryUntil)
        return errorForClient(error, request.operation)
      const backoffMs = Math.min(view.config.addPartitionsToTxnRetryBackoffMs, retryUntil - clock.mono())
      await sleep(clock, backoffMs)
    }
  }

  private enqueue(pending: Pending): void {
    const { transactionalId } = pending.request
    const unsent = this.unsent.get(transactionalId)
    if (unsent !== undefined) return void unsent.push(pending)
    this.unsent.set(transactionalId, [pending])
    this.markReady(transactionalId)
  }

  private markReady(transactionalId: string): void {
    if (this.ready.push(transactionalId) === 1) this.deps.clock.endOfIteration(() => this.sendReady())
  }

  private sendReady(): void {
    const entries = this.ready.flatMap((transactionalId) => this.takeEntry(transactionalId) ?? [])
    this.ready = []
    for (const [coordinator, batch] of Map.groupBy(entries, ({ request }) => this.coordinatorOf(request.transactionalId)))
      void this.send(coordinator, batch)
  }

  /** Takes the oldest unsent partition, and all others of the same producer epoch and operation. */
  private takeEntry(transactionalId: string): Entry | null {
    const unsent = this.unsent.get(transactionalId) ?? []
    const request = unsent[0]?.request
    if (request === undefined) return null
    const matches = ({ request: it }: Pending): boolean =>
      it.producerId === request.producerId && it.producerEpoch === request.producerEpoch && it.operation === request.operation
    this.unsent.set(
      transactionalId,
      unsent.filter((it) => !matches(it)),
    )
    return { request, partitions: unsent.filter(matches) }
  }

  private coordinatorOf(transactionalId: string): NodeId {
    const partitions = this.deps.view.image.topics.byName(TRANSACTIONS_TOPIC)?.partitions ?? []
    return partitions[partitionOfKey(transactionalId, partitions.length)]?.leader ?? NO_NODE
  }

  private async send(coordinator: NodeId, entries: readonly Entry[]): Promise<void> {
    try {
      const response = await this.exchange(coordinator, entries)
      const results = new Map(response.resultsByTransaction?.map((it) => [it.transactionalId, it]))
      for (const entry of entries) this.complete(entry, response.errorCode, results.get(entry.request.transactionalId))
    } catch (bug) {
      for (const { partitions } of entries) for (const pending of partitions) pending.reject(bug)
    }
    for (const { request } of entries) {
      if (this.unsent.get(request.transactionalId)?.length === 0) this.unsent.delete(request.transactionalId)
      else this.markReady(request.transactionalId)
    }
  }

  private async exchange(coordinator: NodeId, entries: readonly Entry[]): Promise<AddPartitionsToTxnResponseDraft> {
    if (coordinator === NO_NODE) return { errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE }
    try {
      return await this.deps.send(coordinator, requestOf(entries))
    } catch (error) {
      if (error instanceof PeerError) return { errorCode: ErrorCode.NETWORK_EXCEPTION }
      throw error
    }
  }

  /** The coordinator adds all partitions or none. Those that failed only because of another one are sent again without it. */
  private complete({ partitions }: Entry, requestError: number | undefined, result: TransactionResult | undefined): void {
    const errors = new Map<string, number | undefined>()
    for (const { name, resultsByPartition = [] } of result?.topicResults ?? [])
      for (const it of resultsByPartition) errors.set(`${name}-${it.partitionIndex}`, it.partitionErrorCode ?? ErrorCode.NONE)
    const missing = requestError === undefined || requestError === ErrorCode.NONE ? ErrorCode.COORDINATOR_NOT_AVAILABLE : requestError
    const errorOf = ({ partition }: Pending): ErrorCode => (errors.get(partition.name) ?? missing) as ErrorCode
    const hasCause = partitions.some((it) => errorOf(it) !== ErrorCode.OPERATION_NOT_ATTEMPTED)
    for (const pending of partitions) {
      if (hasCause && errorOf(pending) === ErrorCode.OPERATION_NOT_ATTEMPTED) this.enqueue(pending)
      else pending.resolve(errorOf(pending))
    }
  }
}

type TransactionResult = NonNullable<AddPartitionsToTxnResponseDraft['resultsByTransaction']>[number]

function requestOf(entries: readonly Entry[]): AddPartitionsToTxnRequest {
  const transactions = entries.map(({ request: { transactionalId, producerId, producerEpoch, operation }, partitions }) => {
    const byTopic = Map.groupBy(new Set(partitions.map((it) => it.partition)), (it) => it.topic)
    const topics = Array.from(byTopic, ([name, ofTopic]) => ({ name, partitions: ofTopic.map((it) => it.partition) }))
    return { transactionalId, producerId, producerEpoch, verifyOnly: operation !== 'add', topics }
  })
  return { transactions, v3AndBelowTransactionalId: '', v3AndBelowProducerId: 0, v3AndBelowProducerEpoch: 0, v3AndBelowTopics: [] }
}

/** Replaces the errors that a producer does not expect from a partition leader. */
function errorForClient(error: ErrorCode, operation: VerificationOperation): ErrorCode {
  if (error === ErrorCode.PRODUCER_FENCED) return ErrorCode.INVALID_PRODUCER_EPOCH
  if (error === ErrorCode.CLUSTER_AUTHORIZATION_FAILED) return ErrorCode.INVALID_TXN_STATE
  return error === ErrorCode.TRANSACTION_ABORTABLE && operation === 'verify' ? ErrorCode.INVALID_TXN_STATE : error
}
