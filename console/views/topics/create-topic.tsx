import { useEffect, useState } from 'preact/hooks'
import type { TopicCreation } from '../../../src/admin/http/api/topic-changes.ts'
import { topicNameLengthMax } from '../../../src/protocol/topic-names.ts'
import { api } from '../../lib/api.ts'
import { count, plural } from '../../lib/format.ts'
import { href, navigate } from '../../lib/router.ts'
import { ConfirmDialog, Facts, Notice, SelectField, Text, TextField } from '../../ui/index.ts'
import { FormDialog } from '../lists/form-dialog.tsx'
import { known } from '../lists/known.tsx'

const typingPauseMs = 250
const policies = [
  { value: '', label: 'Cluster default' },
  { value: 'delete', label: 'Delete old records' },
  { value: 'compact', label: 'Keep the last record of each key' },
  { value: 'compact,delete', label: 'Compact and delete' },
]

const countError = (text: string) => (/^([1-9]\d{0,8})?$/.test(text) ? undefined : 'Enter a whole number above 0.')
const nameError = (name: string) =>
  name.length > topicNameLengthMax ? `Use at most ${topicNameLengthMax} characters. This name has ${name.length}.` : undefined
const countOf = (text: string) => (text === '' ? undefined : Number(text))

export function CreateTopic({ onClose }: { readonly onClose: () => void }) {
  const [form, setForm] = useState({ name: '', partitions: '', replicas: '', minIsr: '', policy: '', more: '' })
  const [isReviewing, setReviewing] = useState(false)
  const field = (key: keyof typeof form) => ({ value: form[key], onValue: (value: string) => setForm((it) => ({ ...it, [key]: value })) })
  const countField = (key: keyof typeof form) => ({ ...field(key), placeholder: 'Default', error: countError(form[key]) })
  const lines = form.more.split('\n').filter((it) => it.trim() !== '')
  const moreError = lines.every((it) => /^\s*[^\s=]+\s*=/.test(it)) ? undefined : 'Write each line as name=value.'
  const configs = [
    ...[
      { name: 'min.insync.replicas', value: form.minIsr },
      { name: 'cleanup.policy', value: form.policy },
    ].filter((it) => it.value !== ''),
    ...lines.map((it) => ({ name: it.slice(0, it.indexOf('=')).trim(), value: it.slice(it.indexOf('=') + 1).trim() })),
  ]
  const body = { name: form.name.trim(), partitions: countOf(form.partitions), replicationFactor: countOf(form.replicas), configs }
  const isValid =
    body.name !== '' &&
    nameError(body.name) === undefined &&
    moreError === undefined &&
    ![form.partitions, form.replicas, form.minIsr].some(countError)
  const preview = (signal?: AbortSignal) =>
    api<TopicCreation>('POST', '/topics', { query: { dryRun: 'true' }, body, ...(signal && { signal }) })

  // Only the controller knows the defaults and the valid values, so the hint comes from a dry run.
  const [checked, setChecked] = useState<TopicCreation | Error>()
  useEffect(() => {
    if (!isValid) return setChecked(undefined)
    const abort = new AbortController()
    const show = (result: TopicCreation | Error): void => {
      if (!abort.signal.aborted) setChecked(result)
    }
    const timer = setTimeout(() => void preview(abort.signal).then(show, show), typingPauseMs)
    return () => {
      clearTimeout(timer)
      abort.abort()
    }
  }, [form])

  if (isReviewing) {
    return (
      <ConfirmDialog
        title={`Create topic ${body.name}`}
        confirmLabel="Create topic"
        preview={() => preview()}
        impact={(it) => (
          <>
            <Facts
              items={[
                ['Partitions', known(it.partitions, count)],
                ['Replication factor', known(it.replicationFactor, count)],
                ['Minimum ISR', known(it.minInsyncReplicas, count)],
              ]}
            />
            <Tolerance of={it} />
          </>
        )}
        apply={() => api('POST', '/topics', { body })}
        onDone={() => navigate(href(['topics', body.name]))}
        onClose={() => setReviewing(false)}
      />
    )
  }
  return (
    <FormDialog title="Create topic" isValid={isValid} onReview={() => setReviewing(true)} onClose={onClose}>
      <TextField
        label="Name"
        {...field('name')}
        error={nameError(body.name)}
        hint="Letters, digits, dots, underscores and hyphens."
        mono
        required
        autofocus
      />
      <div class="topic-counts">
        <TextField label="Partitions" {...countField('partitions')} />
        <TextField label="Replication factor" {...countField('replicas')} />
        <TextField label="Minimum ISR" {...countField('minIsr')} />
      </div>
      <SelectField label="Cleanup policy" {...field('policy')} options={policies} />
      <TextField
        label="More configuration"
        {...field('more')}
        placeholder="retention.ms=86400000"
        hint="One name=value per line."
        error={moreError}
        multiline
        mono
      />
      {checked instanceof Error ? (
        <Notice tone="bad">
          <Text value={checked.message} />
        </Notice>
      ) : (
        checked && <Tolerance of={checked} />
      )}
    </FormDialog>
  )
}

function Tolerance({ of: { replicationFactor, minInsyncReplicas, toleratedFailures } }: { readonly of: TopicCreation }) {
  if (toleratedFailures === null) return null
  const { writes, records } = toleratedFailures
  return (
    <Notice
      tone={writes > 0 && records > 0 ? 'ok' : 'warn'}
      title={`Replication factor ${replicationFactor}, minimum ISR ${minInsyncReplicas}.`}
    >
      {writes === 0
        ? 'Writes with acks=all stop when one broker is down.'
        : `Writes with acks=all continue with ${plural(writes, 'broker')} down.`}{' '}
      {records === 0
        ? 'An acknowledged record may have only one copy, so the loss of one disk can lose it.'
        : `Acknowledged records survive the loss of ${plural(records, 'disk')}.`}
    </Notice>
  )
}
