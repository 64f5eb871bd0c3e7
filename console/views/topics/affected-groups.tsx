import type { TopicDeletion } from '../../../src/admin/http/api/topic-changes.ts'
import { count } from '../../lib/format.ts'
import { Notice, Text } from '../../ui/index.ts'

type Readers = Pick<TopicDeletion, 'groups' | 'groupCount' | 'unavailableBrokers'>

export function AffectedGroups({ title, of: { groups, groupCount, unavailableBrokers } }: { title: string; of: Readers }) {
  return (
    <>
      {groupCount > 0 && (
        <Notice tone="warn" title={title}>
          <Text value={groups.map(({ groupId, state }) => `${groupId} (${state})`).join(', ')} />
          {groupCount > groups.length && ` and ${count(groupCount - groups.length)} more`}
        </Notice>
      )}
      {unavailableBrokers.length > 0 && (
        <Notice tone="warn">More groups may read this topic: no response from broker {unavailableBrokers.join(', ')}.</Notice>
      )}
    </>
  )
}
