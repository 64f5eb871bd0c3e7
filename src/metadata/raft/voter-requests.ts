import type { Millis, Offset } from '../../base/units.ts'
import type { RaftCore } from './core.ts'
import type { CallId, VoterRequest } from './messages.ts'
import type { Follower } from './roles.ts'
import { isSameVoter, type Voter } from './voters.ts'

/**
 * The voter changes that a controller requests for itself: UpdateRaftVoter, and auto-join. They follow a successful fetch, so they need no
 * timer. The controller waits until it has caught up, because an older voter set in its log says nothing about its membership.
 */
export function maybeRequestVoterChange(core: RaftCore, now: Millis, role: Follower, leaderHighWatermark: Offset): void {
  const { localVoter, highWatermark } = core
  const isCaughtUp = highWatermark >= leaderHighWatermark && core.log.epochBefore(highWatermark) === core.epoch
  if (localVoter === null || !isCaughtUp || core.loss !== null || !core.history.isCommitted(highWatermark)) return
  if (core.isVoter) core.wantsToJoin = false
  if (now < role.voterRequestAt) return
  const change = neededChange(core, role, localVoter)
  if (change === null) return
  const { requestTimeoutMs: timeoutMs } = core.timing
  role.voterRequest = core.nextCallId()
  role.voterRequestAt = now + timeoutMs
  core.emit({ kind: 'sendVoterChange', call: role.voterRequest, to: role.leaderId, change, timeoutMs })
}

function neededChange(core: RaftCore, role: Follower, local: Voter): VoterRequest | null {
  const listed = core.voters.get(local.id)
  const isStatic = core.history.kraftVersion === 0
  if (core.isVoter && listed !== null) {
    // The leader of a static quorum keeps the reports in memory, for an upgrade.
    const isKnown = isStatic ? role.reported : isSameVoter(listed, local)
    return isKnown ? null : { kind: 'updateVoter', epoch: core.epoch, voter: local }
  }
  if (!core.wantsToJoin || isStatic) return null
  if (listed !== null) return { kind: 'removeVoter', voter: { id: listed.id, directoryId: listed.directoryId } }
  const { requestTimeoutMs: timeoutMs } = core.timing
  return { kind: 'addVoter', voter: core.local, endpoints: local.endpoints, timeoutMs, ackWhenCommitted: false }
}

export function onVoterChangeResponse(core: RaftCore, now: Millis, call: CallId, accepted: boolean): void {
  const { role } = core
  if (role.kind !== 'follower' || role.voterRequest !== call) return
  role.voterRequest = null
  role.voterRequestAt = now + core.timing.fetchMaxWaitMs
  role.reported = accepted
}
