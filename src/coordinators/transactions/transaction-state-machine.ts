import { assert, unreachable } from '../../base/assert.ts'
import { Deadlines } from '../../base/deadlines.ts'
import type { Decision, Ticket } from '../../base/machine.ts'
import { type Epoch, type Millis, NEVER, NO_EPOCH, type Offset, type Timestamp } from '../../base/units.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { batchHeaderBytes } from '../../protocol/records/batch-header.ts'
import type { HostedStateMachine } from '../../base/state-machine/state-machine-host.ts'
import { addOffsetsToTxn, addPartitionsToTxn, unknownPartitionsReply } from './add-partitions.ts'
import type {
  CopyOwnerCommand,
  InternalCommand,
  InterruptCommand,
  KeyedCommand,
  MarkersWrittenCommand,
  PreparedTransaction,
  ProducerCommand,
  TransactionCommand,
  TransactionReply,
} from './commands.ts'
import type { TransactionsDeps } from './deps.ts'
import { describeTransaction, listTransactions } from './describe.ts'
import { bumpsEpoch, endTxn, fenceProducer } from './end-txn.ts'
import { initProducerId, initProducerIdError } from './init-producer-id.ts'
import { completed, epochBumpVersion, isPrepared, type TransactionMetadata } from './metadata.ts'
import { copyOwner, interrupt, listOwners } from './link-commands.ts'
import { movedProducerOutcome, withClaim } from './moved-producers.ts'
import { recordBytesMax, type StoredBatch, tombstone, type TransactionRecord, transactionRecord } from './records.ts'
import { fenceAll, type Loss, lossOf, mayBeZombie, situationOf } from './recovery.ts'
import { errorReply, type Outcome, rejected } from './replies.ts'

/** A request waits this long for the markers of its id's previous transaction, and then gets CONCURRENT_TRANSACTIONS. */
export const markerWaitMaxMs: Millis = 500
/** The same for AddOffsetsToTxn, which kafkajs does not retry. Markers for new partitions wait until the followers have opened them. */
export const addOffsetsWaitMaxMs: Millis = 3_000
/** The retry interval for the abort of a timed-out transaction, or for a fence, that could not be written. */
export const abortRetryMs: Millis = 5_000
/** Kafka stores this timeout for two-phase commit transactions, which never time out. */
const noTimeoutMs: Millis = 0x7fff_ffff
/** The number of ids that one decision checks for expiry. */
const expiryChecksMax = 500
/** The number of ids in doubt that one decision fences. */
const fencesMax = 500
/** The approximate heap bytes of an idle transactional id, without its name. */
const entryBytes = 500

interface Entry {
  readonly metadata: TransactionMetadata
  /** The exclusive end offset of the id's latest record, or an upper bound. */
  readonly endOffset: Offset
  /** Set in PrepareCommit and PrepareAbort, after activation. */
  readonly prepared: PreparedTransaction | null
  /** The batch of the latest record. After activation, only an id that is in doubt has it (`recovery.ts`). */
  readonly batch?: StoredBatch | undefined
}

interface WaitingRequest {
  readonly ticket: Ticket
  readonly command: ProducerCommand
  readonly until: Millis
}

type Deadline = { readonly kind: 'timeout'; readonly transactionalId: string } | { readonly kind: 'expiry' | 'recovery' }

interface Result extends Decision<TransactionRecord, TransactionReply> {
  readonly records: TransactionRecord[]
  readonly replies: { readonly to: Ticket; readonly reply: TransactionReply }[]
}

const timeoutKey = (transactionalId: string): string => `timeout ${transactionalId}`
const nonePrepared: readonly PreparedTransaction[] = []

/**
 * The transactional ids of one `__transaction_state` partition, built by replaying that partition. Below, "idle" is Empty, CompleteCommit
 * or CompleteAbort.
 *
 *   none, idle     -> Empty           InitProducerId
 *   idle, Ongoing  -> Ongoing         AddPartitionsToTxn, AddOffsetsToTxn
 *   Ongoing        -> PrepareCommit   EndTxn
 *   Ongoing        -> PrepareAbort    EndTxn; InitProducerId or the timeout, which fence the producer; a promotion
 *   none, idle     -> idle            a link copies the id, or a producer from another site is adopted
 *   idle           -> PrepareAbort    EndTxn under transaction version 2
 *   PrepareCommit  -> CompleteCommit  all markers are written
 *   PrepareAbort   -> CompleteAbort   all markers are written
 *   idle           -> none            expiry
 *   idle           -> Empty           the log may have lost later records of the id
 *   not idle       -> PrepareAbort    the same; for PrepareCommit, after its markers
 *
 *  1. Only `replay` changes a transaction. It accepts any sequence of records, because compaction removes intermediate states.
 *  2. While the log is loading, only `replay` is called. The first command afterwards is `activate`.
 *  3. `takePrepared` returns a transaction only after its PrepareCommit or PrepareAbort record is committed, so no marker reflects a
 *     decision that can be lost.
 *  4. A request that finds its id prepared waits. The decision that completes the transaction also decides the waiting requests, so that
 *     no later request can overtake them. A request is never executed after its wait has ended.
 *  5. Timeouts use monotonic time. The wall clock determines only the time that is left at activation.
 *  6. The next record of an id that is in doubt is its fence or its tombstone. Any other record would hide the doubt.
 */
export class TransactionStateMachine implements HostedStateMachine<TransactionCommand, TransactionRecord, TransactionReply> {
  private readonly deps: TransactionsDeps
  private readonly transactions = new Map<string, Entry>()
  private readonly deadlines = new Deadlines<Deadline>()
  /** By transactional id, in order of arrival. */
  private readonly waiting = new Map<string, WaitingRequest[]>()
  /** The end of the earliest wait of each id in `waiting`. */
  private readonly waitEnds = new Deadlines<string>()
  /** Prepared transactions that `takePrepared` has not returned, in log order. */
  private readonly untaken: { readonly endOffset: Offset; readonly prepared: PreparedTransaction }[] = []
  /** The ids that the expiry check in progress has yet to examine. */
  private expiryCandidates: string[] = []
  private expiryIdleSince: Timestamp = -Infinity
  /** The ids in doubt that need no commit markers before their fence. */
  private readonly unfenced = new Set<string>()
  /** The leader epochs of the batches that were read from the log, and the time of each one's first batch. */
  private readonly loadedEpochs = new Map<Epoch, Timestamp>()
  private loss: Loss | null = null
  private idCharacters = 0
  private isActive = false
  /** The time of the latest decision, whose records `replay` receives. */
  private now: Millis = 0
  private nextOffset: Offset = 0

  constructor(deps: TransactionsDeps) {
    this.deps = deps
  }

  /** The estimated memory of all transactional ids. */
  get usedBytes(): number {
    return this.transactions.size * entryBytes + 2 * this.idCharacters
  }

  has(transactionalId: string): boolean {
    return this.transactions.has(transactionalId)
  }

  expectOffset(next: Offset): void {
    this.nextOffset = next
  }

  replay({ transactionalId, metadata, batch }: TransactionRecord): void {
    this.nextOffset += 1
    if (batch !== undefined && !this.loadedEpochs.has(batch.leaderEpoch)) this.loadedEpochs.set(batch.leaderEpoch, batch.timestamp)
    if (this.unfenced.delete(transactionalId)) this.scheduleRecovery(0)
    if (this.has(transactionalId)) this.idCharacters -= transactionalId.length
    if (metadata !== null) this.idCharacters += transactionalId.length
    if (metadata === null) this.transactions.delete(transactionalId)
    else if (!this.isActive) this.transactions.set(transactionalId, { metadata, endOffset: this.nextOffset, prepared: null, batch })
    else {
      const wasOngoing = this.metadataOf(transactionalId)?.state === 'Ongoing'
      this.store(transactionalId, metadata)
      if (metadata.state !== 'Ongoing') this.deadlines.cancel(timeoutKey(transactionalId))
      else if (!wasOngoing) this.startTimeout(transactionalId, metadata, 0)
    }
  }

  private metadataOf(transactionalId: string): TransactionMetadata | undefined {
    return this.transactions.get(transactionalId)?.metadata
  }

  private isInDoubt(transactionalId: string): boolean {
    return this.transactions.get(transactionalId)?.batch !== undefined
  }

  /** `batch` is given for an id that is in doubt. */
  private store(transactionalId: string, metadata: TransactionMetadata, batch?: StoredBatch): void {
    const endOffset = this.nextOffset
    const needsMarkers = isPrepared(metadata) && !this.unfenced.has(transactionalId)
    const prepared = needsMarkers ? preparedTransaction(transactionalId, metadata, endOffset, batch) : null
    this.transactions.set(transactionalId, { metadata, endOffset, prepared, batch })
    if (prepared !== null) this.untaken.push({ endOffset, prepared })
  }

  private startTimeout(transactionalId: string, { timeoutMs }: TransactionMetadata, elapsedMs: Millis): void {
    if (timeoutMs === noTimeoutMs) return
    this.deadlines.set(timeoutKey(transactionalId), this.now + Math.max(0, timeoutMs - elapsedMs), { kind: 'timeout', transactionalId })
  }

  /** Returns the transactions that need markers and whose records lie below `committedEnd`. Each is returned once. */
  takePrepared(committedEnd: Offset): readonly PreparedTransaction[] {
    let count = 0
    while ((this.untaken[count]?.endOffset ?? Infinity) <= committedEnd) count += 1
    return count === 0 ? nonePrepared : this.untaken.splice(0, count).map(({ prepared }) => prepared)
  }

  /** A response about one id does not wait for the records of other ids. */
  dependsOn(command: TransactionCommand): Offset | null {
    return 'transactionalId' in command ? (this.transactions.get(command.transactionalId)?.endOffset ?? null) : null
  }

  decide(now: Millis, ticket: Ticket, command: TransactionCommand): Decision<TransactionRecord, TransactionReply> {
    assert(this.isActive !== (command.api === 'activate'), 'activate must be the first command, and come only once')
    this.now = now
    const result: Result = { records: [], replies: [] }
    switch (command.api) {
      case 'initProducerId':
      case 'addPartitionsToTxn':
      case 'addOffsetsToTxn':
      case 'endTxn':
        this.decideRequest(result, {
          ticket,
          command,
          until: now + (command.api === 'addOffsetsToTxn' ? addOffsetsWaitMaxMs : markerWaitMaxMs),
        })
        break
      case 'describeTransaction':
        result.replies.push({ to: ticket, reply: describeTransaction(this.metadataOf(command.transactionalId), command) })
        break
      case 'listTransactions':
        result.replies.push({ to: ticket, reply: listTransactions(this.transactions, command, this.deps.wallTime()) })
        break
      case 'listOwners':
        result.replies.push({ to: ticket, reply: listOwners(this.deps, this.transactions, command) })
        break
      case 'interrupt':
      case 'copyOwner': {
        const next = this.decideLinkCommand(command)
        if (typeof next !== 'number') result.records.push(this.recordOf(command.transactionalId, next))
        result.replies.push({ to: ticket, reply: errorReply(command, typeof next === 'number' ? next : ErrorCode.NONE) })
        break
      }
      default:
        this.decideInternal(result, command)
        result.replies.push({ to: ticket, reply: errorReply(command, ErrorCode.NONE) })
    }
    return result
  }

  private decideLinkCommand(command: InterruptCommand | CopyOwnerCommand): TransactionMetadata | ErrorCode {
    if (this.isInDoubt(command.transactionalId)) return ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    const current = this.metadataOf(command.transactionalId)
    return command.api === 'interrupt' ? interrupt(this.deps, current, command) : copyOwner(this.deps, current, command)
  }

  private decideInternal(result: Result, command: InternalCommand): void {
    switch (command.api) {
      case 'activate':
        return this.activate(command.lossyEpoch ?? NO_EPOCH)
      case 'markersWritten':
        return this.complete(result, command)
      case 'expire':
        this.expiryCandidates = [...this.transactions.keys()]
        this.expiryIdleSince = command.idleSince
        if (this.loss !== null && this.loss.before <= command.idleSince) this.loss = { ...this.loss, hasExpired: true }
        return this.expire(result)
      case 'skipTime':
        return this.deadlines.bringForward(command.ms, this.now)
      default:
        return unreachable(command)
    }
  }

  private activate(lossyEpoch: Epoch): void {
    this.isActive = true
    const wallTime = this.deps.wallTime()
    this.loss = lossOf(lossyEpoch, this.loadedEpochs, wallTime)
    for (const [transactionalId, { metadata, batch }] of this.transactions) {
      if (batch !== undefined && batch.leaderEpoch < lossyEpoch) {
        if (situationOf(metadata) !== 'committing') this.unfenced.add(transactionalId)
        this.store(transactionalId, metadata, batch)
        continue
      }
      this.store(transactionalId, metadata)
      // The start time is in the future if the previous coordinator's clock was ahead
      if (metadata.state === 'Ongoing') this.startTimeout(transactionalId, metadata, Math.max(0, wallTime - metadata.startTimestamp))
    }
    this.scheduleRecovery(0)
  }

  private scheduleRecovery(delayMs: Millis): void {
    if (this.unfenced.size === 0) this.deadlines.cancel('recovery')
    else this.deadlines.set('recovery', this.now + delayMs, { kind: 'recovery' })
  }

  /** Writes one batch of fences, and continues at the next `wake`. */
  private recover(result: Result): void {
    let leftBytes = this.deps.settings.recordBatchBytesMax - batchHeaderBytes
    for (const transactionalId of this.unfenced) {
      const stored = this.metadataOf(transactionalId)
      assert(stored !== undefined, 'an id in doubt has a record')
      const record = this.recordOf(transactionalId, fenceAll(this.deps, stored))
      leftBytes -= recordBytesMax(record)
      if (result.records.length > 0 && (leftBytes < 0 || result.records.length === fencesMax)) break
      result.records.push(record)
      this.deps.onRecovery(transactionalId, stored)
    }
    // Replaying the fences brings this retry forward
    this.scheduleRecovery(abortRetryMs)
  }

  private recordOf(transactionalId: string, metadata: TransactionMetadata): TransactionRecord {
    return transactionRecord(transactionalId, metadata, this.deps.settings.transactionVersion)
  }

  /** Any records that `result` already has belong to the same transactional id. */
  private decideRequest(result: Result, request: WaitingRequest): void {
    const { ticket, command } = request
    const { transactionalId } = command
    const current = result.records.at(-1)?.metadata ?? this.metadataOf(transactionalId)
    if (this.isInDoubt(transactionalId)) return respond(result, request, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
    const { metadata, reply } = outcomeOf(this.deps, current, command, this.loss)
    const next = metadata ?? current
    assert(reply !== null || (next !== undefined && isPrepared(next)), 'a request waits for markers, but no transaction is prepared')
    if (metadata !== null) {
      const record = this.recordOf(transactionalId, metadata)
      const error = this.sizeError(result, record)
      if (error !== ErrorCode.NONE) return respond(result, request, error)
      result.records.push(record)
    }
    if (reply === null) this.addWaiting(transactionalId, request)
    else result.replies.push({ to: ticket, reply })
  }

  private sizeError({ records }: Result, record: TransactionRecord): ErrorCode {
    const bytes = records.reduce((sum, it) => sum + recordBytesMax(it), batchHeaderBytes + recordBytesMax(record))
    if (bytes <= this.deps.settings.recordBatchBytesMax) return ErrorCode.NONE
    // The retry gets a batch of its own
    if (records.length > 0) return ErrorCode.CONCURRENT_TRANSACTIONS
    // The bound must not keep a transaction open whose exact size fits. The host rejects and logs a batch that is really too large.
    return record.metadata !== null && isPrepared(record.metadata) ? ErrorCode.NONE : ErrorCode.UNKNOWN_SERVER_ERROR
  }

  private addWaiting(transactionalId: string, request: WaitingRequest): void {
    this.waiting.getOrInsert(transactionalId, []).push(request)
    if (request.until < (this.waitEnds.at(transactionalId) ?? NEVER)) this.waitEnds.set(transactionalId, request.until, transactionalId)
  }

  /** Removes the id's waiting requests. Responds to those whose wait has ended, and returns the others. */
  private takeWaiting(result: Result, transactionalId: string): readonly WaitingRequest[] {
    const requests = this.waiting.get(transactionalId) ?? []
    this.waiting.delete(transactionalId)
    this.waitEnds.cancel(transactionalId)
    for (const request of requests) if (request.until <= this.now) respond(result, request, ErrorCode.CONCURRENT_TRANSACTIONS)
    return requests.filter(({ until }) => until > this.now)
  }

  private complete(result: Result, { transaction, wasRefused = false }: MarkersWrittenCommand): void {
    const { transactionalId } = transaction
    const entry = this.transactions.get(transactionalId)
    // Compared by identity, because consecutive transactions have the same epoch under transaction version 1
    if (entry?.prepared !== transaction) return
    const mustFence = wasRefused || this.isInDoubt(transactionalId)
    const next = mustFence ? fenceAll(this.deps, entry.metadata) : completed(entry.metadata, this.deps.wallTime())
    result.records.push(this.recordOf(transactionalId, next))
    if (mustFence) this.deps.onRecovery(transactionalId, entry.metadata)
    const requests = this.takeWaiting(result, transactionalId)
    // Such an EndTxn goes first, or it would end the transaction that a waiting AddPartitionsToTxn begins
    const endsInSameEpoch = ({ command }: WaitingRequest): boolean => command.api === 'endTxn' && !bumpsEpoch(command)
    for (const request of requests) if (endsInSameEpoch(request)) this.decideRequest(result, request)
    for (const request of requests) if (!endsInSameEpoch(request)) this.decideRequest(result, request)
  }

  wakeAt(): Millis {
    return Math.min(this.deadlines.wakeAt(), this.waitEnds.wakeAt())
  }

  expireParked(now: Millis): Result['replies'] {
    this.now = now
    const result: Result = { records: [], replies: [] }
    for (let id = this.waitEnds.take(now); id !== null; id = this.waitEnds.take(now))
      for (const request of this.takeWaiting(result, id)) this.addWaiting(id, request)
    return result.replies
  }

  wake(now: Millis): Decision<TransactionRecord, TransactionReply> {
    this.now = now
    const result: Result = { records: [], replies: this.expireParked(now) }
    const deadline = this.deadlines.take(now)
    if (deadline === null) return result
    if (deadline.kind === 'timeout') this.abortTimedOut(result, deadline.transactionalId)
    else if (deadline.kind === 'expiry') this.expire(result)
    else this.recover(result)
    return result
  }

  private abortTimedOut(result: Result, transactionalId: string): void {
    const current = this.metadataOf(transactionalId)
    if (current?.state !== 'Ongoing') return
    // Replaying the abort cancels this retry
    this.deadlines.set(timeoutKey(transactionalId), this.now + abortRetryMs, { kind: 'timeout', transactionalId })
    const aborting = fenceProducer(this.deps, current)
    if (aborting === null) return
    result.records.push(this.recordOf(transactionalId, aborting))
    this.deps.onTimeout(transactionalId)
  }

  /** Writes one batch of tombstones, and continues at the next `wake`. */
  private expire(result: Result): void {
    const { recordBatchBytesMax } = this.deps.settings
    let leftBytes = recordBatchBytesMax - batchHeaderBytes
    for (let checks = 0; checks < expiryChecksMax; checks += 1) {
      const transactionalId = this.expiryCandidates.pop()
      if (transactionalId === undefined) return
      if (!isIdleSince(this.metadataOf(transactionalId), this.expiryIdleSince)) continue
      const record = tombstone(transactionalId)
      const bytes = recordBytesMax(record)
      if (bytes <= leftBytes) {
        leftBytes -= bytes
        result.records.push(record)
      } else if (result.records.length > 0) {
        this.expiryCandidates.push(transactionalId)
        break
      }
    }
    this.deadlines.set('expiry', this.now, { kind: 'expiry' })
  }
}

function isIdleSince(metadata: TransactionMetadata | undefined, time: Timestamp): boolean {
  return metadata !== undefined && metadata.state !== 'Ongoing' && !isPrepared(metadata) && metadata.lastUpdateTimestamp <= time
}

function respond(result: Result, { ticket, command }: WaitingRequest, errorCode: ErrorCode): void {
  result.replies.push({ to: ticket, reply: errorReply(command, errorCode) })
}

/** The response to a request that is invalid in every state, or null. Kafka sends it even if the broker is not the coordinator. */
export function invalidRequestReply(deps: TransactionsDeps, command: KeyedCommand): TransactionReply | null {
  const unknown = command.api === 'addPartitionsToTxn' ? unknownPartitionsReply(deps, command) : null
  if (unknown !== null) return unknown
  if (command.transactionalId === '') return errorReply(command, ErrorCode.INVALID_REQUEST)
  const error = command.api === 'initProducerId' ? initProducerIdError(deps, command) : ErrorCode.NONE
  return error === ErrorCode.NONE ? null : errorReply(command, error)
}

function outcomeOf(deps: TransactionsDeps, current: TransactionMetadata | undefined, command: ProducerCommand, loss: Loss | null): Outcome {
  const invalid = invalidRequestReply(deps, command)
  if (invalid !== null) return { metadata: null, reply: invalid }
  if (mayBeZombie(deps, current, command, loss)) {
    if (current === undefined) deps.onUnknownProducer(command.transactionalId, command.producerId)
    return rejected(command, ErrorCode.PRODUCER_FENCED)
  }
  const moved = movedProducerOutcome(deps, current, command)
  if (moved !== null) return moved
  switch (command.api) {
    case 'initProducerId':
      return withClaim(deps, command, initProducerId(deps, current, command))
    case 'addPartitionsToTxn':
      return addPartitionsToTxn(deps, current, command)
    case 'addOffsetsToTxn':
      return addOffsetsToTxn(deps, current, command)
    case 'endTxn':
      return endTxn(deps, current, command)
    default:
      return unreachable(command)
  }
}

function preparedTransaction(
  transactionalId: string,
  metadata: TransactionMetadata,
  endOffset: Offset,
  doubted?: StoredBatch,
): PreparedTransaction {
  const isNumbered = metadata.state === 'PrepareCommit' && metadata.clientTransactionVersion < epochBumpVersion
  return {
    transactionalId,
    producerId: metadata.producerId,
    producerEpoch: metadata.producerEpoch,
    committed: metadata.state === 'PrepareCommit',
    transactionVersion: metadata.clientTransactionVersion,
    ...(isNumbered && { number: endOffset }),
    ...(isNumbered && doubted !== undefined && { lowestNumber: doubted.baseOffset + 1 }),
    topics: metadata.topics,
  }
}
