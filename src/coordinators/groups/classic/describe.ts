import { ErrorCode } from '../../../protocol/errors.ts'
import { onlyLoadedMembersField } from '../../../protocol/loaded-members.ts'
import type { GroupResponse } from '../commands.ts'
import type { ResultBuilder, TicketedCommand } from '../result-builder.ts'
import type { GroupsState } from '../state.ts'
import type { ClassicGroup } from './classic-group.ts'
import { noBytes } from './classic-member.ts'

type Described = GroupResponse<'describeGroups'>['groups'][number]

/** The first version that returns an error for an unknown group. Older versions only report it as Dead (KIP-1043). */
const versionOfNotFound = 6

/**
 * DescribeGroups 0 to 6. Member metadata is returned only for a stable group, because the protocol is not final before that.
 * `includeAuthorizedOperations` is not handled here.
 */
export function describeGroups(
  state: GroupsState,
  result: ResultBuilder,
  { ticket, request, context }: TicketedCommand<'describeGroups'>,
): void {
  const onlyLoaded = onlyLoadedMembersField.read(request) !== null
  const groups = request.groups.map((groupId) => {
    const group = state.groups.get(groupId)
    if (group?.type === 'classic') return describe(group, onlyLoaded)
    return notFound(
      groupId,
      context.version,
      group === undefined ? `Group ${groupId} not found.` : `Group ${groupId} is not a classic group.`,
    )
  })
  result.respond(ticket, { api: 'describeGroups', response: { groups } })
}

function notFound(groupId: string, version: number, errorMessage: string): Described {
  const dead = { groupId, groupState: 'Dead', protocolType: '', protocolData: '', members: [] }
  return version < versionOfNotFound
    ? { errorCode: ErrorCode.NONE, ...dead }
    : { errorCode: ErrorCode.GROUP_ID_NOT_FOUND, errorMessage, ...dead }
}

function describe(group: ClassicGroup, onlyLoaded: boolean): Described {
  const { groupId, protocolType, protocolName, state: groupState } = group
  const isStable = groupState === 'Stable'
  const listed = [...group.members.all()].filter((it) => !onlyLoaded || !it.hasJoinedHere)
  const members = listed.map((member) => ({
    memberId: member.memberId,
    groupInstanceId: member.groupInstanceId,
    clientId: member.clientId,
    clientHost: member.clientHost,
    memberMetadata: isStable ? member.metadata(protocolName) : noBytes,
    memberAssignment: member.assignment,
  }))
  const protocolData = isStable ? (protocolName ?? '') : ''
  return { errorCode: ErrorCode.NONE, groupId, groupState, protocolType, protocolData, members }
}
