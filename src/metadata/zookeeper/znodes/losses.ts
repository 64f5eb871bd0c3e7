// A znode that was deleted together with its copy leaves no trace. `/odradek/log` therefore counts the znodes of these lists.
import { paths } from './paths.ts'
import type { ZnodeTree } from './znode-tree.ts'

const lossTexts: ReadonlyMap<string, string> = new Map([
  [paths.topicConfigs, 'Topic configurations are lost, so retention and compaction are off for each topic that had none left.'],
  [paths.brokerConfigs, 'Broker configurations are lost, so retention and compaction are off in each one that was missing.'],
  [paths.acls, 'ACLs are lost, so DENY ACLs for User:* replace them.'],
  [paths.users, 'Credentials or quotas of users are lost.'],
  [paths.clients, 'Client quotas are lost.'],
  [paths.ips, 'IP quotas are lost.'],
])

export function countsOf(tree: ZnodeTree): Record<string, number> {
  return Object.fromEntries([...lossTexts.keys()].map((list) => [list, tree.countBelow(list)]))
}

/** The content of `paths.loss`: one line for each list that has lost znodes. `earlier` is a report that has not been deleted yet. */
export function lossText(lists: readonly string[], earlier = ''): string {
  return [...new Set([...earlier.split('\n'), ...lists])].filter((it) => lossTexts.has(it)).join('\n')
}

export function lossProblem(text: string): string {
  return [
    'It reports that another program deleted znodes together with their copies.',
    ...text.split('\n').flatMap((list) => lossTexts.get(list) ?? []),
    'Set the lost values again, remove the substitutes, and then delete the znode.',
  ].join(' ')
}
