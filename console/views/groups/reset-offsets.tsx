import { useState } from 'preact/hooks'
import type { OffsetReset } from '../../../src/admin/http/api/groups.ts'
import { api, apiPath } from '../../lib/api.ts'
import { count, plural, zone } from '../../lib/format.ts'
import { ConfirmDialog, Notice, SelectField, Table, Text, TextField } from '../../ui/index.ts'
import { FormDialog } from '../lists/form-dialog.tsx'
import { known } from '../lists/known.tsx'

const targets = [
  { value: 'start', label: 'The start of each partition' },
  { value: 'end', label: 'The end of each partition' },
  { value: 'time', label: 'A time' },
  { value: 'offset', label: 'An offset' },
  { value: 'shift', label: 'The committed offset plus a number' },
]

/** Undefined if the target takes no value; NaN if the text is not valid. */
function valueOf(to: string, text: string): number | undefined {
  if (to === 'start' || to === 'end') return undefined
  if (to === 'time') return new Date(text).getTime()
  return (to === 'shift' ? /^[+-]?\d{1,15}$/ : /^\d{1,15}$/).test(text.trim()) ? Number(text) : NaN
}

export interface OffsetsDialogProps {
  readonly groupId: string
  readonly topics: readonly string[]
  readonly onDone: () => void
  readonly onClose: () => void
}

export function ResetOffsets({ groupId, topics, onDone, onClose }: OffsetsDialogProps) {
  const [{ to, text }, setTarget] = useState({ to: 'start', text: '' })
  const [topic, setTopic] = useState('')
  const [partitionsText, setPartitionsText] = useState('')
  const [isReviewing, setReviewing] = useState(false)
  const value = valueOf(to, text)
  const arePartitionsValid = topic === '' || /^ *(\d{1,9}( *, *\d{1,9})*)? *$/.test(partitionsText)
  const partitions = partitionsText.trim() === '' ? undefined : partitionsText.split(',').map(Number)
  const body = { to, value, topics: topic === '' ? [] : [{ topic, partitions }] }
  const send = (dryRun: boolean, bound?: OffsetReset['changes']) =>
    api<OffsetReset>('POST', apiPath('groups', groupId, 'reset'), { query: { dryRun: String(dryRun) }, body: { ...body, bound } })
  if (isReviewing) {
    return (
      <ConfirmDialog
        title="Reset offsets"
        confirmLabel="Reset offsets"
        danger
        preview={() => send(true)}
        impact={(it) => <Impact reset={it} />}
        apply={(it) => send(false, it.changes)}
        onDone={onDone}
        onClose={onClose}
      />
    )
  }
  const field = { value: text, onValue: (it: string) => setTarget({ to, text: it }) }
  const error = text !== '' && Number.isNaN(value) ? 'Enter a whole number.' : undefined
  const isValid = !Number.isNaN(value) && arePartitionsValid && (topic !== '' || topics.length > 0)
  return (
    <FormDialog title="Reset offsets" isValid={isValid} onReview={() => setReviewing(true)} onClose={onClose}>
      <SelectField label="Move to" value={to} onValue={(it) => setTarget({ to: it, text: '' })} options={targets} />
      {to === 'time' && (
        <TextField
          label={`Time (${zone(new Date(text).getTime())})`}
          type="datetime-local"
          hint="Moves to the first record at or after it."
          {...field}
        />
      )}
      {to === 'offset' && (
        <TextField label="Offset" hint="An offset outside a partition becomes its nearest end." error={error} {...field} />
      )}
      {to === 'shift' && <TextField label="Number of offsets" hint="A negative number moves back." error={error} {...field} />}
      {topics.length === 0 ? (
        <TextField label="Topic" value={topic} onValue={setTopic} mono />
      ) : (
        <SelectField
          label="Topic"
          value={topic}
          onValue={setTopic}
          options={[{ value: '', label: 'All with committed offsets' }, ...topics.map((it) => ({ value: it, label: it }))]}
        />
      )}
      {topic !== '' && (
        <TextField
          label="Partitions"
          value={partitionsText}
          onValue={setPartitionsText}
          placeholder="All"
          error={arePartitionsValid ? undefined : 'Enter numbers, such as 0, 2.'}
        />
      )}
    </FormDialog>
  )
}

function effectOf({ committedOffset, skipped, readAgain }: OffsetReset['changes'][number]): string {
  if (skipped > 0) return `Skips ${count(skipped)}`
  if (readAgain > 0) return `Reads ${count(readAgain)} again`
  return committedOffset === null ? 'First offset' : 'None'
}

function Impact({ reset: { changes, skipped, readAgain } }: { readonly reset: OffsetReset }) {
  return (
    <>
      <Notice tone={skipped > 0 ? 'warn' : 'info'}>
        The group skips {plural(skipped, 'record')} and reads {plural(readAgain, 'record')} again.
      </Notice>
      <Table
        label="New offsets"
        rows={changes}
        rowKey={(it) => `${it.topic}-${it.partition}`}
        pageSize={10}
        columns={[
          { header: 'Partition', cell: (it) => <Text value={`${it.topic}-${it.partition}`} /> },
          { header: 'Committed', numeric: true, cell: (it) => known(it.committedOffset, count) },
          { header: 'New', numeric: true, cell: (it) => count(it.newOffset) },
          { header: 'Effect', wide: true, cell: effectOf },
        ]}
      />
    </>
  )
}
