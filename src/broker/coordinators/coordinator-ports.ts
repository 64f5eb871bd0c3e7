import type { Millis } from '../../base/units.ts'
import type { ApiCommandOf, GroupApi, GroupResponse, TransactionMarker } from '../../coordinators/groups/commands.ts'
import type { PermitCommand, ShareStateReply, ShareStateRequest } from '../../coordinators/share/state/commands.ts'
import type {
  KeyedCommand,
  ListTransactionsCommand,
  TransactionCommand,
  TransactionDescription,
  TransactionListing,
  TransactionResponses,
} from '../../coordinators/transactions/commands.ts'
import type { ErrorCode } from '../../protocol/errors.ts'
import type { OwnerFilters, OwnerListing } from '../../protocol/messages/move-transactions.ts'
import type { ConfirmLeader } from './leader-confirmation.ts'
import type { MemberConnections } from './member-connections.ts'
import type { ProducerIds } from './producer-ids.ts'
import type { Client } from '../client-state/clients.ts'
import type { OnDiskError } from '../replicas/hosted-partition.ts'

/** The callbacks that the broker gives to every coordinator. */
export interface CoordinatorOptions {
  /** The end of the broker's lease from the controller. Until then, it is not fenced. */
  leaseUntil(): Millis
  readonly confirmLeader: ConfirmLeader
  readonly onDiskError: OnDiskError
}

export type ResponseTo<Command extends TransactionCommand> = TransactionResponses[Command['api']]

/** The handlers' interface to the coordinator. `TransactionCoordinator` implements it. */
export interface TransactionCoordinatorPort {
  readonly producerIds: ProducerIds
  /** False if the id is new and exceeds `odradek.transaction.state.max.bytes`. */
  admitId(transactionalId: string, client: Client): boolean
  /** For an id that was not admitted. Resolves with `errorCode`, or with a retriable error if this broker may no longer coordinate the id. */
  confirmed(transactionalId: string, errorCode: ErrorCode): Promise<ErrorCode>
  isLoading(partition: number): boolean
  /** Submits a command to the partition of its transactional id. Errors such as NOT_COORDINATOR are ordinary responses, not rejections. */
  submit<Command extends KeyedCommand>(command: Command): Promise<ResponseTo<Command>>
  describe(transactionalId: string): Promise<TransactionDescription>
  /** Submits ListTransactions to every partition that this broker coordinates. Each partition can fail separately. */
  submitToAll(command: ListTransactionsCommand): Promise<readonly TransactionListing[]>
  /** Lists the partitions that this broker coordinates and has loaded. */
  listOwners(filters: OwnerFilters): Promise<OwnerListing>
}

/** The group handlers' interface to the coordinator. `GroupCoordinator` implements it. */
export interface GroupCoordinatorPort {
  /** Absent unless `odradek.group.disconnect.timeout.ms` is set. */
  readonly memberConnections?: MemberConnections | undefined
  /**
   * Submits a command to the state machine of the group's partition. Errors such as NOT_COORDINATOR are ordinary responses, not rejections.
   */
  submit<K extends GroupApi>(groupId: string, command: ApiCommandOf<K>): Promise<GroupResponse<K>>
  /**
   * The group's partition of `__consumer_offsets`: the absolute Java hash code of its id, modulo the partition count. Before the topic
   * exists, the count is `offsets.topic.num.partitions`.
   */
  partitionFor(groupId: string): number
  /** Removes all members of the group if it reads one of the topics. Fails if the group still reads one afterwards. */
  removeReaders(groupId: string, topics: readonly string[], reason?: 'truncated' | 'replaced'): Promise<ErrorCode>
  /** Submits ListGroups to every partition that this broker coordinates. Each partition can fail separately. */
  submitToAll(command: ApiCommandOf<'listGroups'>): Promise<readonly GroupResponse<'listGroups'>[]>
  /**
   * Writes a marker to a partition of `__consumer_offsets` and replays it in log order. Resolves with the partition's error for
   * WriteTxnMarkers once the marker is committed. A partition that is not loaded gives the retriable NOT_LEADER_OR_FOLLOWER.
   */
  completeTransaction(partition: number, marker: TransactionMarker): Promise<ErrorCode>
}

/** The handlers' view of the share coordinator. */
export interface ShareCoordinatorPort {
  submit(request: ShareStateRequest | PermitCommand): Promise<ShareStateReply>
}
