import { useState } from 'preact/hooks'
import type { PartitionIncrease } from '../../../src/admin/http/api/topic-changes.ts'
import { api, apiPath } from '../../lib/api.ts'
import { count, plural } from '../../lib/format.ts'
import { ConfirmDialog, Notice, TextField } from '../../ui/index.ts'
import { FormDialog } from '../lists/form-dialog.tsx'

interface AddPartitionsProps {
  readonly topic: string
  readonly current: number
  readonly onDone: () => void
  readonly onClose: () => void
}

export function AddPartitions({ topic, current, onDone, onClose }: AddPartitionsProps) {
  const [text, setText] = useState(String(current + 1))
  const [isReviewing, setReviewing] = useState(false)
  const isValid = /^\d{1,9}$/.test(text) && Number(text) > current
  const send = (dryRun: boolean) =>
    api<PartitionIncrease>('POST', apiPath('topics', topic, 'partitions'), {
      query: { dryRun: String(dryRun) },
      body: { count: Number(text) },
    })
  if (!isReviewing) {
    return (
      <FormDialog title="Add partitions" isValid={isValid} onReview={() => setReviewing(true)} onClose={onClose}>
        <TextField
          label="New number of partitions"
          value={text}
          onValue={setText}
          hint={`The topic has ${plural(current, 'partition')}.`}
          error={isValid ? undefined : `Enter a number above ${current}. Partitions cannot be removed.`}
          autofocus
        />
      </FormDialog>
    )
  }
  return (
    <ConfirmDialog
      title={`Add partitions to ${topic}`}
      confirmLabel="Add partitions"
      preview={() => send(true)}
      impact={(it) => (
        <>
          <p>
            The topic grows from {count(it.previousCount)} to {plural(it.count, 'partition')}. Partitions cannot be removed.
          </p>
          <Notice tone="warn" title="Keys will map to other partitions.">
            With the default partitioner, about {Math.round(it.movedKeyShare * 100)}% of the keys move. Existing records stay in place, so
            consumers may read a key's new records before its old ones, and compaction does not remove the old ones.
          </Notice>
        </>
      )}
      apply={() => send(false)}
      onDone={onDone}
      onClose={onClose}
    />
  )
}
