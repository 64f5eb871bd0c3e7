import { useState } from 'preact/hooks'
import type { GroupDeletion } from '../../../src/admin/http/api/groups.ts'
import { api, apiPath } from '../../lib/api.ts'
import { plural } from '../../lib/format.ts'
import { SelectField, Text } from '../../ui/index.ts'
import { ConfirmLoss } from '../lists/confirm-loss.tsx'
import { FormDialog } from '../lists/form-dialog.tsx'
import type { OffsetsDialogProps } from './reset-offsets.tsx'

export function DeleteOffsets({ groupId, topics, onDone, onClose }: OffsetsDialogProps) {
  const [topic, setTopic] = useState(topics[0] ?? '')
  const [isReviewing, setReviewing] = useState(false)
  const send = (dryRun: boolean, bound?: string) =>
    api<GroupDeletion>('DELETE', apiPath('groups', groupId, 'offsets', topic), { query: { dryRun, bound } })
  return isReviewing ? (
    <ConfirmLoss
      title="Remove offsets"
      confirmLabel="Remove offsets"
      danger
      preview={() => send(true)}
      impact={(it) => (
        <p>
          This deletes the group's {plural(it.offsetCount, 'offset')} in <Text value={topic} />. The topic and its records stay.
        </p>
      )}
      apply={(_preview, bound) => send(false, bound)}
      onDone={onDone}
      onClose={onClose}
    />
  ) : (
    <FormDialog title="Remove offsets" isValid={topic !== ''} onReview={() => setReviewing(true)} onClose={onClose}>
      <SelectField
        label="Topic that no member reads"
        value={topic}
        onValue={setTopic}
        options={topics.map((it) => ({ value: it, label: it }))}
      />
    </FormDialog>
  )
}
