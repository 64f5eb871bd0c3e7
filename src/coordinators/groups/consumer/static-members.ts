/** The rules for instance ids (`group.instance.id`) that consumer groups and streams groups share. */
import { type Refusal, refusal, unknownMember } from './refusal.ts'

interface GroupWithInstances<Member> {
  readonly groupId: string
  readonly members: ReadonlyMap<string, Member>
  staticMemberId(instanceId: string): string | undefined
}

export function instanceOwner<Member>(group: GroupWithInstances<Member>, instanceId: string | null): Member | undefined {
  const memberId = instanceId === null ? undefined : group.staticMemberId(instanceId)
  return memberId === undefined ? undefined : group.members.get(memberId)
}

/** Finds the sender of a heartbeat that is not a join. A sender that names an instance id must own it. */
export function existingMember<Member extends { readonly memberId: string }>(
  group: GroupWithInstances<Member>,
  memberId: string,
  instanceId: string | null,
): Member | Refusal {
  if (instanceId === null) return group.members.get(memberId) ?? unknownMember(group.groupId, memberId)
  const owner = instanceOwner(group, instanceId)
  if (owner === undefined) return refusal('UNKNOWN_MEMBER_ID', `Instance id ${instanceId} is unknown.`)
  if (owner.memberId === memberId) return owner
  return refusal('FENCED_INSTANCE_ID', `Static member ${memberId} with instance id ${instanceId} was fenced by member ${owner.memberId}.`)
}

export function unreleasedInstance(memberId: string, instanceId: string, ownerId: string): Refusal {
  return refusal(
    'UNRELEASED_INSTANCE_ID',
    `Static member ${memberId} with instance id ${instanceId} cannot join the group because the instance id is owned by ${ownerId} member.`,
  )
}
