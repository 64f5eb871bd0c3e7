// A member that moves here from another site finds no group, or only its copied offsets. Clients treat GROUP_ID_NOT_FOUND as fatal.
// After UNKNOWN_MEMBER_ID they drop their positions, and rejoin at the committed offsets (decision 0142).
import { linksOf, mirrorOf, restoreLink } from '../../../metadata/mirrors.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { HandlerContext } from '../context.ts'

type Broker = Pick<HandlerContext, 'image'>

interface Outcome {
  readonly errorCode?: number
}

/** A switched topic outlives its link. */
function hasOtherSite({ image }: Broker): boolean {
  return linksOf(image).length > 0 || [...image.topics.names()].some((it) => (mirrorOf(image, it)?.link ?? restoreLink) !== restoreLink)
}

function isGroupMissing({ errorCode }: Outcome): boolean {
  return errorCode === ErrorCode.GROUP_ID_NOT_FOUND
}

function asUnknownMember<T extends Outcome>(outcome: T): T {
  return isGroupMissing(outcome) ? { ...outcome, errorCode: ErrorCode.UNKNOWN_MEMBER_ID } : outcome
}

/** A join, with epoch 0, keeps its error: the id belongs to a group of another type. */
export function heartbeatForMovedMember<T extends Outcome>(broker: Broker, memberEpoch: number, response: T): T {
  return isGroupMissing(response) && memberEpoch !== 0 && hasOtherSite(broker) ? asUnknownMember(response) : response
}

export function commitForMovedMember<T extends { readonly partitions: readonly Outcome[] }>(
  broker: Broker,
  memberEpoch: number,
  topics: readonly T[],
): readonly T[] {
  if (memberEpoch < 0 || !topics.some((it) => it.partitions.some(isGroupMissing)) || !hasOtherSite(broker)) return topics
  return topics.map((it) => ({ ...it, partitions: it.partitions.map(asUnknownMember) }))
}
