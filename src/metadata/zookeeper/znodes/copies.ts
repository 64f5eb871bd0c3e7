import { withChecksum } from './checksum.ts'
import { isAtOrBelow, partOf, paths } from './paths.ts'
import { type ZnodeChange, ZnodePlan, type ZnodeTree } from './znode-tree.ts'

/**
 * The znodes at and below these paths have a checksummed copy under `/odradek/copies`. From it a new controller learns what was committed
 * before another program changed the original. Partitions have their copy in `/odradek/topics`, and ACLs in Kafka's ACL znodes.
 */
export const copiedRoots: readonly string[] = [
  paths.feature,
  paths.topicConfigs,
  paths.brokerConfigs,
  paths.users,
  paths.clients,
  paths.ips,
  paths.otherConfigs,
  paths.brokers,
]

export function copyPath(path: string): string {
  return `${paths.copies}/${partOf(path)}`
}

/** Applies to the tree, and returns, the changes of the copies that follow from these changes. */
export function updateCopies(tree: ZnodeTree, changes: readonly ZnodeChange[]): readonly ZnodeChange[] {
  const plan = new ZnodePlan(tree)
  for (const { path, text } of changes) {
    if (!copiedRoots.some((root) => isAtOrBelow(path, root))) continue
    if (text === null || text === '') plan.remove(copyPath(path))
    else plan.put(copyPath(path), withChecksum(text))
  }
  return plan.finish()
}
