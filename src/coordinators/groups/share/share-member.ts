import type { MemberAssignment } from '../assignors/assignment.ts'
import type { GroupValue } from '../records/group-record.ts'

/** An immutable member of a share group. `subscribedTopicNames` is sorted and has no duplicates. */
export interface ShareMember extends GroupValue<'shareGroupMemberMetadata'> {
  readonly memberId: string
  /** 0 before the first assignment. */
  readonly memberEpoch: number
  readonly previousMemberEpoch: number
  readonly assigned: MemberAssignment
}

export const noAssignment: MemberAssignment = new Map()

export function newShareMember(memberId: string): ShareMember {
  const metadata = { rackId: null, clientId: '', clientHost: '', subscribedTopicNames: [] }
  return { memberId, ...metadata, memberEpoch: 0, previousMemberEpoch: -1, assigned: noAssignment }
}
