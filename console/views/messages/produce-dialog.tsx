import { useState } from 'preact/hooks'
import type { ProducedRecord, ProduceImpact } from '../../../src/admin/http/api/records.ts'
import type { TopicSchemas } from '../../../src/admin/http/api/schemas.ts'
import { api, apiPath } from '../../lib/api.ts'
import { useData } from '../../lib/data.ts'
import { bytes } from '../../lib/format.ts'
import { Button, Checkbox, ConfirmDialog, Dialog, Notice, SelectField, Text, TextField } from '../../ui/index.ts'
import { indentedText } from './decode.ts'
import { useEncoding } from './encoding.tsx'

interface Props {
  readonly topic: string
  readonly partitions: readonly { value: string; label: string }[]
  readonly onProduced: (record: ProducedRecord) => void
  readonly onClose: () => void
}

export function ProduceDialog({ topic, partitions, onProduced, onClose }: Props) {
  const [key, setKey] = useState('')
  const [value, setValue] = useState('')
  const [headerText, setHeaderText] = useState('')
  const [partition, setPartition] = useState('')
  const [isTombstone, setTombstone] = useState(false)
  const [isReviewing, setReviewing] = useState(false)
  const schemas = useData<TopicSchemas>(apiPath('topics', topic, 'schemas'))
  const keyEncoding = useEncoding(topic, 'key', schemas.data, setKey)
  const valueEncoding = useEncoding(topic, 'value', schemas.data, (json) => setValue(indentedText(json)))
  const isLoading = schemas.data === undefined && schemas.error === undefined
  const headerLines = headerText.split('\n').filter((it) => it !== '')
  const areHeadersValid = headerLines.every((it) => it.includes('='))

  const confirmation = () => {
    const headers = headerLines.map((line) => ({ key: line.slice(0, line.indexOf('=')), value: line.slice(line.indexOf('=') + 1) }))
    const body = {
      key: key === '' ? null : key,
      value: isTombstone ? null : value,
      headers,
      encode: (keyEncoding.request ?? valueEncoding.request) && { key: keyEncoding.request, value: valueEncoding.request },
      partition: partition === '' ? undefined : Number(partition),
    }
    const path = apiPath('topics', topic, 'records')
    return (
      <ConfirmDialog<ProduceImpact>
        title="Produce this record?"
        confirmLabel="Produce"
        danger={isTombstone}
        preview={() => api('POST', path, { query: { dryRun: 'true' }, body })}
        impact={(it) => (
          <p>
            Appends {isTombstone ? 'a tombstone' : 'one record'} of {bytes(it.sizeBytes)} to{' '}
            {it.partition === null ? 'one partition' : `partition ${it.partition}`} of <Text value={topic} />. Consumers receive it at once,
            and it cannot be withdrawn.
            {key !== '' &&
              ` If the topic is compacted, it ${isTombstone ? 'deletes' : 'replaces'} the partition's earlier records with this key.`}
          </p>
        )}
        unknownOutcome="The record may have been written."
        apply={() => api<ProducedRecord>('POST', path, { body }).then(onProduced)}
        onClose={() => setReviewing(false)}
      />
    )
  }
  const footer = (
    <>
      <Button onClick={onClose}>Cancel</Button>
      <Button variant="primary" type="submit" disabled={!areHeadersValid || isLoading}>
        Review
      </Button>
    </>
  )
  return (
    <>
      {' '}
      <Dialog title="Produce a record" onClose={onClose} onSubmit={() => setReviewing(true)} footer={footer}>
        {schemas.error && !schemas.data && (
          <Notice tone="warn" title="The record will not be encoded with the registry.">
            <Text value={schemas.error.message} />
          </Notice>
        )}
        <TextField label="Key" value={key} onValue={setKey} hint="Leave it empty for a null key." mono autofocus />
        {keyEncoding.controls}
        {!isTombstone && <TextField label="Value" value={value} onValue={setValue} multiline mono />}
        {!isTombstone && valueEncoding.controls}
        <Checkbox label="Tombstone (null value)" checked={isTombstone} onValue={setTombstone} />
        <TextField
          label="Headers"
          value={headerText}
          onValue={setHeaderText}
          hint="One name=value per line."
          error={areHeadersValid ? undefined : 'Write each header as name=value.'}
          multiline
          mono
        />
        <SelectField
          label="Partition"
          value={partition}
          onValue={setPartition}
          options={[{ value: '', label: key === '' ? 'Any' : 'By key' }, ...partitions]}
        />
      </Dialog>
      {isReviewing && confirmation()}
    </>
  )
}
