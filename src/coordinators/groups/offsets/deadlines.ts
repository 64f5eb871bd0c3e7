import { unreachable } from '../../../base/assert.ts'
import type { OffsetsDeadline } from '../group-deadline.ts'
import type { ResultBuilder } from '../result-builder.ts'
import type { GroupsState } from '../state.ts'
import { deleteOffsetsOfTopics, expireKeptOffsets } from './deleted-topics.ts'
import { expireIn } from './expiry.ts'

export function onOffsetsDeadline(state: GroupsState, result: ResultBuilder, deadline: OffsetsDeadline): void {
  switch (deadline.kind) {
    case 'offsetsExpiry':
      return expireIn(state, result, deadline.groupIds, deadline.check)
    case 'offsetsOfDeletedTopics':
      return deleteOffsetsOfTopics(state, result, [])
    case 'keptOffsetsExpiry':
      return expireKeptOffsets(state, result, deadline.wallTime)
    default:
      return unreachable(deadline)
  }
}
