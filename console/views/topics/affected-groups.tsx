import type { TopicDeletion } from '../../../src/admin/http/api/topic-changes.ts'
import { count } from '../../lib/format.ts'
import { Notice, Text } from '../../ui/index.ts'

type Readers = Pick<TopicDeletion, 'groups' | 'groupCount' | 'unavailableBrokers' | 'mayHideGroups'>

export function groupCountText({ groupCount, unavailableBrokers, mayHideGroups }: Readers): string {
  if (!mayHideGroups && unavailableBrokers.length === 0) return count(groupCount)
  return groupCount === 0 ? 'Unknown' : `At least ${count(groupCount)}`
}

export function AffectedGroups({ title, of: { groups, groupCount, unavailableBrokers, mayHideGroups } }: { title: string; of: Readers }) {
  return (
    <>
      {groupCount > 0 && (
        <Notice tone="warn" title={title}>
          <Text value={groups.map(({ groupId, state }) => `${groupId} (${state})`).join(', ')} />
          {groupCount > groups.length && ` and ${count(groupCount - groups.length)} more`}
        </Notice>
      )}
      {mayHideGroups && (
        <Notice tone="warn">
          Groups that are hidden from you may read this topic. To see all groups, you need DESCRIBE on the cluster and on the groups.
        </Notice>
      )}
      {unavailableBrokers.length > 0 && (
        <Notice tone="warn">More groups may read this topic: no response from broker {unavailableBrokers.join(', ')}.</Notice>
      )}
    </>
  )
}
