import { useState } from 'preact/hooks'
import type { ConfigAlteration } from '../../../src/admin/http/api/config-changes.ts'
import type { TopicConfigs } from '../../../src/admin/http/api/topics.ts'
import { api, apiPath } from '../../lib/api.ts'
import { useData } from '../../lib/data.ts'
import { rights } from '../../lib/rights.ts'
import { useQueryParam } from '../../lib/router.ts'
import { Badge, Button, Card, Checkbox, Loaded, SearchField, Table, Text, TextField } from '../../ui/index.ts'
import { ConfirmLoss } from '../lists/confirm-loss.tsx'
import { FormDialog } from '../lists/form-dialog.tsx'
import { inUnits, PropertyChanges, sourceLabels, Value } from '../lists/properties.tsx'

type Entry = TopicConfigs['configs'][number]

export function Configuration({ topic }: { readonly topic: string }) {
  const configs = useData<TopicConfigs>(apiPath('topics', topic, 'configs'), { refreshOn: ['metadata'] })
  const [search, setSearch] = useQueryParam('search')
  const [editing, setEditing] = useState<Entry>()
  const shown = (all: readonly Entry[]) =>
    all.filter((it) => it.name.includes(search.trim().toLowerCase())).toSorted((a, b) => Number(b.isOverride) - Number(a.isOverride))
  return (
    <>
      <div class="toolbar">
        <SearchField label="Search properties" value={search} onValue={setSearch} />
      </div>
      <Loaded of={configs}>
        {(data) => (
          <Card flush>
            <Table
              label="Configuration"
              rows={shown(data.configs)}
              rowKey={(it) => it.name}
              empty="No property matches."
              columns={[
                {
                  header: 'Property',
                  cell: (it) => (
                    <>
                      <span class="mono">
                        <Text value={it.name} />
                      </span>{' '}
                      {it.isOverride && <Badge tone="info">Override</Badge>}
                    </>
                  ),
                },
                { header: 'Value', cell: (it) => <Value name={it.name} value={it.value} /> },
                { header: 'Source', wide: true, cell: (it) => <span class="muted">{sourceLabels[it.source] ?? it.source}</span> },
                {
                  header: 'Action',
                  numeric: true,
                  cell: (it) => (
                    <Button
                      variant="quiet"
                      small
                      changes={rights.changeTopicConfigs(topic)}
                      disabled={it.isReadOnly}
                      onClick={() => setEditing(it)}
                    >
                      Edit<span class="sr-only"> {it.name}</span>
                    </Button>
                  ),
                },
              ]}
            />
          </Card>
        )}
      </Loaded>
      {editing && <EditProperty topic={topic} entry={editing} onDone={configs.reload} onClose={() => setEditing(undefined)} />}
    </>
  )
}

interface EditPropertyProps {
  readonly topic: string
  readonly entry: Entry
  readonly onDone: () => void
  readonly onClose: () => void
}

function EditProperty({ topic, entry, onDone, onClose }: EditPropertyProps) {
  const { name } = entry
  const [value, setValue] = useState(entry.value ?? '')
  const [isRemoved, setRemoved] = useState(false)
  const [isReviewing, setReviewing] = useState(false)
  const body = isRemoved ? { delete: [name] } : { set: [{ name, value: value.trim() }] }
  const send = (dryRun: boolean, allowLoss?: readonly string[], bound?: string) =>
    api<ConfigAlteration>('PATCH', apiPath('topics', topic, 'configs'), { query: { dryRun, bound }, body: { ...body, allowLoss } })
  if (!isReviewing) {
    return (
      <FormDialog title={`Edit ${name}`} isValid onReview={() => setReviewing(true)} onClose={onClose}>
        {!isRemoved && <TextField label="Value" value={value} onValue={setValue} hint={inUnits(name, value.trim())} mono autofocus />}
        {entry.isOverride && <Checkbox label="Remove the override and use the default" checked={isRemoved} onValue={setRemoved} />}
      </FormDialog>
    )
  }
  return (
    <ConfirmLoss
      title={`Alter topic ${topic}`}
      confirmLabel="Apply change"
      preview={() => send(true)}
      impact={(it) => <PropertyChanges {...it} />}
      apply={(it, bound) => send(false, it.allowLoss, bound)}
      onDone={onDone}
      onClose={onClose}
    />
  )
}
