import { useState } from 'preact/hooks'
import type { DeletedTopicList, TopicRestore } from '../../../src/admin/http/api/deleted-topics.ts'
import { api, apiPath } from '../../lib/api.ts'
import { useData } from '../../lib/data.ts'
import { bytes, count, dateTime } from '../../lib/format.ts'
import { rights } from '../../lib/rights.ts'
import { href } from '../../lib/router.ts'
import { Button, Card, Checkbox, Empty, Facts, Loaded, Notice, Page, Table, Text, TextField, Warnings } from '../../ui/index.ts'
import { ConfirmLoss } from '../lists/confirm-loss.tsx'
import { FormDialog } from '../lists/form-dialog.tsx'
import { LossNotice } from '../lists/loss-notice.tsx'

type DeletedTopic = DeletedTopicList['topics'][number]

const refreshMs = 3_000

const deletionTime = ({ deletedAt }: DeletedTopic): string => (deletedAt === 0 ? 'Unknown' : dateTime(deletedAt))

function expiryTime({ expiresAt }: DeletedTopic): string {
  if (expiresAt === null) return 'Stray logs'
  return Number.isNaN(new Date(expiresAt).getTime()) ? 'No limit' : dateTime(expiresAt)
}

export function DeletedTopics() {
  const list = useData<DeletedTopicList>('/deleted-topics', { refreshOn: ['metadata'], everyMs: refreshMs })
  const [selected, setSelected] = useState<DeletedTopic>()
  const [restored, setRestored] = useState<TopicRestore>()
  const onRestored = (topic: TopicRestore): void => {
    setSelected(undefined)
    setRestored(topic)
    list.reload()
  }
  return (
    <Page title="Deleted topics" crumbs={[{ label: 'Topics', href: href(['topics']) }]}>
      {restored && (
        <>
          <Notice tone="ok">
            Restored topic <a href={href(['topics', restored.name])}>{restored.name}</a>.
            {restored.keptAs !== null && (
              <>
                {' '}
                Kept the replaced topic as <a href={href(['topics', restored.keptAs])}>{restored.keptAs}</a>.
              </>
            )}
          </Notice>
          <LossNotice loss={restored.loss} />
          <Warnings warnings={restored.warnings} />
        </>
      )}
      <Loaded of={list}>
        {({ topics, unavailableBrokers }) => (
          <>
            {unavailableBrokers.length > 0 && (
              <Notice tone="warn">Unavailable brokers, which may keep further logs: {unavailableBrokers.join(', ')}.</Notice>
            )}
            <Card flush>
              <Table
                label="Deleted topics"
                rows={topics}
                rowKey={(it) => it.id}
                empty={<Empty title="No deleted topics">A deleted topic is listed while the brokers keep its files.</Empty>}
                columns={[
                  { header: 'Topic', cell: (it) => <Text value={it.name} /> },
                  { header: 'Deleted', cell: deletionTime },
                  { header: 'Kept until', wide: true, cell: expiryTime },
                  { header: 'Partitions', numeric: true, wide: true, cell: (it) => count(it.partitions) },
                  { header: 'Size', numeric: true, wide: true, cell: (it) => bytes(it.sizeBytes) },
                  {
                    header: 'Action',
                    numeric: true,
                    cell: (it) => (
                      <Button small changes={rights.restoreTopic} aria-label={`Restore ${it.name}`} onClick={() => setSelected(it)}>
                        Restore
                      </Button>
                    ),
                  },
                ]}
              />
            </Card>
          </>
        )}
      </Loaded>
      {selected && <RestoreTopic topic={selected} onRestored={onRestored} onClose={() => setSelected(undefined)} />}
    </Page>
  )
}

function RestoreTopic({
  topic,
  onRestored,
  onClose,
}: {
  topic: DeletedTopic
  onRestored: (it: TopicRestore) => void
  onClose: () => void
}) {
  const [name, setName] = useState(topic.name)
  const [replace, setReplace] = useState(false)
  const [keepAs, setKeepAs] = useState('')
  const [allowDataLoss, setAllowDataLoss] = useState(false)
  const [isReviewing, setReviewing] = useState(false)
  const title = `Restore topic ${topic.name}`
  const path = apiPath('deleted-topics', topic.name, 'restore')
  const body = {
    id: topic.id,
    as: name === topic.name ? undefined : name,
    replace: replace && keepAs === '',
    keepAs: keepAs || undefined,
    allowDataLoss,
  }
  // The labels name the command's options, because the reasons for a refusal refer to them.
  return (
    <>
      <FormDialog title={title} isValid={name !== ''} onReview={() => setReviewing(true)} onClose={onClose}>
        <TextField label="Restore as" value={name} onValue={setName} mono autofocus />
        <TextField label="Move an existing topic of this name to (--keep-as)" value={keepAs} onValue={setKeepAs} mono />
        {keepAs === '' && <Checkbox label="Delete an existing topic of this name (--replace)" checked={replace} onValue={setReplace} />}
        <Checkbox label="Accept missing records or offsets (--allow-loss)" checked={allowDataLoss} onValue={setAllowDataLoss} />
      </FormDialog>
      {isReviewing && (
        <ConfirmLoss<TopicRestore & { command: string; bound: string }>
          title={title}
          confirmLabel="Restore topic"
          danger={body.replace || allowDataLoss}
          typeToConfirm={replace || keepAs !== '' ? name : undefined}
          preview={() => api('POST', path, { query: { dryRun: true }, body })}
          impact={(it) =>
            it.alreadyRestored ? (
              <p>Topic {it.name} is already restored. Nothing changes.</p>
            ) : (
              <>
                <p>
                  Creates topic <Text value={it.name} /> with the deleted topic's records, settings and committed offsets. The start offsets
                  of share groups are not restored.
                </p>
                <Facts
                  items={[
                    ['Deleted', deletionTime(topic)],
                    ['Partitions', count(it.partitions)],
                    ['Size', bytes(topic.sizeBytes)],
                    ['Groups', <Text value={it.groups.join(', ') || 'None'} />],
                    ...(it.replacedId === null
                      ? []
                      : [['Existing topic', it.keptAs === null ? 'Is deleted' : <Text value={`Is kept as ${it.keptAs}`} />] as const]),
                  ]}
                />
                <LossNotice loss={it.loss} />
                <Warnings warnings={it.warnings} />
              </>
            )
          }
          apply={({ replacedId, allowLoss }, bound) =>
            api<TopicRestore>('POST', path, { query: { bound }, body: { ...body, allowDataLoss: undefined, replacedId, allowLoss } }).then(
              onRestored,
            )
          }
          onClose={() => setReviewing(false)}
        />
      )}
    </>
  )
}
