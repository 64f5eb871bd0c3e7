import { unreachable } from '../../../base/assert.ts'
import type { AssignorName } from '../settings.ts'
import type { AssignmentInput, GroupAssignment } from './assignment.ts'
import { assignRanges } from './range.ts'
import { assignUniformly } from './uniform.ts'

/**
 * Computes a group's target assignment: each partition of each subscribed topic goes to exactly one subscriber. The result contains every
 * member of the input. An unchanged assignment is returned as the same object, so callers detect changes by identity. The result does not
 * depend on the iteration order of the input's maps and sets.
 */
export function assign(name: AssignorName, input: AssignmentInput): GroupAssignment {
  switch (name) {
    case 'uniform':
      return assignUniformly(input)
    case 'range':
      return assignRanges(input)
    default:
      return unreachable(name)
  }
}
