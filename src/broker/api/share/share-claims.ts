import { partitionKeyOf, type ShareSession } from '../../../coordinators/share/sessions/share-sessions.ts'
import type { RequestContext } from '../../../network/server/handlers.ts'
import type { Message } from '../../../protocol/schema.ts'
import { ClaimResult, formerMembersMax, type suspectRequestField, type workerClaimsField } from '../../../protocol/share-claims.ts'
import { readablePartition, type ShareRequestDeps } from './share-request.ts'

/** Returns a ClaimResult for each claim. It is synchronous, so no other member acquires a record between its release and its claim. */
export function applyClaims(
  deps: ShareRequestDeps,
  context: RequestContext,
  session: ShareSession,
  { formerMemberIds, claims: sent }: Message<typeof workerClaimsField.schema>,
  suspects: Message<typeof suspectRequestField.schema> | null,
  awaitsQueue: boolean,
): number[] {
  const { groupId, memberId } = session
  const claims = sent.map((it, at) => ({ ...it, runsAlone: at === suspects?.runningClaim }))
  for (const it of formerMemberIds.slice(-formerMembersMax)) if (it !== memberId) deps.shares.supersede(groupId, it)
  const results = new Map<object, number>()
  for (const [key, own] of Map.groupBy(claims, partitionKeyOf)) {
    const entry = session.partitions.get(key)
    const hosted = entry && readablePartition(deps, context, entry)
    if (entry === undefined || typeof hosted !== 'object') continue
    entry.lockEpoch ??= hosted.replica.leaderEpoch
    // Without the queue's settings, a first load would store a start offset after the existing jobs.
    const share = awaitsQueue ? deps.shares.loaded(groupId, hosted) : deps.shares.load(groupId, hosted, false)
    const granted = share?.claim(memberId, own) ?? null
    if (granted !== null) for (const it of own) results.set(it, granted.has(it) ? ClaimResult.GRANTED : ClaimResult.REFUSED)
  }
  return claims.map((it) => results.get(it) ?? ClaimResult.UNDECIDED)
}
