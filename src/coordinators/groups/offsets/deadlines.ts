import { unreachable } from '../../../base/assert.ts'
import type { ResultBuilder } from '../result-builder.ts'
import type { GroupsState } from '../state.ts'
import { deleteOffsetsOfTopics } from './deleted-topics.ts'
import { expireIn } from './expiry.ts'

/** Cleanup work that did not fit in one batch and continues at a deadline. */
export type OffsetsDeadline =
  | { readonly kind: 'offsetsExpiry'; readonly groupIds: readonly string[] }
  | { readonly kind: 'offsetsOfDeletedTopics'; readonly names: readonly string[] }

export function onOffsetsDeadline(state: GroupsState, result: ResultBuilder, deadline: OffsetsDeadline): void {
  switch (deadline.kind) {
    case 'offsetsExpiry':
      return expireIn(state, result, deadline.groupIds, state.deps.wallTime())
    case 'offsetsOfDeletedTopics':
      return deleteOffsetsOfTopics(state, result, deadline.names)
    default:
      return unreachable(deadline)
  }
}
