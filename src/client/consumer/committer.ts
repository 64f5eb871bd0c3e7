import type { Clock } from '../../base/ports.ts'
import { type Millis, partitionName } from '../../base/units.ts'
import { brokerError } from '../../network/client/admin-error.ts'
import type { ClusterView } from '../../network/client/records/cluster-view.ts'
import { SendError, TransactionError } from '../../network/client/records/send-error.ts'
import { contentBytes } from '../../network/client/records/topic-record.ts'
import type { TransactionalProducer } from '../../network/client/records/transactional-producer.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { Reporter } from '../events.ts'
import type { Member } from './member.ts'
import { commitOffsets, type Committed } from './offsets.ts'
import type { PartitionRunner } from './partition-runner.ts'
import { Retries } from './retries.ts'
import type { AssignedPartition, Output } from './types.ts'
import { Wakeup } from './wakeup.ts'

export interface CommitterDeps {
  readonly view: ClusterView
  readonly reporter: Reporter
  readonly member: Member
  /** Null unless the consumer has `exactlyOnce`. */
  readonly transactions: TransactionalProducer | null
  readonly runners: () => Iterable<PartitionRunner>
  readonly onCommitted: (runners: readonly PartitionRunner[]) => void
  /** Loses every runner, so that its successor starts at the committed offset. */
  readonly rewind: () => void
}

interface Progress extends AssignedPartition, Committed {
  readonly runner: PartitionRunner
  readonly outputs: readonly Output[]
}

/** The time for which progress accumulates before its commit. */
const commitDelayMs: Millis = 100
/** Handlers wait while their sends exceed this. As much again can be in the running transaction. */
const stagedBytesMax = 4 * 1024 * 1024
const stagedRecordOverheadBytes = 200
/** A rebalance causes these, and the next heartbeat resolves them. */
const membershipCodes = ['STALE_MEMBER_EPOCH', 'FENCED_MEMBER_EPOCH', 'ILLEGAL_GENERATION', 'UNKNOWN_MEMBER_ID', 'GROUP_ID_NOT_FOUND']
/** With these, the record is the cause, so its handler has failed. */
const refusedRecordCodes = [
  'MESSAGE_TOO_LARGE',
  'RECORD_LIST_TOO_LARGE',
  'INVALID_RECORD',
  'INVALID_TIMESTAMP',
  'CORRUPT_MESSAGE',
  'INVALID_ARGUMENT',
  'INVALID_TOPIC_EXCEPTION',
  'TOPIC_AUTHORIZATION_FAILED',
  'UNKNOWN_TOPIC_OR_PARTITION',
]

function codeOf(error: unknown): string {
  return error instanceof Error && 'code' in error ? String(error.code) : ''
}

function checkOwned(progress: readonly Progress[]): void {
  if (progress.some((it) => it.runner.state === 'lost'))
    throw new TransactionError('TRANSACTION_ABORTABLE', 'This member no longer has a partition of the transaction.', 'no')
}

/** Commits the runners' positions, one request or transaction at a time. Handlers continue meanwhile. */
export class Committer {
  private readonly deps: CommitterDeps
  private readonly clock: Clock
  private readonly retries: Retries
  private readonly wakeup: Wakeup
  private stagedBytes = 0
  private hasProgress = false
  private isUrgent = false
  private isClosed = false

  constructor(deps: CommitterDeps) {
    this.deps = deps
    this.clock = deps.view.client.ports.clock
    this.retries = new Retries(this.clock, deps.reporter)
    this.wakeup = new Wakeup(this.clock)
  }

  /** Never rejects. */
  async run(): Promise<void> {
    while (!this.isClosed) {
      await this.wakeup.until(() => this.hasProgress || this.isClosed)
      await this.wakeup.until(() => this.isUrgent || this.isClosed, commitDelayMs)
      if (this.isClosed) return
      try {
        await this.commit()
        this.retries.onSuccess()
      } catch (error) {
        if (this.isClosed) return
        const isRebalance = membershipCodes.includes(codeOf(error))
        if (isRebalance) this.deps.member.heartbeatNow()
        await this.wakeup.until(() => this.isClosed, this.retries.onFailure(error, isRebalance || this.isRoutineAbort(error)))
        this.hasProgress = this.isUrgent = true
      }
    }
  }

  /** Returns a promise if the caller must wait for the next transaction. */
  onProgress(outputs: readonly Output[]): Promise<void> | null {
    if (outputs.length > 0)
      for (const { records } of outputs) for (const it of records) this.stagedBytes += contentBytes(it) + stagedRecordOverheadBytes
    if (this.stagedBytes >= stagedBytesMax) {
      this.commitNow()
      return this.wakeup.until(() => this.stagedBytes < stagedBytesMax || this.isClosed)
    }
    if (this.hasProgress) return null
    this.hasProgress = true
    this.wakeup.notify()
    return null
  }

  commitNow(): void {
    this.hasProgress = this.isUrgent = true
    this.wakeup.notify()
  }

  close(): void {
    this.isClosed = true
    this.wakeup.notify()
  }

  /** Nothing is lost by an abort, so it needs a person only if it repeats, or if rights are missing. */
  private isRoutineAbort(error: unknown): boolean {
    return (error instanceof TransactionError || error instanceof SendError) && !error.code.endsWith('AUTHORIZATION_FAILED')
  }

  private async commit(): Promise<void> {
    const { transactions, view, member } = this.deps
    const progress = [...this.deps.runners()]
      .filter((it) => it.isDirty || it.outputs.length > 0)
      .map((runner): Progress => {
        const { topic, partition, topicId, position: offset } = runner
        return { topic, partition, topicId, offset, leaderEpoch: runner.epochs.before(offset), runner, outputs: runner.outputs.splice(0) }
      })
    this.hasProgress = this.isUrgent = false
    this.stagedBytes = 0
    this.wakeup.notify()
    if (progress.length === 0) return
    if (transactions !== null) return this.transact(transactions, progress)
    const codes = await commitOffsets(view, member, progress)
    this.onCommitted(progress.filter((_, at) => codes[at] === ErrorCode.NONE))
    for (const [at, { topic, partition }] of progress.entries()) {
      const code = codes[at] ?? ErrorCode.NONE
      if (code !== ErrorCode.NONE)
        throw brokerError(code, `commit the offset of group ${member.groupId} in ${partitionName(topic, partition)}`)
    }
  }

  private async transact(transactions: TransactionalProducer, progress: readonly Progress[]): Promise<void> {
    try {
      await transactions.begin()
      const sends = progress.flatMap(({ runner, outputs }) => outputs.map((it) => this.send(transactions, runner, it)))
      for (const result of await Promise.allSettled(sends)) if (result.status === 'rejected') throw result.reason
      // A member that has rejoined meanwhile has a valid epoch again, which must not cover the work of its earlier ownership.
      checkOwned(progress)
      await transactions.sendOffsets(this.deps.member, progress)
      // The offsets went by topic name, so they would skip the records of a topic that was recreated before. That loses its runners.
      await this.deps.view.refresh()
      checkOwned(progress)
      await transactions.commit()
    } catch (error) {
      this.deps.rewind()
      await transactions.abort()
      // A new epoch ends a transaction whose outcome is unknown. Until then, its offsets cannot be fetched.
      await transactions.begin().then(
        () => transactions.abort(),
        () => {},
      )
      throw error
    }
    this.onCommitted(progress)
  }

  private async send(transactions: TransactionalProducer, runner: PartitionRunner, { topic, records, input }: Output): Promise<void> {
    try {
      await transactions.sendAll(topic, records)
    } catch (error) {
      const isCause = error instanceof SendError && !error.isSecondary
      if (isCause && refusedRecordCodes.includes(error.code)) runner.failures.add(input, error)
      throw error
    }
  }

  private onCommitted(progress: readonly Progress[]): void {
    if (progress.length === 0) return
    for (const { runner, offset } of progress) {
      runner.committed = offset
      runner.failures.onFinal(offset)
    }
    const offsets = progress.map(({ topic, partition, offset }) => ({ topic, partition, offset }))
    this.deps.reporter.emit({ type: 'committed', group: this.deps.member.groupId, offsets })
    this.deps.onCommitted(progress.map((it) => it.runner))
  }
}
