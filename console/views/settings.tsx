import { useState } from 'preact/hooks'
import type { BrokerConfigs } from '../../src/admin/http/api/broker-configs.ts'
import type { ConfigAlteration } from '../../src/admin/http/api/config-changes.ts'
import { matching } from '../../src/admin/paging.ts'
import { api } from '../lib/api.ts'
import { useData } from '../lib/data.ts'
import { rights } from '../lib/rights.ts'
import { useQueryParam } from '../lib/router.ts'
import { Badge, Button, Card, Checkbox, type Column, Loaded, Page, SearchField, SelectField, Table, Text, TextField } from '../ui/index.ts'
import { ConfirmLoss } from './lists/confirm-loss.tsx'
import { FormDialog } from './lists/form-dialog.tsx'
import { inUnits, PropertyChanges, sourceLabels, Value } from './lists/properties.tsx'

type Entry = BrokerConfigs['configs'][number]

const isOverride = (entry: Entry) => entry.source.startsWith('DYNAMIC_')
const isEditable = (entry: Entry) => entry.updateMode !== 'read-only' && !entry.isSensitive
const isSet = (entry: Entry) => entry.source !== 'DEFAULT_CONFIG'
/** Overrides come first, then the broker's file, then the defaults. */
const rankOf = (entry: Entry) => Number(isOverride(entry)) + Number(isSet(entry))

const columns: readonly Column<Entry>[] = [
  {
    header: 'Property',
    cell: (it) => (
      <>
        <span class="mono">
          <Text value={it.name} />
        </span>{' '}
        {isOverride(it) && <Badge tone="info">Override</Badge>}
        <div class="small muted wide">{it.documentation}</div>
      </>
    ),
  },
  { header: 'Value', cell: (it) => (it.isSensitive && isSet(it) ? <Badge>Hidden</Badge> : <Value name={it.name} value={it.value} />) },
  { header: 'Source', wide: true, cell: (it) => <span class="muted nowrap">{sourceLabels[it.source] ?? it.source}</span> },
]

export function SettingsView() {
  const [chosen, setChosen] = useQueryParam('broker')
  const [search, setSearch] = useQueryParam('search')
  const [editableOnly, setEditableOnly] = useQueryParam('editable', 'false')
  const settings = useData<BrokerConfigs>('/broker-configs', { query: { broker: chosen || undefined }, refreshOn: ['metadata'] })
  const [editing, setEditing] = useState<{ broker: number; entry: Entry }>()
  const shown = (all: readonly Entry[]) =>
    matching(all, search, (it) => it.name)
      .filter((it) => editableOnly !== 'true' || isEditable(it))
      .sort((a, b) => rankOf(b) - rankOf(a))
  return (
    <Page title="Broker settings" subtitle="An edit is stored in the cluster, and overrides the broker's file.">
      <Loaded of={settings}>
        {({ broker, liveBrokers, configs }) => (
          <>
            <div class="toolbar">
              <SearchField label="Search properties" value={search} onValue={setSearch} />
              <SelectField
                label="Broker"
                value={String(broker)}
                onValue={setChosen}
                options={liveBrokers.map((id) => ({ value: String(id), label: `Broker ${id}` }))}
              />
              <Checkbox label="Only editable properties" checked={editableOnly === 'true'} onValue={(it) => setEditableOnly(String(it))} />
            </div>
            <Card flush>
              <Table
                label="Broker settings"
                rows={shown(configs)}
                rowKey={(it) => it.name}
                empty="No property matches."
                pageSize={50}
                columns={[
                  ...columns,
                  {
                    header: 'Action',
                    numeric: true,
                    cell: (entry) =>
                      isEditable(entry) && (
                        <Button
                          variant="quiet"
                          small
                          changes={rights.changeSettings}
                          aria-label={`Edit ${entry.name}`}
                          onClick={() => setEditing({ broker, entry })}
                        >
                          Edit
                        </Button>
                      ),
                  },
                ]}
              />
            </Card>
          </>
        )}
      </Loaded>
      {editing && <EditSetting {...editing} onDone={settings.reload} onClose={() => setEditing(undefined)} />}
    </Page>
  )
}

interface EditSettingProps {
  readonly broker: number
  readonly entry: Entry
  readonly onDone: () => void
  readonly onClose: () => void
}

function EditSetting({ broker, entry, onDone, onClose }: EditSettingProps) {
  const { name } = entry
  const isPerBroker = entry.updateMode === 'per-broker'
  const currentScope = isPerBroker || entry.source === 'DYNAMIC_BROKER_CONFIG' ? 'broker' : 'cluster'
  const [chosenScope, setScope] = useState(currentScope)
  const [value, setValue] = useState(entry.value ?? '')
  const [isRemoved, setRemoved] = useState(false)
  const [isReviewing, setReviewing] = useState(false)
  const scope = isRemoved ? currentScope : chosenScope
  if (isReviewing) {
    const body = {
      broker: scope === 'broker' ? broker : null,
      ...(isRemoved ? { delete: [name] } : { set: [{ name, value: value.trim() }] }),
    }
    const send = (dryRun: boolean, allowLoss?: readonly string[], bound?: string) =>
      api<ConfigAlteration>('PATCH', '/broker-configs', { query: { dryRun, bound }, body: { ...body, allowLoss } })
    return (
      <ConfirmLoss
        title={scope === 'broker' ? `Alter broker ${broker}` : 'Alter all brokers'}
        confirmLabel="Apply change"
        preview={() => send(true)}
        impact={(it) => <PropertyChanges {...it} />}
        apply={(it, bound) => send(false, it.allowLoss, bound)}
        onDone={onDone}
        onClose={onClose}
      />
    )
  }
  const scopes = [
    { value: 'cluster', label: 'All brokers' },
    { value: 'broker', label: `Only broker ${broker}` },
  ]
  return (
    <FormDialog title={`Edit ${name}`} isValid onReview={() => setReviewing(true)} onClose={onClose}>
      <p class="muted">{entry.documentation}</p>
      {!isRemoved && <TextField label="Value" value={value} onValue={setValue} hint={inUnits(name, value.trim())} mono autofocus />}
      <SelectField label="Apply to" value={scope} onValue={setScope} options={scopes} disabled={isPerBroker || isRemoved} />
      {isOverride(entry) && <Checkbox label="Remove the override" checked={isRemoved} onValue={setRemoved} />}
    </FormDialog>
  )
}
