import type { GroupCoordinatorPort } from '../../broker/coordinators/coordinator-ports.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { ApiCommand, ApiCommandOf, GroupApi, GroupReply, GroupResponse } from '../../coordinators/groups/commands.ts'
import { refusedReply } from '../../coordinators/groups/replies.ts'

/** Group coordinators for handler tests. Records each command and responds from `stub`, by default with NOT_COORDINATOR. */
export class FakeGroups implements GroupCoordinatorPort {
  readonly received: { readonly groupId: string; readonly command: ApiCommand }[] = []
  stub: (command: ApiCommand, groupId: string) => GroupReply['response'] = (command) => refusedReply(command, 'NOT_COORDINATOR').response
  /** The ListGroups response of each coordinator partition. */
  listed: readonly GroupResponse<'listGroups'>[] = []
  partitionCount = 4

  async submit<K extends GroupApi>(groupId: string, command: ApiCommandOf<K>): Promise<GroupResponse<K>> {
    const known = command as unknown as ApiCommand
    this.received.push({ groupId, command: known })
    return this.stub(known, groupId) as GroupResponse<K>
  }

  /** Uses the length of the group id, so that tests can predict the partition. */
  partitionFor(groupId: string): number {
    return groupId.length % this.partitionCount
  }

  async completeTransaction(): Promise<ErrorCode> {
    return ErrorCode.NOT_LEADER_OR_FOLLOWER
  }

  async removeReaders(): Promise<ErrorCode> {
    return ErrorCode.COORDINATOR_NOT_AVAILABLE
  }

  async submitToAll(): Promise<readonly GroupResponse<'listGroups'>[]> {
    return this.listed
  }
}
