import { assert } from '../../base/assert.ts'
import { replyTo } from '../../base/reply-to.ts'
import { LogRateLimiter } from '../../base/log-rate-limiter.ts'
import { type Epoch, type Millis, NEVER, NO_EPOCH, type NodeId, partitionName } from '../../base/units.ts'
import { printable } from '../../base/log-text.ts'
import { sleep } from '../../base/time-slices.ts'
import { mirrorOf } from '../../metadata/mirrors.ts'
import { producerIdRangeStart } from '../../metadata/producer-id-ranges.ts'
import { redirectOf } from '../../metadata/redirect.ts'
import { PeerError } from '../../network/client/peer.ts'
import { allOwners, type ListedOwner, type OwnerFilters, type OwnerListing } from '../../protocol/messages/move-transactions.ts'
import { TRANSACTION_VERSION } from '../../metadata/supported-features.ts'
import { transactionFamilies } from '../../base/metrics/families/broker.ts'
import { labels, type MetricWriter } from '../../base/metrics/writer.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { WriteTxnMarkersRequest, WriteTxnMarkersResponseDraft } from '../../protocol/messages/write-txn-markers.ts'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import type { BatchHeader } from '../../protocol/records/batch-header.ts'
import { decodeRecords } from '../../protocol/records/records.ts'
import type {
  EndTxnCommand,
  KeyedCommand,
  ListTransactionsCommand,
  MarkersWrittenCommand,
  TransactionCommand,
  TransactionListing,
  TransactionReply,
  TransactionDescription,
} from '../../coordinators/transactions/commands.ts'
import type { TransactionsDeps } from '../../coordinators/transactions/deps.ts'
import { listTransactions } from '../../coordinators/transactions/describe.ts'
import { decodeTransactionRecord, encodeTransactionRecord, type TransactionRecord } from '../../coordinators/transactions/records.ts'
import { errorReply, mustAbort } from '../../coordinators/transactions/replies.ts'
import { invalidRequestReply, TransactionStateMachine } from '../../coordinators/transactions/transaction-state-machine.ts'
import type { ProducerIds } from './producer-ids.ts'
import type { CoordinatorOptions, ResponseTo, TransactionCoordinatorPort } from './coordinator-ports.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { TRANSACTIONS_TOPIC } from '../../protocol/internal-topics.ts'
import { BrokerChannel } from '../channels/broker-channel.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'
import { expiredUntil } from '../retention/agreed-limits.ts'
import { CoordinatedPartition, type CoordinatorKind } from './coordinated-partition.ts'
import { CoordinatedPartitions } from './coordinated-partitions.ts'
import { Standbys } from './standbys.ts'
import { type MarkerOwner, MarkerSender } from './marker-sender.ts'
import { partitionOfKey } from '../../protocol/partition-of-key.ts'
import type { Client } from '../client-state/clients.ts'

type Context = Pick<BrokerContext, 'ports' | 'config' | 'view' | 'links' | 'settings' | 'wakeQueue' | 'clientState' | 'retention'>

export interface TransactionCoordinatorOptions extends CoordinatorOptions {
  readonly producerIds: ProducerIds
  /** This broker's WriteTxnMarkers handler. */
  writeMarkers(request: WriteTxnMarkersRequest): Promise<WriteTxnMarkersResponseDraft>
}

type Coordinated = CoordinatedPartition<TransactionCommand, TransactionRecord, TransactionReply>

/** A command whose records take longer to commit gets COORDINATOR_NOT_AVAILABLE. */
const commitTimeoutMs: Millis = 5_000
/** The retry interval for a CompleteCommit or CompleteAbort record while the ISR is too small. */
const completeRetryMs: Millis = 100
/** The longest wait for a block of producer ids. A known transactional id needs none, so the request is decided afterwards. */
const producerIdWaitMs: Millis = 1_000
/** The wait for all coordinators, which may be loading a new `__transaction_state`. kafkajs does not retry an abort. */
const idCheck = { timeoutMs: 3_000, pauseMs: 100 } as const
/** A loss fences every transactional id of a partition. The metric counts those that are not logged. */
const recoveryWarnings = { intervalMs: 60_000, linesMax: 100 } as const

/**
 * The transaction coordinator: one state machine for each partition of `__transaction_state` that this broker leads, and one sender for
 * their markers. The partition's leader epoch is the coordinator epoch.
 */
export class TransactionCoordinator implements TransactionCoordinatorPort {
  readonly producerIds: ProducerIds
  private readonly context: Context
  private readonly options: TransactionCoordinatorOptions
  private readonly deps: TransactionsDeps
  private readonly standbys: Standbys<TransactionCommand, TransactionRecord, TransactionReply>
  private readonly partitions: CoordinatedPartitions<TransactionCommand, TransactionRecord, TransactionReply>
  private readonly channel: BrokerChannel
  private readonly sender: MarkerSender
  private readonly counts = { commit: 0, abort: 0, timedOut: 0, recovered: 0 }
  private hasLoggedUnknownRecord = false
  private nextExpiry: Millis = NEVER

  constructor(context: Context, options: TransactionCoordinatorOptions) {
    const { ports, config, view, wakeQueue } = context
    this.context = context
    this.options = options
    this.producerIds = options.producerIds
    this.deps = stateMachineDeps(context, options.producerIds, this.counts)
    this.standbys = new Standbys({
      ...this.kind(),
      ports,
      logBytesMin: config.coordinatorStandbyMinBytes,
      create: () => new TransactionStateMachine(this.deps),
      bytesMax: () => context.clientState.limitOf('transactions'),
    })
    this.partitions = new CoordinatedPartitions(TRANSACTIONS_TOPIC, ports.clock, (hosted) => this.coordinate(hosted), this.standbys)
    this.channel = new BrokerChannel(context, 'markerSender')
    this.sender = new MarkerSender({
      ...ports,
      brokerId: config.nodeId,
      wakeQueue,
      partition: (topic, partition) => view.image.topics.byName(topic)?.partitions[partition],
      write: (brokerId, request) => this.writeMarkers(brokerId, request),
    })
    view.subscribe(() => this.sender.onMetadata())
  }

  get isWritingMarkers(): boolean {
    return this.sender.size > 0
  }

  collectMetrics(writer: MetricWriter): void {
    for (const result of ['commit', 'abort'] as const) writer.add(transactionFamilies.completed, this.counts[result], labels({ result }))
    writer.add(transactionFamilies.timedOut, this.counts.timedOut)
    writer.add(transactionFamilies.recoveredIds, this.counts.recovered)
    writer.add(transactionFamilies.awaitingMarkers, this.sender.size)
  }

  start(): void {
    this.scheduleExpiry(this.context.ports.clock.mono())
    this.context.wakeQueue.schedule(this)
  }

  isLoading(partition: number): boolean {
    return this.partitions.isLoading(partition)
  }

  onTouched(partition: HostedPartition): void {
    this.partitions.onTouched(partition)
  }

  async submit<Command extends KeyedCommand>(command: Command): Promise<ResponseTo<Command>> {
    const invalid = invalidRequestReply(this.deps, command)
    if (invalid !== null) return responseOf(command, invalid)
    const { api, transactionalId } = command
    if ((api === 'initProducerId' || api === 'copyOwner') && this.coordinatorOf(transactionalId) !== undefined)
      await this.producerIds.reserve(producerIdWaitMs)
    if (command.api !== 'endTxn' || command.committed) return submit(this.coordinatorOf(transactionalId), command)
    return responseOf(command, { api: 'endTxn', response: await this.abort(command) })
  }

  /** A prepared transaction lists only the partitions that lack its marker (KIP-664). */
  async describe(transactionalId: string): Promise<TransactionDescription> {
    const described = await this.submit({ api: 'describeTransaction', transactionalId })
    const unmarked = described.transactionState.startsWith('Prepare') ? this.sender.unmarkedPartitions(transactionalId) : undefined
    if (unmarked === undefined) return described
    const topics = described.topics.map(({ topic, partitions }) => ({
      topic,
      partitions: partitions.filter((it) => unmarked.has(partitionName(topic, it))),
    }))
    return { ...described, topics: topics.filter((it) => it.partitions.length > 0) }
  }

  private async abort(command: EndTxnCommand): Promise<ResponseTo<EndTxnCommand>> {
    const response = await submit(this.coordinatorOf(command.transactionalId), command)
    if (response.errorCode !== mustAbort) return response
    const isProducerIdFree = await this.isProducerIdFree(command)
    return submit(this.coordinatorOf(command.transactionalId), { ...command, isProducerIdFree })
  }

  /** Whether a moved producer can keep its id. Two transactional ids with one producer id would end each other's transactions. */
  private async isProducerIdFree({ transactionalId, producerId }: EndTxnCommand): Promise<boolean> {
    const { ports, view } = this.context
    if (producerId >= producerIdRangeStart(view.image.nextProducerId)) return false
    for (const until = ports.clock.mono() + idCheck.timeoutMs; ports.clock.mono() < until; await sleep(ports.clock, idCheck.pauseMs)) {
      const owners = await this.findOwners({ usedProducerId: producerId })
      if (owners !== null) return owners.every((it) => it.transactionalId === transactionalId)
    }
    return false
  }

  /** Asks the coordinators of the whole cluster. Null unless every partition of `__transaction_state` is listed. */
  async findOwners(filters: Partial<OwnerFilters>): Promise<readonly ListedOwner[] | null> {
    const { view, config } = this.context
    const request = { openOnly: false, topics: null, changedWithinMs: -1, usedProducerId: -1, ...filters, copies: [] }
    const list = (broker: NodeId): Promise<OwnerListing> =>
      broker === config.nodeId ? this.listOwners(request) : this.channel.request(broker, apis.moveTransactions, request, idCheck)
    const leaders = view.image.topics.byName(TRANSACTIONS_TOPIC)?.partitions.flatMap((it) => it?.leader ?? [])
    try {
      return allOwners(await Promise.all([...new Set(leaders).add(config.nodeId)].map(list)))
    } catch (error) {
      if (!(error instanceof PeerError)) throw error
      return null
    }
  }

  async listOwners(filters: OwnerFilters): Promise<OwnerListing> {
    const command = { ...filters, api: 'listOwners', topics: filters.topics && new Set(filters.topics) } as const
    const partitionCount = this.context.view.image.topics.byName(TRANSACTIONS_TOPIC)?.partitions.length ?? 0
    const responses = await Promise.all(Array.from({ length: partitionCount }, (_, index) => submit(this.partitions.get(index), command)))
    const partitions = responses.flatMap(({ errorCode }, index) => (errorCode === ErrorCode.NONE ? [index] : []))
    return { partitionCount, partitions, owners: responses.flatMap((it) => it.owners) }
  }

  admitId(transactionalId: string, client: Client): boolean {
    const { clientState } = this.context
    const stateMachine = this.coordinatorOf(transactionalId)?.stateMachine
    const isNew = stateMachine instanceof TransactionStateMachine && !stateMachine.has(transactionalId)
    if (!isNew || this.usedBytes < clientState.limitOf('transactions')) return true
    clientState.refuse('transactions', transactionalId, client)
    return false
  }

  async confirmed(transactionalId: string, errorCode: ErrorCode): Promise<ErrorCode> {
    const coordinated = this.coordinatorOf(transactionalId)
    const error = coordinated === undefined ? 'NOT_COORDINATOR' : await coordinated.confirmLeadership()
    return error === null ? errorCode : ErrorCode[error]
  }

  /** The estimated memory of all transactional ids. */
  get usedBytes(): number {
    let bytes = 0
    for (const { stateMachine } of this.partitions.all())
      if (stateMachine instanceof TransactionStateMachine) bytes += stateMachine.usedBytes
    return bytes
  }

  async submitToAll(command: ListTransactionsCommand): Promise<readonly TransactionListing[]> {
    // A broker without partitions still reports invalid filters.
    if (this.partitions.size === 0) return [responseOf(command, listTransactions(new Map(), command, this.deps.wallTime()))]
    return Promise.all(this.partitions.all().map((coordinated) => submit(coordinated, command)))
  }

  wakeAt(): Millis {
    return this.nextExpiry
  }

  wake(now: Millis): void {
    this.scheduleExpiry(now)
    this.partitions
      .expire(this.context.retention, (agreed) => ({ api: 'expire', idleSince: expiredUntil(agreed, 'transactionalIdExpirationMs') }))
      .catch((error: unknown) => this.context.ports.containedErrors.report('task', 'Failed to expire transactional ids', error))
  }

  /** Aborts the transactions that time out in the next `ms`, and expires transactional ids. */
  async skipTime(ms: Millis): Promise<void> {
    const { ports, config } = this.context
    for (const coordinated of this.partitions.all()) {
      await coordinated.runToCompletion({ api: 'skipTime', ms })
      // The response to this command follows the commit of the PrepareAbort records.
      await coordinated.runToCompletion({ api: 'expire', idleSince: ports.clock.wall() - config.transactionalIdExpirationMs })
    }
  }

  /** Fails pending commands with NOT_COORDINATOR, and drops unsent markers. */
  stop(): void {
    this.nextExpiry = NEVER
    this.partitions.stop()
    this.channel.close()
  }

  private scheduleExpiry(now: Millis): void {
    this.nextExpiry = now + this.context.config.transactionRemoveExpiredTransactionCleanupIntervalMs
  }

  private coordinatorOf(transactionalId: string): Coordinated | undefined {
    const topic = this.context.view.image.topics.byName(TRANSACTIONS_TOPIC)
    return topic === undefined ? undefined : this.partitions.get(partitionOfKey(transactionalId, topic.partitions.length))
  }

  private writeMarkers(brokerId: NodeId, request: WriteTxnMarkersRequest): Promise<WriteTxnMarkersResponseDraft> {
    const { nodeId, requestTimeoutMs } = this.context.config
    if (brokerId === nodeId) return this.options.writeMarkers(request)
    return this.channel.request(brokerId, apis.writeTxnMarkers, request, { timeoutMs: requestTimeoutMs })
  }

  private coordinate(hosted: HostedPartition): Coordinated {
    const { ports, config, view, wakeQueue } = this.context
    const coordinated: Coordinated = new CoordinatedPartition(
      hosted,
      {
        ...this.kind(),
        ...this.markerHooks(() => coordinated),
        takeStandby: () => this.standbys.take(hosted),
        get activate() {
          return { api: 'activate', lossyEpoch: view.image.partition(hosted.topicId, hosted.partition)?.lossyEpoch ?? NO_EPOCH } as const
        },
      },
      {
        ...ports,
        wakeQueue,
        commitTimeoutMs,
        loadChunkBytes: config.transactionStateLogLoadBufferSize,
        leaseUntil: () => this.options.leaseUntil(),
        confirmLeader: (done) => this.options.confirmLeader(hosted, done),
        onDiskError: (error) => this.options.onDiskError(hosted, error),
      },
    )
    return coordinated
  }

  private kind(): Omit<Kind, 'activate'> {
    const { deps } = this
    return {
      names: { state: 'transaction metadata', entities: 'transactional ids' },
      create: () => new TransactionStateMachine(deps),
      records: (header, bytes, at) => (header.isControl ? [] : this.decodeBatch(header, bytes, at)),
      batch: (records) => buildBatch({ timestamp: deps.wallTime() }, records.map(encodeTransactionRecord)),
      batchBytesMax: () => deps.settings.recordBatchBytesMax,
      refuse: (command, error) => errorReply(command, ErrorCode[error]),
      isRead,
    }
  }

  /** Passes a partition's prepared transactions to the sender, and completes them for as long as the same state machine is active. */
  private markerHooks(coordinated: () => Coordinated): Pick<Kind, 'onProgress' | 'onUnloaded'> {
    let current: MarkerOwner | null = null
    const complete = (owner: MarkerOwner, command: MarkersWrittenCommand): void => {
      if (owner !== current) return
      coordinated().submitInternal(command, (reply) => {
        const isComplete = reply.api === 'markersWritten' && reply.response.errorCode === ErrorCode.NONE
        if (isComplete) this.counts[command.transaction.committed ? 'commit' : 'abort'] += 1
        else this.context.ports.clock.after(completeRetryMs, () => complete(owner, command))
      })
    }
    const newOwner = (coordinatorEpoch: Epoch): MarkerOwner => {
      const owner: MarkerOwner = {
        coordinatorEpoch,
        onWritten: (transaction, wasRefused) => complete(owner, { api: 'markersWritten', transaction, wasRefused }),
      }
      return owner
    }
    return {
      onProgress: (stateMachine, committedEnd, epoch) => {
        assert(stateMachine instanceof TransactionStateMachine, 'the partition runs a transaction state machine')
        for (const transaction of stateMachine.takePrepared(committedEnd)) this.sender.send((current ??= newOwner(epoch)), transaction)
      },
      onUnloaded: () => {
        if (current !== null) this.sender.cancel(current)
        current = null
      },
    }
  }

  /** @throws MalformedError, DecompressedTooLargeError, CodecUnavailableError */
  private decodeBatch(header: BatchHeader, bytes: Buffer, at: number): readonly TransactionRecord[] {
    const batch = { leaderEpoch: header.leaderEpoch, baseOffset: header.baseOffset, timestamp: header.maxTimestamp }
    const records: TransactionRecord[] = []
    for (const { key, value } of decodeRecords(bytes, at)) {
      const record = decodeTransactionRecord(key, value)
      if (record.type === 'unknown') this.onUnknown(record.reason)
      else records.push({ ...record, batch })
    }
    return records
  }

  private onUnknown(reason: string): void {
    if (this.hasLoggedUnknownRecord) return
    this.hasLoggedUnknownRecord = true
    this.context.ports.log.write('warn', 'unknown-transaction-record', `Ignoring unsupported records in ${TRANSACTIONS_TOPIC}: ${reason}`)
  }
}

type Kind = CoordinatorKind<TransactionCommand, TransactionRecord, TransactionReply>

/** These commands are served from memory even below min ISR. */
function isRead(command: TransactionCommand): boolean {
  if (command.api === 'addPartitionsToTxn') return command.verifyOnly
  return (
    command.api === 'describeTransaction' ||
    command.api === 'listTransactions' ||
    command.api === 'listOwners' ||
    command.api === 'skipTime'
  )
}

function stateMachineDeps(
  { ports, config, view, settings }: Context,
  producerIds: ProducerIds,
  counts: { timedOut: number; recovered: number },
): TransactionsDeps {
  const limiter = new LogRateLimiter(recoveryWarnings.intervalMs, recoveryWarnings.linesMax)
  const refusalLimiter = new LogRateLimiter(recoveryWarnings.intervalMs, recoveryWarnings.linesMax)
  return {
    get settings() {
      return {
        transactionVersion: view.image.features.level(TRANSACTION_VERSION),
        transactionMaxTimeoutMs: config.transactionMaxTimeoutMs,
        recordBatchBytesMax: settings.of(TRANSACTIONS_TOPIC).log.maxMessageBytes,
      }
    },
    wallTime: () => ports.clock.wall(),
    nextProducerId: () => producerIds.take(),
    hasPartition: (topic, partition) => view.image.topics.byName(topic)?.partitions[partition] !== undefined,
    get site() {
      return view.site
    },
    isFenced: (topic) => mirrorOf(view.image, topic)?.state === 'fenced',
    isRedirecting: () => redirectOf(view.image) !== null,
    onTimeout: (transactionalId) => {
      counts.timedOut += 1
      ports.log.write(
        'info',
        'transaction-timed-out',
        `Starting rollback of ongoing transaction for transactionalId ${printable(transactionalId)} due to timeout`,
      )
    },
    onRecovery: (transactionalId, { producerId, state }) => {
      counts.recovered += 1
      if (!limiter.admit(ports.clock.mono(), transactionalId)) return
      ports.log.write(
        'warn',
        'transactional-id-recovered',
        `Trying to fence all producers of transactionalId ${printable(transactionalId)} (producer id ${producerId}, state ${state}), ` +
          `because ${TRANSACTIONS_TOPIC} may have lost its later records. This has no effect if another broker has become the coordinator. ` +
          'Otherwise a new producer can start at once, and the last transactions may be incomplete.',
      )
    },
    onUnknownProducer: (transactionalId, producerId) => {
      if (!refusalLimiter.admit(ports.clock.mono(), transactionalId)) return
      ports.log.write(
        'warn',
        'unknown-producer-fenced',
        `Fencing producer ${producerId} of the unknown transactionalId ${printable(transactionalId)}. The id has expired, or ` +
          `${TRANSACTIONS_TOPIC} has lost its records. Create a new producer or restart the application.`,
      )
    },
  }
}

function submit<Command extends TransactionCommand>(coordinated: Coordinated | undefined, command: Command): Promise<ResponseTo<Command>> {
  if (coordinated === undefined) return Promise.resolve(responseOf(command, errorReply(command, ErrorCode.NOT_COORDINATOR)))
  return replyTo((resolve) => coordinated.submit(command, (reply) => resolve(responseOf(command, reply))))
}

function responseOf<Command extends TransactionCommand>(command: Command, reply: TransactionReply): ResponseTo<Command> {
  assert(reply.api === command.api, `${command.api} got a response for ${reply.api}`)
  return reply.response as ResponseTo<Command>
}
