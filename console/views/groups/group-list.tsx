import type { GroupList as GroupPage } from '../../../src/admin/http/api/groups.ts'
import { useData } from '../../lib/data.ts'
import { count } from '../../lib/format.ts'
import { href, useLocation } from '../../lib/router.ts'
import { Badge, Card, Checkbox, Empty, Loaded, Notice, Table, Text } from '../../ui/index.ts'
import { known } from '../lists/known.tsx'
import { ListControls, Pager, useServerList } from '../lists/server-list.tsx'

const refreshMs = 5_000
const topicsShownMax = 3
const sorts = [
  { value: 'groupId', label: 'Group id', order: 'asc' },
  { value: 'lag', label: 'Highest lag', order: 'desc' },
  { value: 'blockedPartitions', label: 'Blocked first', order: 'desc' },
  { value: 'state', label: 'State', order: 'asc' },
  { value: 'type', label: 'Type', order: 'asc' },
] as const

function GroupState({ state }: { readonly state: string }) {
  return <Badge tone={state === 'Stable' ? 'ok' : state === 'Empty' || state === 'Dead' ? 'neutral' : 'warn'}>{state}</Badge>
}

function topicsText(topics: readonly string[]): string {
  const more = topics.length - topicsShownMax
  return topics.slice(0, topicsShownMax).join(', ') + (more > 0 ? ` and ${count(more)} more` : '')
}

/** With `topic`, lists the groups that read it. */
export function GroupList({ topic }: { readonly topic?: string }) {
  const list = useServerList(sorts)
  const includeQueueParts = useLocation().searchParams.get('parts') === 'true' || topic !== undefined
  const page = useData<GroupPage>('/groups', {
    query: { ...list.query, topic, includeQueueParts: String(includeQueueParts) },
    everyMs: refreshMs,
  })
  return (
    <>
      <div class="toolbar">
        <ListControls list={list} label="Search groups" />
        {topic === undefined && (
          <Checkbox label="Show queue parts" checked={includeQueueParts} onValue={(it) => list.set('parts', it ? 'true' : '')} />
        )}
      </div>
      <Loaded of={page}>
        {({ groups, total, unavailableBrokers, mayHideGroups }) => (
          <>
            {unavailableBrokers.length > 0 && (
              <Notice tone="warn" title={`No response from broker ${unavailableBrokers.join(', ')}.`}>
                Some groups may be missing until their coordinator has moved.
              </Notice>
            )}
            {mayHideGroups && (
              <Notice title="Some groups may be hidden from you.">
                To see all groups, you need DESCRIBE on the cluster and on the groups.
              </Notice>
            )}
            <Card flush>
              {total > 0 ? (
                <Table
                  label="Groups"
                  rows={groups}
                  rowKey={(it) => it.groupId}
                  columns={[
                    {
                      header: 'Group',
                      cell: (it) => (
                        <a href={href(['groups', it.groupId])}>
                          <Text value={it.groupId} />
                        </a>
                      ),
                    },
                    {
                      header: 'State',
                      cell: (it) => (
                        <>
                          <GroupState state={it.state} />
                          {it.blockedPartitions > 0 && (
                            <>
                              {' '}
                              <Badge tone="warn">Blocked</Badge>
                            </>
                          )}
                          {it.stoppedPartitions > 0 && (
                            <>
                              {' '}
                              <Badge tone="neutral">Stopped</Badge>
                            </>
                          )}
                        </>
                      ),
                    },
                    { header: 'Type', wide: true, cell: (it) => it.type },
                    { header: 'Topics', wide: true, cell: (it) => <Text value={topicsText(it.topics)} /> },
                    { header: 'Coordinator', numeric: true, wide: true, cell: (it) => it.coordinator },
                    {
                      header: 'Lag (records)',
                      numeric: true,
                      cell: (it) => known(it.lag, (lag) => `${it.unknownLagPartitions > 0 ? '≥ ' : ''}${count(lag)}`),
                    },
                  ]}
                />
              ) : list.search !== '' ? (
                <Empty title="No group matches">The search finds any part of a group id.</Empty>
              ) : mayHideGroups || unavailableBrokers.length > 0 ? (
                <Empty title="No visible groups" />
              ) : topic === undefined ? (
                <Empty title="No groups">A group appears when a consumer joins it or commits an offset.</Empty>
              ) : (
                <Empty title="No groups">No group reads this topic or has committed an offset for it.</Empty>
              )}
            </Card>
            <Pager list={list} total={total} />
          </>
        )}
      </Loaded>
    </>
  )
}
