import { assert } from '../../base/assert.ts'
import { backoffMs } from '../../base/backoff.ts'
import { OdradekError } from '../../base/odradek-error.ts'
import { type Millis, type Offset, partitionName, type TopicPartition } from '../../base/units.ts'
import { clientApis } from '../../protocol/client-apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { AdminError, asAdminError, brokerError, check, hasCode, isRetriableError } from '../../network/client/admin-error.ts'
import { apiVersionsVersion, software } from '../../network/client/negotiation.ts'
import { Stopwatch } from '../../network/client/stopwatch.ts'
import type { ClusterView } from '../../network/client/cluster-view.ts'
import type { Outcome, ProducerIdentity } from './partition-queue.ts'
import { Producer, type ProducerOptions, quotaName } from './producer.ts'
import { endTxnRefusals } from './refusal-codes.ts'
import { FailedTransactionError, SendError, type SendResult, TransactionError } from './send-error.ts'
import type { RecordToProduce } from './topic-record.ts'
import { fencedCodes, TransactionalId } from './transactional-id.ts'

export interface TransactionalProducerOptions extends ProducerOptions {
  /** A string is a name that no other process uses. The producer takes it back after any fencing. */
  readonly transactionalId: string | TransactionalId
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

export interface RefusedOffset extends TopicPartition {
  readonly errorCode: number
}

interface Transaction {
  /** Changes at most once, through `renewal`. */
  identity: ProducerIdentity
  /** The replacement of an expired transactional id. It never rejects. */
  renewal: { readonly expired: ProducerIdentity; readonly done: Promise<void> } | null
  /** A broker has accepted one of the transaction's requests. */
  hasWritten: boolean
  /** Runs from the first call, so it is never behind the coordinator's timer. */
  readonly age: Stopwatch
  readonly throttledMsBefore: Millis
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
/** An older identity is replaced before its next use, because the brokers may have forgotten it. */
const idleMsMax: Millis = 3_600_000
/** The last request versions of transaction version 1, and those that version 2 uses (KIP-890). */
const versionsMax = {
  1: { produce: 11, txnOffsetCommit: 4, endTxn: 4 },
  2: { produce: clientApis.produce.versionMax, txnOffsetCommit: 5, endTxn: 5 },
}
const fencedReason = 'the transaction has timed out, or another producer has taken its transactional id'
const endReasons: ReadonlyMap<number, string> = new Map([
  [ErrorCode.PRODUCER_FENCED, fencedReason],
  [ErrorCode.INVALID_PRODUCER_EPOCH, fencedReason],
])

/**
 * Runs one transaction at a time for a transactional id.
 *
 * idle → open (`begin`) → ending (`commit` or `abort`) → idle. After anything but a clean end, the next `begin` gets a new epoch, which also
 * ends the old transaction and fences its requests. The producer is therefore usable after any error but TRANSACTIONAL_ID_TAKEN.
 */
export class TransactionalProducer {
  /** A change applies from the next `begin`, which then needs a new epoch. */
  transactionTimeoutMs: Millis
  private readonly id: TransactionalId
  private readonly sinceWrite: Stopwatch
  private readonly view: ClusterView
  private readonly options: TransactionalProducerOptions
  private readonly key: { readonly transactionalId: string }
  private readonly producer: Producer
  private readonly unsubscribe: () => void
  private version: 1 | 2 = 1
  private coordinatorTimeoutMs: Millis = 0
  private needsEpoch = true
  private initializing: Promise<ProducerIdentity> | null = null
  private current: Transaction | null = null
  private isClosed = false

  constructor(view: ClusterView, options: TransactionalProducerOptions) {
    const { transactionalId: id } = options
    this.id = typeof id === 'string' ? new TransactionalId(id, { staysFenced: false }) : id
    const transactionalId = this.id.name
    this.transactionTimeoutMs = options.transactionTimeoutMs ?? transactionTimeoutMsDefault
    this.sinceWrite = new Stopwatch(view.client.ports.clock)
    this.view = view
    this.options = options
    this.key = { transactionalId }
    this.producer = new Producer(view, options, {
      transactionalId,
      produceVersionMax: () => versionsMax[this.version].produce,
      includes: (at) => this.includes(at),
      onOutcome: (identity, outcome) => this.onOutcome(identity, outcome),
    })
    this.unsubscribe = view.subscribe(({ type }) => {
      if (type !== 'cluster') return
      this.needsEpoch = true
      if (this.current !== null)
        this.fail(this.current, new AdminError('TRANSACTION_ABORTABLE', 'The client has moved to another cluster.'))
    })
  }

  get isInitializing(): boolean {
    return this.initializing !== null
  }

  /** The total time for which brokers have throttled the records so far. */
  get throttledMs(): Millis {
    return this.producer.throttledMs
  }

  /** Rejects with a TransactionError. The signal only ends the wait for the coordinator. */
  async begin(signal?: AbortSignal): Promise<void> {
    let onAbort = (): void => {}
    try {
      if (this.isClosed || signal?.aborted === true) throw new AdminError('CANCELLED', 'The transaction was cancelled.')
      let { identity } = this.id
      this.needsEpoch ||= this.transactionTimeoutMs !== this.coordinatorTimeoutMs || this.sinceWrite.elapsedMs > idleMsMax
      if (identity === null || this.needsEpoch || this.initializing !== null) {
        this.checkIdle()
        const initializing = this.newEpoch()
        identity = await new Promise<ProducerIdentity>((resolve, reject) => {
          onAbort = () => reject(new AdminError('CANCELLED', 'The transaction was cancelled.'))
          signal?.addEventListener('abort', onAbort)
          initializing.then(resolve, reject)
        })
      }
      this.checkIdle()
      this.producer.identity = identity
      this.current = {
        identity,
        renewal: null,
        hasWritten: false,
        age: new Stopwatch(this.view.client.ports.clock),
        throttledMsBefore: this.throttledMs,
        isOpen: true,
        isEmpty: true,
        failure: null,
        calls: new Set(),
        added: new Set(),
        toAdd: new Map(),
      }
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

  /**
   * Commits the offsets with the transaction. Rejects with the broker's code if the member is no longer current.
   * `onRefused` gets the errors of each attempt, and can end the retries by throwing.
   */
  sendOffsets(
    { groupId, memberId, memberEpoch }: GroupMember,
    offsets: readonly TransactionOffset[],
    onRefused?: (refused: readonly RefusedOffset[]) => Promise<void>,
  ): Promise<void> {
    if (offsets.length === 0) return Promise.resolve()
    const action = `commit the offsets of group ${groupId} in a transaction`
    const topics = [...Map.groupBy(offsets, (it) => it.topic)].map(([name, own]) => ({
      name,
      partitions: own.map(({ partition, offset, leaderEpoch = -1, metadata = '' }) => {
        return { partitionIndex: partition, committedOffset: offset, committedLeaderEpoch: leaderEpoch, committedMetadata: metadata }
      }),
    }))
    return this.call(async (transaction) => {
      const body = () => ({ ...this.key, ...transaction.identity, groupId })
      if (this.version === 1) {
        await this.write(transaction, async () => {
          check(
            (await this.view.toCoordinator(this.key, clientApis.addOffsetsToTxn, body(), { connection: this.connection })).errorCode,
            action,
          )
        })
      }
      await this.write(transaction, async () => {
        const request = { ...body(), memberId, generationIdOrMemberEpoch: memberEpoch, topics }
        const options = { connection: this.connection, versionMax: versionsMax[this.version].txnOffsetCommit }
        const response = await this.view.toCoordinator(groupId, clientApis.txnOffsetCommit, request, options)
        const refused = response.topics
          .flatMap(({ name: topic, partitions }) =>
            partitions.map(({ partitionIndex: partition, errorCode }) => ({ topic, partition, errorCode })),
          )
          .filter((it) => it.errorCode !== ErrorCode.NONE)
        if (refused.some((it) => it.errorCode !== ErrorCode.CONCURRENT_TRANSACTIONS)) this.view.forgetCoordinator(groupId)
        if (refused.length > 0) await onRefused?.(refused)
        for (const { errorCode } of refused) check(errorCode, action)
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
      failure = this.timeoutBehind(transaction, error) ?? asAdminError(error)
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
    this.view.forgetCoordinator(this.key)
  }

  private get connection(): string {
    return this.options.connection ?? 'transactions'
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
      const refused = Promise.reject(new SendError(cause.code, cause.message, 'no', { cause }))
      // `commit` reports the failure, so the caller need not await this call either.
      refused.catch(() => {})
      return refused
    }
    if (transaction.isEmpty) transaction.age.restart()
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
    await transaction.renewal?.done
    const before = this.id.identity
    // A request whose response was lost may have begun the transaction.
    this.id.hasUnfinishedTransaction ||= transaction.hasWritten || this.isOverdue(transaction)
    if (sendsAbort) await this.end(transaction, false, { isInDoubt: false }).catch(() => {})
    // Version 2 has raised the epoch with the abort.
    if (this.id.identity === before) this.needsEpoch = true
  }

  private async end(transaction: Transaction, committed: boolean, doubt: { isInDoubt: boolean }): Promise<void> {
    if (transaction.isEmpty) return
    const body = { ...this.key, ...transaction.identity, committed }
    assert(
      !committed || (transaction.failure === null && transaction.calls.size === 0),
      'a transaction commits only if all its calls have succeeded',
    )
    await this.retrying(null, async () => {
      const wasInDoubt = doubt.isInDoubt
      const beforeWrite = (): boolean => {
        doubt.isInDoubt = true
        return true
      }
      const options = { connection: this.connection, versionMax: versionsMax[this.version].endTxn, beforeWrite }
      const { errorCode, producerId, producerEpoch } = await this.view.toCoordinator(this.key, clientApis.endTxn, body, options)
      if (endTxnRefusals.has(errorCode)) doubt.isInDoubt = wasInDoubt
      this.id.isRefused ||= endReasons.has(errorCode)
      check(errorCode, `${committed ? 'commit' : 'abort'} the transaction of ${this.key.transactionalId}`, endReasons.get(errorCode))
      this.id.hasUnfinishedTransaction = false
      // Version 1 keeps the epoch, so an earlier attempt that is still on its way would commit a part of the next transaction (KIP-890).
      this.needsEpoch ||= wasInDoubt && this.version === 1
      if (producerId >= 0) this.id.identity = { producerId, producerEpoch }
    })
  }

  /** Version 2 adds a partition with its first batch. */
  private includes({ topic, partition }: TopicPartition): boolean {
    const transaction = this.current
    if (transaction === null || transaction.failure !== null || transaction.identity === transaction.renewal?.expired) return false
    const name = partitionName(topic, partition)
    if (this.version === 2 || transaction.added.has(name)) return true
    if (transaction.toAdd.size === 0) this.view.client.ports.clock.endOfIteration(() => void this.addPartitions(transaction))
    transaction.toAdd.set(name, { topic, partition })
    return false
  }

  private async addPartitions(transaction: Transaction): Promise<void> {
    const { toAdd, added } = transaction
    try {
      await this.write(transaction, async () => {
        const { identity } = transaction
        // The records of a deleted partition are placed again.
        const wanted = [...toAdd].filter(([, at]) => this.view.leaderOf(at).errorCode !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
        if (wanted.length === 0) return
        const topics = [...Map.groupBy(new Map(wanted).values(), (it) => it.topic)]
        const body = {
          v3AndBelowTransactionalId: this.key.transactionalId,
          v3AndBelowProducerId: identity.producerId,
          v3AndBelowProducerEpoch: identity.producerEpoch,
          v3AndBelowTopics: topics.map(([name, own]) => ({ name, partitions: own.map((it) => it.partition) })),
        }
        const response = await this.view.toCoordinator(this.key, clientApis.addPartitionsToTxn, body, {
          connection: this.connection,
          versionMax: 3,
        })
        for (const { name, resultsByPartition } of response.resultsByTopicV3AndBelow) {
          for (const { partitionErrorCode: code } of resultsByPartition) {
            if (code === ErrorCode.NOT_COORDINATOR || code === ErrorCode.COORDINATOR_NOT_AVAILABLE) this.view.forgetCoordinator(this.key)
            if (code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) this.view.invalidate()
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

  /** Sends one of the transaction's requests to a coordinator. */
  private async write(transaction: Transaction, attempt: () => Promise<void>): Promise<void> {
    let { identity } = transaction
    try {
      await this.retrying(transaction, () => {
        identity = transaction.identity
        return attempt()
      })
      this.onWritten(transaction, identity)
    } catch (error) {
      if (!this.maybeRenew(transaction, identity, error)) throw this.timeoutBehind(transaction, error) ?? error
      await transaction.renewal?.done
      await this.write(transaction, attempt)
    }
  }

  private onOutcome(identity: ProducerIdentity | null, outcome: Outcome): Outcome {
    const transaction = this.current
    if (transaction === null) return outcome
    if (outcome.errorCode === ErrorCode.NONE || outcome.errorCode === ErrorCode.DUPLICATE_SEQUENCE_NUMBER) {
      this.onWritten(transaction, identity)
      return outcome
    }
    const refusal = brokerError(outcome.errorCode, 'produce')
    if (this.maybeRenew(transaction, identity, refusal)) return { ...outcome, awaitsIdentity: true }
    const error = this.timeoutBehind(transaction, refusal)
    return error === null ? outcome : { ...outcome, error }
  }

  private onWritten(transaction: Transaction, identity: ProducerIdentity | null): void {
    transaction.hasWritten = true
    this.sinceWrite.restart()
    // The commit would not cover this request.
    if (identity !== transaction.identity || identity === transaction.renewal?.expired)
      this.fail(transaction, new AdminError('TRANSACTION_ABORTABLE', 'A request of the transaction was stored with an earlier epoch.'))
  }

  /** Replaces an expired transactional id if nothing is written yet. Returns whether the request can be repeated afterwards. */
  private maybeRenew(transaction: Transaction, identity: ProducerIdentity | null, error: unknown): boolean {
    if (!hasCode(error, 'INVALID_PRODUCER_ID_MAPPING') || transaction.failure !== null) return false
    if (transaction.renewal !== null) return identity === transaction.renewal.expired
    if (transaction.hasWritten) return false
    const done = this.newEpoch().then(
      (renewed) => {
        this.producer.identity = transaction.identity = renewed
        this.producer.wake()
      },
      (failure: unknown) => this.fail(transaction, asAdminError(failure)),
    )
    transaction.renewal = { expired: transaction.identity, done }
    return true
  }

  private isOverdue({ age }: Transaction): boolean {
    return age.elapsedMs >= this.coordinatorTimeoutMs
  }

  /** Brokers report a timeout with the same codes as a fencing. */
  private timeoutBehind(transaction: Transaction, cause: unknown): AdminError | null {
    if (!hasCode(cause, ...fencedCodes, 'INVALID_TXN_STATE', 'TRANSACTION_ABORTABLE') || !this.isOverdue(transaction)) return null
    const throttledMs = Math.round(this.throttledMs - transaction.throttledMsBefore)
    const quota = throttledMs > 0 ? ` Brokers throttled it for ${throttledMs} ms, because it exceeds ${quotaName}.` : ''
    const message = `The transaction of ${this.id.name} timed out after ${this.coordinatorTimeoutMs} ms.${quota}`
    return new AdminError('TRANSACTION_TIMED_OUT', message, { cause })
  }

  private newEpoch(): Promise<ProducerIdentity> {
    this.needsEpoch = true
    return (this.initializing ??= this.initialize().finally(() => (this.initializing = null)))
  }

  private async initialize(): Promise<ProducerIdentity> {
    const { view, transactionTimeoutMs } = this
    const identity = await this.retrying(null, () => this.id.initialize(view, Math.ceil(transactionTimeoutMs)))
    this.coordinatorTimeoutMs = transactionTimeoutMs
    this.sinceWrite.restart()
    const { clusterId } = view
    const { finalizedFeatures } = await this.retrying(null, () =>
      view.toAny(clientApis.apiVersions, software, { versionMax: apiVersionsVersion }),
    )
    this.version = finalizedFeatures.some((it) => it.name === 'transaction.version' && it.maxVersionLevel >= 2) ? 2 : 1
    if (view.clusterId !== clusterId) return this.initialize()
    this.needsEpoch = false
    return identity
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
        client.reachability.maybeReportLasting(error)
        if (error.code !== 'CONCURRENT_TRANSACTIONS') this.options.onRetry?.(error)
      }
      await client.sleep(backoffMs(retryBackoff, retries))
    }
  }
}
