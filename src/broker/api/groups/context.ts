import type { ApiCommandOf, GroupApi, GroupResponse, TransactionMarker } from '../../../coordinators/groups/commands.ts'
import type { ErrorCode } from '../../../protocol/errors.ts'
import type { MemberConnections } from '../../coordinators/member-connections.ts'
import type { PartitionVerifier } from '../../transactions/partition-verifier.ts'
import type { BrokerContext } from '../context.ts'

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
  /** Submits ListGroups to every partition that this broker coordinates. Each partition can fail separately. */
  submitToAll(command: ApiCommandOf<'listGroups'>): Promise<readonly GroupResponse<'listGroups'>[]>
  /**
   * Writes a marker to a partition of `__consumer_offsets` and replays it in log order. Resolves with the partition's error for
   * WriteTxnMarkers once the marker is committed. A partition that is not loaded gives the retriable NOT_LEADER_OR_FOLLOWER.
   */
  completeTransaction(partition: number, marker: TransactionMarker): Promise<ErrorCode>
}

/** The group handlers' view of the broker. */
export interface GroupHandlersContext extends BrokerContext {
  readonly groups: GroupCoordinatorPort
  readonly verifier: Pick<PartitionVerifier, 'verifyByName'>
}
