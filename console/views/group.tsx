import { useState } from 'preact/hooks'
import type { Group, GroupDeletion } from '../../src/admin/http/api/groups.ts'
import { api, apiPath } from '../lib/api.ts'
import { useData } from '../lib/data.ts'
import { count, duration, plural } from '../lib/format.ts'
import { rights } from '../lib/rights.ts'
import { href, navigate, type ViewProps } from '../lib/router.ts'
import { Badge, Button, Card, Loaded, Notice, Page, Stat, Stats, Table, Text } from '../ui/index.ts'
import { DeleteOffsets } from './groups/delete-offsets.tsx'
import { nextRecordHref, type Partition, SkipRecord, StalledPartitions } from './groups/stalled-partitions.tsx'
import { ResetOffsets } from './groups/reset-offsets.tsx'
import { ConfirmLoss } from './lists/confirm-loss.tsx'
import { FormDialog } from './lists/form-dialog.tsx'
import { known } from './lists/known.tsx'

const refreshMs = 3_000

const age = (seconds: number) => (seconds === 0 ? '0 s' : duration(seconds * 1000))

export function GroupView({ params: { groupId } }: ViewProps<'groupId'>) {
  const group = useData<Group>(apiPath('groups', groupId), { everyMs: refreshMs })
  const [dialog, setDialog] = useState<'Reset offsets' | 'Remove offsets' | 'Delete group' | Partition>()
  const close = () => setDialog(undefined)
  const { data } = group
  const read = new Set(data?.members.flatMap((it) => it.assignment).map((it) => it.topic))
  const unread = [...new Set(data?.partitions.map((it) => it.topic))].filter((it) => !read.has(it))
  const actions = data && (
    <>
      <Button changes={rights.resetOffsets(groupId)} onClick={() => setDialog('Reset offsets')}>
        Reset offsets
      </Button>
      {unread.length > 0 && (
        <Button changes={rights.deleteGroupOrOffsets(groupId)} onClick={() => setDialog('Remove offsets')}>
          Remove offsets
        </Button>
      )}
      <Button changes={rights.deleteGroupOrOffsets(groupId)} onClick={() => setDialog('Delete group')}>
        Delete
      </Button>
    </>
  )
  const dialogOf = (chosen: string | Partition, { type, members, partitions }: Group) => {
    const title = typeof chosen === 'string' ? chosen : 'Skip record'
    if (title === 'Remove offsets') return <DeleteOffsets groupId={groupId} topics={unread} onDone={group.reload} onClose={close} />
    if (members.length > 0) return <ActiveGroup title={title} memberCount={members.length} onClose={close} />
    if (typeof chosen !== 'string') return <SkipRecord groupId={groupId} at={chosen} onDone={group.reload} onClose={close} />
    if (title === 'Delete group') return <DeleteGroup groupId={groupId} isShare={type === 'share'} onClose={close} />
    return <ResetOffsets groupId={groupId} topics={[...new Set(partitions.map((it) => it.topic))]} onDone={group.reload} onClose={close} />
  }
  return (
    <Page title={groupId} crumbs={[{ label: 'Groups', href: href(['groups']) }]} actions={actions}>
      <Loaded of={group}>
        {(it) => (
          <>
            <StalledPartitions group={it} onSkip={setDialog} />
            <Details group={it} />
          </>
        )}
      </Loaded>
      {dialog && data && dialogOf(dialog, data)}
    </Page>
  )
}

function Details({ group }: { readonly group: Group }) {
  const { members, partitions } = group
  const clientIds = new Map(members.map((it) => [it.memberId, it.clientId]))
  const isShare = group.type === 'share'
  const readerCount = ({ topic, partition }: Group['partitions'][number]) =>
    members.filter((it) => it.assignment.some((own) => own.topic === topic && own.partitions.includes(partition))).length
  const lags = partitions.flatMap((it) => it.lag ?? [])
  const ages = partitions.flatMap((it) => it.lagSeconds ?? [])
  const deleted = partitions.reduce((sum, it) => sum + it.deletedOffsets, 0)
  const hintFor = (values: readonly number[], hint: string) =>
    values.length === partitions.length ? hint : `Unknown for ${plural(partitions.length - values.length, 'partition')}`
  return (
    <>
      {deleted > 0 && <Notice tone="warn">Deleted before the group read them: {plural(deleted, 'offset')}.</Notice>}
      <Stats>
        <Stat label="State" value={group.state} hint={`Type: ${group.type}`} />
        <Stat
          label="Members"
          value={count(members.length)}
          hint={group.assignor !== null && <Text value={`Assignor: ${group.assignor}`} />}
        />
        <Stat
          label="Lag in records"
          value={known(lags.length === 0 ? null : lags.reduce((a, b) => a + b), count)}
          hint={hintFor(
            lags,
            group.uncommittedLag === 0 ? 'Sum over all partitions' : `${count(group.uncommittedLag)} in partitions without a commit`,
          )}
        />
        <Stat
          label="Lag in time"
          value={known(ages.length === 0 ? null : ages.reduce((a, b) => Math.max(a, b)), age)}
          hint={hintFor(ages, 'Age of the oldest unread record')}
        />
      </Stats>
      <Card title="Offsets" flush>
        <Table
          label="Offsets"
          rows={partitions}
          rowKey={(it) => `${it.topic}-${it.partition}`}
          empty="The group has no committed offsets and no assigned partitions."
          columns={[
            {
              header: 'Topic',
              sort: (it) => it.topic,
              cell: (it) => (
                <a href={href(['topics', it.topic])}>
                  <Text value={it.topic} />
                </a>
              ),
            },
            { header: 'Partition', numeric: true, cell: (it) => it.partition },
            {
              header: isShare ? 'Start offset' : 'Committed',
              numeric: true,
              wide: true,
              cell: (it) =>
                it.nextOffset === null || it.committedOffset === null ? (
                  known(it.committedOffset, count)
                ) : (
                  <a href={nextRecordHref(it)}>{count(it.committedOffset)}</a>
                ),
            },
            {
              header: 'End offset',
              numeric: true,
              wide: true,
              cell: (it) => (it.error === null ? known(it.endOffset, count) : <Badge tone="warn">{it.error}</Badge>),
            },
            { header: 'Lag', numeric: true, cell: (it) => known(it.lag, count), sort: (it) => it.lag ?? -1 },
            { header: 'Lag (time)', numeric: true, cell: (it) => known(it.lagSeconds, age), sort: (it) => it.lagSeconds ?? -1 },
            isShare
              ? { header: 'Members', numeric: true, wide: true, cell: readerCount }
              : {
                  header: 'Client id',
                  wide: true,
                  cell: (it) =>
                    it.memberId === null ? <span class="muted">Unassigned</span> : <Text value={clientIds.get(it.memberId) ?? ''} />,
                },
          ]}
        />
      </Card>
      <Card title="Members" flush>
        <Table
          label="Members"
          rows={members}
          rowKey={(it) => it.memberId}
          empty="No consumer is in the group."
          columns={[
            { header: 'Client id', cell: (it) => <Text value={it.clientId} />, sort: (it) => it.clientId },
            { header: 'Host', wide: true, cell: (it) => <Text value={it.host} /> },
            {
              header: 'Member id',
              wide: true,
              cell: (it) => (
                <span class="muted small">
                  <Text value={it.instanceId === null ? it.memberId : `${it.memberId} (instance ${it.instanceId})`} />
                </span>
              ),
            },
            {
              header: 'Assignment',
              cell: ({ assignment }) =>
                assignment.length === 0 ? (
                  <span class="muted">None</span>
                ) : (
                  assignment.map((it) => (
                    <div key={it.topic}>
                      <Text value={it.topic} /> <span class="muted">{it.partitions.join(', ')}</span>
                    </div>
                  ))
                ),
            },
            ...(group.type === 'streams' ? [{ header: 'Tasks', cell: taskList }] : []),
          ]}
        />
      </Card>
    </>
  )
}

function taskList({ tasks }: Group['members'][number]) {
  return Object.entries(tasks ?? {}).map(([role, names]) => (
    <div key={role}>
      <span class="muted">{role}</span> <Text value={names.join(', ') || 'none'} />
    </div>
  ))
}

function ActiveGroup({
  title,
  memberCount,
  onClose,
}: {
  readonly title: string
  readonly memberCount: number
  readonly onClose: () => void
}) {
  return (
    <FormDialog title={title} isValid={false} onReview={onClose} onClose={onClose}>
      <Notice tone="warn" title={`The group has ${plural(memberCount, 'active member')}.`}>
        A running consumer keeps its own position, and its next commit would undo this change. Stop the consumers first. This dialog
        continues when the group is empty.
      </Notice>
    </FormDialog>
  )
}

function DeleteGroup({ groupId, isShare, onClose }: { readonly groupId: string; readonly isShare: boolean; readonly onClose: () => void }) {
  const send = (dryRun: boolean, bound?: string) => api<GroupDeletion>('DELETE', apiPath('groups', groupId), { query: { dryRun, bound } })
  return (
    <ConfirmLoss
      title="Delete group"
      confirmLabel="Delete group"
      danger
      preview={() => send(true)}
      impact={(it) => (
        <p>
          This deletes group{' '}
          <strong>
            <Text value={groupId} />
          </strong>{' '}
          and {plural(it.offsetCount, isShare ? 'start offset' : 'committed offset')} in {plural(it.topics.length, 'topic')}. A consumer
          that joins later starts where <code>{isShare ? 'share.auto.offset.reset' : 'auto.offset.reset'}</code> says.
        </p>
      )}
      apply={(_preview, bound) => send(false, bound)}
      onDone={() => navigate(href(['groups']))}
      onClose={onClose}
    />
  )
}
