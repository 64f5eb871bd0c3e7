import { ErrorCode } from '../../../protocol/errors.ts'
import { interruptedField, unstartedField } from '../../../protocol/share-returns.ts'
import { unusedPermitsField } from '../../../protocol/queues/rate-limit-fields.ts'
import type { Handler } from '../../../network/server/handlers.ts'
import { closingEpoch } from '../../../coordinators/share/sessions/share-sessions.ts'
import { withQueueStatus } from './queue-status.ts'
import { acknowledgeAll, byTopic, leaderHintOf, leaderHintsFor, memberOf, type ShareRequestDeps } from './share-request.ts'

/**
 * ShareAcknowledge (79), versions 1–2. The acknowledgements of a partition succeed or fail together, and succeed only when the share
 * coordinator has committed them. The closing epoch ends the session and releases the member's other records. With the private field
 * UnstartedRecords, neither kind of release uses a delivery.
 */
export function shareAcknowledgeHandler(deps: ShareRequestDeps): Handler<'shareAcknowledge'> {
  const { shares } = deps
  return async (request, context) => {
    const member = memberOf(deps, request)
    if ('errorCode' in member) return { ...member, responses: [], nodeEndpoints: [] }
    const epoch = request.shareSessionEpoch
    const session = shares.sessions.resume({ ...member, epoch, added: [], forgotten: [] })
    if (typeof session === 'number') return { errorCode: session, responses: [], nodeEndpoints: [] }
    for (const { topicId, partition, offset } of interruptedField.read(request)?.jobs ?? []) {
      const hosted = deps.hosted.get(topicId, partition)
      if (hosted !== undefined) shares.loaded(member.groupId, hosted)?.onInterrupted(member.memberId, offset)
    }
    const isUnstarted = unstartedField.read(request) !== null
    const acknowledged = acknowledgeAll(deps, context, session, request, isUnstarted ? 'unstarted' : 'failed')
    for (const { topicId, partition, offset } of unusedPermitsField.read(request)?.jobs ?? []) {
      const hosted = deps.hosted.get(topicId, partition)
      if (hosted !== undefined) shares.loaded(member.groupId, hosted)?.rateGate?.refund(member.memberId, offset)
    }
    if (epoch === closingEpoch) shares.closeSession(session, isUnstarted ? 'unstarted' : 'closed')
    const hints = leaderHintsFor(deps, context)
    const responses = byTopic(await acknowledged, (it) => ({
      partitionIndex: it.partition,
      errorCode: it.errorCode,
      errorMessage: it.errorMessage,
      currentLeader: leaderHintOf(hints, it, it.errorCode),
    }))
    const acquisitionLockTimeoutMs = shares.settingsOf(member.groupId).recordLockDurationMs
    const response = { errorCode: ErrorCode.NONE, acquisitionLockTimeoutMs, responses, nodeEndpoints: hints.endpoints() }
    return withQueueStatus(deps, context, session, request, response)
  }
}
