// Groups whose running members arrive from another site. See decision 0142.
import type { Millis } from '../../base/units.ts'
import type { GroupCommand } from './commands.ts'
import type { AnyGroup } from './group.ts'
import type { GroupsState } from './state.ts'

/** The members of a group that moves here from another site are already running, and arrive together. */
const movedGroupDelayMaxMs: Millis = 500

/** How long an empty group waits for more members. It counts as moved if it got offsets of a switched topic while it was empty. */
export function initialDelayMs({ deps, offsets }: GroupsState, { groupId, expiryBasis }: AnyGroup, configuredMs: Millis): Millis {
  const emptySince = expiryBasis.kind === 'emptySince' ? expiryBasis.at : -Infinity
  for (const [topic, committed] of offsets.topicsOf(groupId)) {
    if (deps.movedGroups?.isSwitchedTopic(topic) === true && [...committed.entries()].some(([, it]) => it.commitTimestamp > emptySince))
      return Math.min(configuredMs, movedGroupDelayMaxMs)
  }
  return configuredMs
}

/** A member of a group that has never had members here must have joined on another site. */
export function maybeReportArrival({ deps, groups }: GroupsState, command: GroupCommand): void {
  const groupId = claimedGroupOf(command)
  if (groupId === null) return
  const group = groups.get(groupId)
  // A restarted member can already be waiting for the first generation.
  if (group === undefined || (group.type === 'classic' && group.generationId === 0 && command.api !== 'joinGroup'))
    deps.movedGroups?.onArrival(groupId)
}

/** The group that the sender claims to have joined. A new member's second JoinGroup also has a member id, but its first creates the group. */
function claimedGroupOf(command: GroupCommand): string | null {
  switch (command.api) {
    case 'joinGroup':
      return command.request.memberId === '' ? null : command.request.groupId
    case 'syncGroup':
    case 'heartbeat':
      return command.request.generationId > 0 ? command.request.groupId : null
    case 'offsetCommit':
    case 'txnOffsetCommit':
      return command.request.generationIdOrMemberEpoch > 0 ? command.request.groupId : null
    case 'consumerGroupHeartbeat':
    case 'shareGroupHeartbeat':
    case 'streamsGroupHeartbeat':
      return command.request.memberEpoch > 0 ? command.request.groupId : null
    default:
      return null
  }
}
