import { ClassicGroup } from './classic-group.ts'

/**
 * Creates a simple group: one that has only offsets, committed without a generation. It has no record of its own, and exists as long as its
 * offsets do. The first JoinGroup makes it a regular group.
 */
export function createSimpleGroup(groupId: string): ClassicGroup {
  return new ClassicGroup(groupId)
}
