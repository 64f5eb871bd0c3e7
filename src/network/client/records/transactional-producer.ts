import { backoffMs } from '../../../base/backoff.ts'
import { grouped } from '../../../base/grouped.ts'
import { OdradekError } from '../../../base/odradek-error.ts'
import { type Millis, type Offset, partitionName, type TopicPartition } from '../../../base/units.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { AdminError, asAdminError, check, hasCode, isRetriableError } from '../admin-error.ts'
import { apiVersionsVersion, software } from '../negotiation.ts'
import type { ClusterView } from './cluster-view.ts'
import type { ProducerIdentity } from './partition-queue.ts'
import { Producer, type ProducerOptions } from './producer.ts'
import { FailedTransactionError, SendError, type SendResult, TransactionError } from './send-error.ts'
import type { RecordToProduce } from './topic-record.ts'

export interface TransactionalProducerOptions extends ProducerOptions {
  readonly transactionalId: string
  /** The coordinator aborts a transaction after this time. Default: 60 s. */
  readonly transactionTimeoutMs?: Millis | undefined
}

export interface GroupMember {
  readonly groupId: string
  readonly memberId: string
  readonly memberEpoch: number
}

export interface TransactionOffset extends TopicPartition {
  readonly offset: Offset
  readonly leaderEpoch?: number
  readonly metadata?: string
}

interface Transaction {
  readonly identity: ProducerIdentity
  /** False from the call of `commit` or `abort`. */
  isOpen: boolean
  isEmpty: boolean
  /** The first failure. The transaction can then only abort. */
  failure: OdradekError | null
  /** The calls that have not settled. They never reject. */
  readonly calls: Set<Promise<void>>
  /** With transaction version 1: the partitions that the coordinator has, and those that wait for it. */
  readonly added: Set<string>
  readonly toAdd: Map<string, TopicPartition>
}

const transactionTimeoutMsDefault: Millis = 60_000
const retryBackoff = { firstMs: 5, maxMs: 250 }
/** The pause before a fenced producer takes its id back. It doubles while the fencing repeats within `fencingMemoryMs`. */
const fencedBackoff = { firstMs: 1_000, maxMs: 30_000 }
const fencingMemoryMs: Millis = 120_000
/** The last request versions of transaction version 1, and those that version 2 uses (KIP-890). */
const versionsMax = {
  1: { produce: 11, txnOffsetCommit: 4, endTxn: 4 },
  2: { produce: apis.produce.versionMax, txnOffsetCommit: 5, endTxn: 5 },
}
/** The coordinator returns these before it writes anything. After any other error, EndTxn may still take effect. */
const refusalCodes: ReadonlySet<number> = new Set([
  ErrorCode.CONCURRENT_TRANSACTIONS,
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.PRODUCER_FENCED,
  ErrorCode.INVALID_PRODUCER_EPOCH,
  ErrorCode.INVALID_PRODUCER_ID_MAPPING,
  ErrorCode.INVALID_TXN_STATE,
  ErrorCode.TRANSACTION_ABORTABLE,
  ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
])
const fencedReason = 'the transaction has timed out, or another producer has taken its transactional id'
const endReasons: ReadonlyMap<number, string> = new Map([
  [ErrorCode.PRODUCER_FENCED, fencedReason],
  [ErrorCode.INVALID_PRODUCER_EPOCH, fencedReason],
])

/**
 * Runs one transaction at a time for a transactional id.
 *
 * idle → open (`begin`) → ending (`commit` or `abort`) → idle. After anything but a clean end, the next `begin` gets a new epoch, which also
 * ends the old transaction and fences its requests. The producer is therefore usable after any error.
 */
export class TransactionalProducer {
  private readonly view: ClusterView
  private readonly options: TransactionalProducerOptions
  private readonly key: { readonly transactionalId: string }
  private readonly producer: Producer
  private readonly unsubscribe: () => void
  private version: 1 | 2 = 1
  private identity: ProducerIdentity | null = null
  private needsEpoch = true
  private initializing: Promise<ProducerIdentity> | null = null
  private current: Transaction | null = null
  private fencing = { count: 0, at: -Infinity }
  private isClosed = false

  constructor(view: ClusterView, options: TransactionalProducerOptions) {
    const { transactionalId } = options
    this.view = view
    this.options = options
    this.key = { transactionalId }
    this.producer = new Producer(view, options, {
      transactionalId,
      produceVersionMax: () => versionsMax[this.version].produce,
      includes: (at) => this.includes(at),
    })
    this.unsubscribe = view.subscribe(({ type }) => {
      if (type !== 'cluster') return
      this.needsEpoch = true
      if (this.current !== null)
        this.fail(this.current, new AdminError('TRANSACTION_ABORTABLE', 'The client has moved to another cluster.'))
    })
  }

  /** Rejects with a TransactionError. The signal only ends the wait for the coordinator. */
  async begin(signal?: AbortSignal): Promise<void> {
    let onAbort = (): void => {}
    try {
      if (this.isClosed || signal?.aborted === true) throw new AdminError('CANCELLED', 'The transaction was cancelled.')
      let { identity } = this
      if (identity === null || this.needsEpoch || this.initializing !== null) {
        this.checkIdle()
        const initializing = (this.initializing ??= this.initialize().finally(() => (this.initializing = null)))
        identity = await new Promise<ProducerIdentity>((resolve, reject) => {
          onAbort = () => reject(new AdminError('CANCELLED', 'The transaction was cancelled.'))
          signal?.addEventListener('abort', onAbort)
          initializing.then(resolve, reject)
        })
      }
      this.checkIdle()
      this.producer.identity = identity
      this.current = { identity, isOpen: true, isEmpty: true, failure: null, calls: new Set(), added: new Set(), toAdd: new Map() }
    } catch (error) {
      const cause = asAdminError(error)
      throw new TransactionError(cause.code, cause.message, 'no', { cause })
    } finally {
      signal?.removeEventListener('abort', onAbort)
    }
  }

  send(topic: string, record: RecordToProduce, signal?: AbortSignal): Promise<SendResult> {
    return this.call(() => this.producer.send(topic, record, signal))
  }

  sendAll(topic: string, records: readonly RecordToProduce[], signal?: AbortSignal): Promise<SendResult[]> {
    return records.length === 0 ? Promise.resolve([]) : this.call(() => this.producer.sendAll(topic, records, signal))
  }

  /** Commits the offsets with the transaction. Rejects with the broker's code if the member is no longer current. */
  sendOffsets({ groupId, memberId, memberEpoch }: GroupMember, offsets: readonly TransactionOffset[]): Promise<void> {
    if (offsets.length === 0) return Promise.resolve()
    const action = `commit the offsets of group ${groupId} in a transaction`
    const topics = [...grouped(offsets, (it) => it.topic)].map(([name, own]) => ({
      name,
      partitions: own.map(({ partition, offset, leaderEpoch = -1, metadata = '' }) => {
        return { partitionIndex: partition, committedOffset: offset, committedLeaderEpoch: leaderEpoch, committedMetadata: metadata }
      }),
    }))
    return this.call(async (transaction) => {
      const body = { ...this.key, ...transaction.identity, groupId }
      if (this.version === 1) {
        await this.retrying(transaction, async () => {
          check((await this.view.toCoordinator(this.key, apis.addOffsetsToTxn, body, { connection: 'transactions' })).errorCode, action)
        })
      }
      await this.retrying(transaction, async () => {
        const request = { ...body, memberId, generationIdOrMemberEpoch: memberEpoch, topics }
        const options = { connection: 'transactions', versionMax: versionsMax[this.version].txnOffsetCommit }
        const response = await this.view.toCoordinator(groupId, apis.txnOffsetCommit, request, options)
        const codes = response.topics.flatMap((it) => it.partitions.map(({ errorCode }) => errorCode))
        if (codes.some((it) => it !== ErrorCode.NONE && it !== ErrorCode.CONCURRENT_TRANSACTIONS)) this.view.forgetCoordinator(groupId)
        for (const code of codes) check(code, action)
      })
    })
  }

  /** Waits for the transaction's calls. If one has failed, it aborts. Rejects with a TransactionError. */
  async commit(): Promise<void> {
    const transaction = this.current
    if (transaction?.isOpen !== true) throw new TransactionError('INVALID_TXN_STATE', 'Cannot commit: no transaction is open.', 'no')
    transaction.isOpen = false
    await Promise.all(transaction.calls)
    let { failure } = transaction
    const doubt = { isInDoubt: false }
    try {
      if (failure === null) return await this.end(transaction, true, doubt)
    } catch (error) {
      failure = asAdminError(error)
    } finally {
      if (failure !== null) await this.rollBack(transaction, failure, !doubt.isInDoubt)
      this.current = null
    }
    const outcome = doubt.isInDoubt ? 'The transaction may have been committed.' : 'The transaction was aborted.'
    const reason = failure instanceof SendError && failure.cause instanceof OdradekError ? failure.cause : failure
    throw new TransactionError(failure.code, `${reason.message} ${outcome}`, doubt.isInDoubt ? 'unknown' : 'no', { cause: failure })
  }

  /** Never rejects: if the coordinator cannot be reached, its timeout or the next `begin` aborts the transaction. */
  async abort(): Promise<void> {
    const transaction = this.current
    if (transaction?.isOpen !== true) return
    transaction.isOpen = false
    await this.rollBack(transaction, new AdminError('TRANSACTION_ABORTABLE', 'The transaction was aborted.'), true)
    this.current = null
  }

  /** Sends nothing more. Call `abort` first, or an open transaction delays its readers until its timeout. */
  close(): void {
    this.isClosed = true
    this.producer.close()
    this.unsubscribe()
  }

  private checkIdle(): void {
    if (this.current !== null)
      throw new AdminError('INVALID_TXN_STATE', `Transactional id ${this.key.transactionalId} has an open transaction.`)
  }

  private call<T>(start: (transaction: Transaction) => Promise<T>): Promise<T> {
    const transaction = this.current
    if (transaction?.isOpen !== true) return Promise.reject(new SendError('INVALID_TXN_STATE', 'The transaction has ended.', 'no'))
    if (transaction.failure !== null) {
      const cause = new FailedTransactionError(transaction.failure)
      return Promise.reject(new SendError(cause.code, cause.message, 'no', { cause }))
    }
    transaction.isEmpty = false
    const result = start(transaction)
    const settled: Promise<void> = result.then(
      () => void transaction.calls.delete(settled),
      (error: unknown) => this.fail(transaction, error instanceof SendError ? error : asAdminError(error)),
    )
    transaction.calls.add(settled)
    return result
  }

  private fail(transaction: Transaction, cause: OdradekError): void {
    if (transaction.failure !== null) return
    transaction.failure = cause
    if (transaction === this.current) this.producer.failAll(new FailedTransactionError(cause))
  }

  private async rollBack(transaction: Transaction, cause: OdradekError, sendsAbort: boolean): Promise<void> {
    this.fail(transaction, cause)
    if (transaction.isEmpty) return
    const before = this.identity
    if (sendsAbort) await this.end(transaction, false, { isInDoubt: false }).catch(() => {})
    // Version 2 has raised the epoch with the abort.
    if (this.identity === before) this.needsEpoch = true
  }

  private async end(transaction: Transaction, committed: boolean, doubt: { isInDoubt: boolean }): Promise<void> {
    if (transaction.isEmpty) return
    const body = { ...this.key, ...transaction.identity, committed }
    await this.retrying(null, async () => {
      const wasInDoubt = doubt.isInDoubt
      doubt.isInDoubt = true
      const onUnsent = (): void => void (doubt.isInDoubt = wasInDoubt)
      const options = { connection: 'transactions', versionMax: versionsMax[this.version].endTxn, onUnsent }
      const { errorCode, producerId, producerEpoch } = await this.view.toCoordinator(this.key, apis.endTxn, body, options)
      if (refusalCodes.has(errorCode)) onUnsent()
      check(errorCode, `${committed ? 'commit' : 'abort'} the transaction of ${this.key.transactionalId}`, endReasons.get(errorCode))
      if (producerId >= 0) this.identity = { producerId, producerEpoch }
    })
  }

  /** Version 2 adds a partition with its first batch. */
  private includes({ topic, partition }: TopicPartition): boolean {
    const transaction = this.current
    if (transaction === null || transaction.failure !== null) return false
    const name = partitionName(topic, partition)
    if (this.version === 2 || transaction.added.has(name)) return true
    if (transaction.toAdd.size === 0) this.view.client.ports.clock.endOfIteration(() => void this.addPartitions(transaction))
    transaction.toAdd.set(name, { topic, partition })
    return false
  }

  private async addPartitions(transaction: Transaction): Promise<void> {
    const { identity, toAdd, added } = transaction
    try {
      await this.retrying(transaction, async () => {
        const wanted = [...toAdd]
        const topics = [...grouped(toAdd.values(), (it) => it.topic)]
        const body = {
          v3AndBelowTransactionalId: this.key.transactionalId,
          v3AndBelowProducerId: identity.producerId,
          v3AndBelowProducerEpoch: identity.producerEpoch,
          v3AndBelowTopics: topics.map(([name, own]) => ({ name, partitions: own.map((it) => it.partition) })),
        }
        const response = await this.view.toCoordinator(this.key, apis.addPartitionsToTxn, body, {
          connection: 'transactions',
          versionMax: 3,
        })
        for (const { name, resultsByPartition } of response.resultsByTopicV3AndBelow) {
          for (const { partitionErrorCode: code } of resultsByPartition) {
            if (code === ErrorCode.NOT_COORDINATOR || code === ErrorCode.COORDINATOR_NOT_AVAILABLE) this.view.forgetCoordinator(this.key)
            if (code !== ErrorCode.OPERATION_NOT_ATTEMPTED) check(code, `add topic ${name} to a transaction`, endReasons.get(code))
          }
        }
        for (const [name] of wanted) added.add(name)
      })
    } catch (error) {
      this.fail(transaction, asAdminError(error))
    }
    toAdd.clear()
    this.producer.wake()
  }

  /** With the previous identity, the coordinator distinguishes a timed-out producer from one that another has replaced (KIP-360). */
  private async initialize(): Promise<ProducerIdentity> {
    const { view, key } = this
    const transactionTimeoutMs = this.options.transactionTimeoutMs ?? transactionTimeoutMsDefault
    const request = (): Promise<ProducerIdentity> =>
      this.retrying(null, async () => {
        const needs = { version: 3, feature: 'the recovery of transactional producers (Kafka 2.5)' }
        const body = { ...key, transactionTimeoutMs, ...this.identity }
        const response = await view.toCoordinator(key, apis.initProducerId, body, { connection: 'transactions', versionMax: 5, needs })
        check(response.errorCode, `initialize transactional id ${key.transactionalId}`)
        return { producerId: response.producerId, producerEpoch: response.producerEpoch }
      })
    this.identity = await request().catch(async (error: unknown) => {
      if (this.identity === null || isRetriableError(error) || hasCode(error, 'CANCELLED')) throw error
      if (hasCode(error, 'PRODUCER_FENCED', 'INVALID_PRODUCER_EPOCH')) await this.pauseAfterFencing(error)
      this.identity = null
      return request()
    })
    const { clusterId } = view
    const { finalizedFeatures } = await this.retrying(null, () =>
      view.toAny(apis.apiVersions, software, { versionMax: apiVersionsVersion }),
    )
    this.version = finalizedFeatures.some((it) => it.name === 'transaction.version' && it.maxVersionLevel >= 2) ? 2 : 1
    if (view.clusterId !== clusterId) return this.initialize()
    this.needsEpoch = false
    return this.identity
  }

  private async pauseAfterFencing({ code }: AdminError): Promise<void> {
    const { client } = this.view
    const now = client.ports.clock.mono()
    this.fencing = { count: now - this.fencing.at < fencingMemoryMs ? this.fencing.count + 1 : 0, at: now }
    const message = `Another producer has taken transactional id ${this.key.transactionalId}. Give each process its own id.`
    this.options.onRetry?.(new AdminError(code, message))
    await client.sleep(backoffMs(fencedBackoff, this.fencing.count))
  }

  /** Repeats the attempt until the send timeout, or until `transaction` has failed. */
  private async retrying<T>(transaction: Transaction | null, attempt: () => Promise<T>): Promise<T> {
    const { client } = this.view
    const deadline = client.ports.clock.mono() + this.producer.sendTimeoutMs
    for (let retries = 0; ; retries += 1) {
      if (this.isClosed) throw new AdminError('CANCELLED', 'The client was closed.')
      if (transaction?.failure) throw new AdminError('TRANSACTION_ABORTABLE', `The transaction has failed: ${transaction.failure.message}`)
      try {
        return await attempt()
      } catch (error) {
        if (!isRetriableError(error) || client.ports.clock.mono() >= deadline) throw error
        if (error.code !== 'CONCURRENT_TRANSACTIONS') this.options.onRetry?.(error)
      }
      await client.sleep(backoffMs(retryBackoff, retries))
    }
  }
}
