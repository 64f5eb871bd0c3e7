// A running member finds no group if the group expired or was deleted while the member was cut off, or if it comes from another site
// (decision 0142). After Kafka's GROUP_ID_NOT_FOUND, clients fail or repeat the heartbeat forever. After UNKNOWN_MEMBER_ID they drop their
// positions and rejoin, as in the classic protocol.
import { ErrorCode } from '../../../protocol/errors.ts'

interface Outcome {
  readonly errorCode?: number
}

function isGroupMissing({ errorCode }: Outcome): boolean {
  return errorCode === ErrorCode.GROUP_ID_NOT_FOUND
}

function asUnknownMember<T extends Outcome>(outcome: T): T {
  return isGroupMissing(outcome) ? { ...outcome, errorCode: ErrorCode.UNKNOWN_MEMBER_ID } : outcome
}

/** A join, with epoch 0, keeps its error: the id belongs to a group of another type. */
export function heartbeatWithRejoin<T extends Outcome>(memberEpoch: number, response: T): T {
  return memberEpoch === 0 ? response : asUnknownMember(response)
}

export function commitWithRejoin<T extends { readonly partitions: readonly Outcome[] }>(
  memberEpoch: number,
  topics: readonly T[],
): readonly T[] {
  if (memberEpoch < 0 || !topics.some((it) => it.partitions.some(isGroupMissing))) return topics
  return topics.map((it) => ({ ...it, partitions: it.partitions.map(asUnknownMember) }))
}
