import type { Epoch, Millis, Timestamp } from '../../base/units.ts'
import type { ErrorCode } from '../../protocol/errors.ts'
import type { ListedOwner, Owner, OwnerFilters } from '../../protocol/messages/move-transactions.ts'

export interface TopicPartitions {
  readonly topic: string
  readonly partitions: readonly number[]
}

/** The fields that every request of a transactional producer has. */
export interface ProducerRequest {
  /** The request's API version. Error codes differ between versions, and EndTxn 5 selects transaction version 2. */
  readonly version: number
  readonly transactionalId: string
  readonly producerId: number
  readonly producerEpoch: number
}

/** InitProducerId with a transactional id. The producer id and epoch are -1 unless the producer asks for an epoch bump (KIP-360). */
export interface InitProducerIdCommand extends ProducerRequest {
  readonly api: 'initProducerId'
  readonly transactionTimeoutMs: Millis
  readonly enable2Pc: boolean
  readonly keepPreparedTxn: boolean
}

/** One transaction of an AddPartitionsToTxn request. */
export interface AddPartitionsCommand extends ProducerRequest {
  readonly api: 'addPartitionsToTxn'
  readonly verifyOnly: boolean
  readonly topics: readonly TopicPartitions[]
}

export interface AddOffsetsCommand extends ProducerRequest {
  readonly api: 'addOffsetsToTxn'
  /** The group's partition of `__consumer_offsets`. */
  readonly offsetsPartition: number
}

export interface EndTxnCommand extends ProducerRequest {
  readonly api: 'endTxn'
  readonly committed: boolean
  /** Whether no other transactional id has this producer id. The broker finds out after an abort has failed with `mustAbort`. */
  readonly isProducerIdFree?: boolean
}

export interface ListOwnersCommand extends Omit<OwnerFilters, 'topics'> {
  readonly api: 'listOwners'
  readonly topics: ReadonlySet<string> | null
}

/** Aborts the transaction with this start time, for a promotion. */
export interface InterruptCommand {
  readonly api: 'interrupt'
  readonly transactionalId: string
  readonly startTimestamp: Timestamp
}

export interface CopyOwnerCommand {
  readonly api: 'copyOwner'
  readonly transactionalId: string
  readonly owner: Owner
  readonly isFinal: boolean
}

export interface DescribeTransactionCommand {
  readonly api: 'describeTransaction'
  readonly transactionalId: string
}

export interface ListTransactionsCommand {
  readonly api: 'listTransactions'
  readonly stateFilters: readonly string[]
  readonly producerIdFilters: readonly number[]
  /** Negative for no filter. */
  readonly durationFilter: Millis
  readonly transactionalIdPattern: string | null
}

/** A transaction whose PrepareCommit or PrepareAbort record is committed. Each of its partitions needs a marker. */
export interface PreparedTransaction {
  readonly transactionalId: string
  /** The producer id and epoch of the markers. */
  readonly producerId: number
  readonly producerEpoch: number
  readonly committed: boolean
  /** The `transactionVersion` of WriteTxnMarkers. */
  readonly transactionVersion: number
  /** Identifies a commit that does not bump the epoch (decision 0175). It rises with each transaction, and after a failover. */
  readonly number?: number
  /** Set with `number` if the log may have lost later transactions. Only the id's earlier transactions have numbers below this one. */
  readonly lowestNumber?: number
  /** Empty if the producer aborted a transaction without partitions. */
  readonly topics: readonly TopicPartitions[]
}

/** Every partition has its marker or is deleted. A duplicate or outdated command does nothing. */
export interface MarkersWrittenCommand {
  readonly api: 'markersWritten'
  /** The object that `takePrepared` returned. */
  readonly transaction: PreparedTransaction
  /** A partition has refused the marker, because it has seen a later transaction of the producer. */
  readonly wasRefused?: boolean
}

/** The first command after this node becomes the partition's coordinator. */
export interface ActivateCommand {
  readonly api: 'activate'
  /** Records of earlier leader epochs may be lost (`PartitionImage.lossyEpoch`). */
  readonly lossyEpoch?: Epoch
}

/** Removes expired transactional ids (`transaction.remove.expired.transaction.cleanup.interval.ms`). */
export interface ExpireCommand {
  readonly api: 'expire'
  /** The ids that have been idle since this time expire. */
  readonly idleSince: Timestamp
}

/** Moves all deadlines as if `ms` had passed without a request. Only test clusters submit it. */
export interface SkipTimeCommand {
  readonly api: 'skipTime'
  readonly ms: Millis
}

export type ProducerCommand = InitProducerIdCommand | AddPartitionsCommand | AddOffsetsCommand | EndTxnCommand
/** A command for one transactional id. */
export type KeyedCommand = ProducerCommand | DescribeTransactionCommand | InterruptCommand | CopyOwnerCommand
export type InternalCommand = MarkersWrittenCommand | ActivateCommand | ExpireCommand | SkipTimeCommand
export type TransactionCommand = KeyedCommand | ListTransactionsCommand | ListOwnersCommand | InternalCommand

/** The producer id and epoch are -1 after an error. */
export interface ProducerResponse {
  readonly errorCode: ErrorCode
  readonly producerId: number
  readonly producerEpoch: number
}

export interface ErrorResponse {
  readonly errorCode: ErrorCode
}

export interface TopicResult {
  readonly name: string
  readonly resultsByPartition: readonly { readonly partitionIndex: number; readonly partitionErrorCode: ErrorCode }[]
}

export interface TransactionDescription {
  readonly errorCode: ErrorCode
  readonly transactionalId: string
  readonly transactionState: string
  readonly transactionTimeoutMs: Millis
  readonly transactionStartTimeMs: Timestamp
  readonly producerId: number
  readonly producerEpoch: number
  readonly topics: readonly TopicPartitions[]
}

export interface TransactionListing {
  readonly errorCode: ErrorCode
  readonly unknownStateFilters: readonly string[]
  readonly transactionStates: readonly {
    readonly transactionalId: string
    readonly producerId: number
    readonly transactionState: string
  }[]
}

/** The response to each command. Field names are those of Kafka's response messages. */
export interface TransactionResponses {
  readonly initProducerId: ProducerResponse
  readonly addPartitionsToTxn: { readonly topicResults: readonly TopicResult[] }
  readonly addOffsetsToTxn: ErrorResponse
  readonly endTxn: ProducerResponse
  readonly describeTransaction: TransactionDescription
  readonly listTransactions: TransactionListing
  readonly listOwners: ErrorResponse & { readonly owners: readonly ListedOwner[] }
  readonly interrupt: ErrorResponse
  readonly copyOwner: ErrorResponse
  readonly markersWritten: ErrorResponse
  readonly activate: ErrorResponse
  readonly expire: ErrorResponse
  readonly skipTime: ErrorResponse
}

export type TransactionApi = keyof TransactionResponses
export type TransactionReply = { [K in TransactionApi]: { readonly api: K; readonly response: TransactionResponses[K] } }[TransactionApi]
