import { useState } from 'preact/hooks'
import type { CopyImpact, ProducedRecord } from '../../../src/admin/http/api/records.ts'
import { api, apiPath } from '../../lib/api.ts'
import { bytes } from '../../lib/format.ts'
import { Checkbox, ConfirmDialog, Notice, Text, TextField } from '../../ui/index.ts'
import { FormDialog } from '../lists/form-dialog.tsx'
import { transactionTexts } from './transaction.tsx'

interface Props {
  readonly topic: string
  readonly partition: string
  readonly offset: string
  readonly onCopied: (record: ProducedRecord, topic: string) => void
  readonly onClose: () => void
}

/** The node reads the record again, so the copy does not depend on the excerpt that the page shows. */
export function CopyDialog({ topic, partition, offset, onCopied, onClose }: Props) {
  const [target, setTarget] = useState(topic)
  const [chosen, setChosen] = useState('')
  const [keepTimestamp, setKeepTimestamp] = useState(false)
  const [isReviewing, setReviewing] = useState(false)
  const path = apiPath('topics', topic, 'partitions', partition, 'records', offset, 'copy')
  const body = { topic: target, partition: chosen === '' ? undefined : Number(chosen), keepTimestamp }
  // The confirmation covers an uncommitted record only if it has shown the warning.
  const isCommitted = (it: CopyImpact): boolean => (it.transaction ?? 'committed') === 'committed'
  const anyRecord = { ...body, isolationLevel: 'read_uncommitted' }
  const verb = target === topic ? 'Replay' : 'Copy'
  return (
    <>
      <FormDialog title="Replay or copy the record" isValid={target !== ''} onReview={() => setReviewing(true)} onClose={onClose}>
        <TextField label="To topic" value={target} onValue={setTarget} hint="The topic must exist." mono autofocus />
        <TextField
          label="To partition"
          type="number"
          value={chosen}
          onValue={setChosen}
          placeholder={target === topic ? partition : 'By key'}
        />
        <Checkbox label="Keep the original timestamp" checked={keepTimestamp} onValue={setKeepTimestamp} />
      </FormDialog>
      {isReviewing && (
        <ConfirmDialog<CopyImpact>
          title={`${verb} this record?`}
          confirmLabel={`${verb} record`}
          preview={() => api('POST', path, { query: { dryRun: true }, body: anyRecord })}
          impact={(it) => (
            <>
              <p>
                Appends {bytes(it.sizeBytes)} to {it.partition === null ? 'one partition' : `partition ${it.partition}`} of{' '}
                <Text value={target} />: the key, value and headers as they are stored. The copy cannot be withdrawn.
                {it.hasKey &&
                  ` If the topic is compacted, it ${it.isTombstone ? 'deletes' : 'replaces'} the partition's current value for this key.`}
                {keepTimestamp && ' Retention counts from the original timestamp.'}
              </p>
              {it.transaction !== undefined && it.transaction !== 'committed' && (
                <Notice tone="warn">{transactionTexts[it.transaction]} All consumers receive the copy.</Notice>
              )}
            </>
          )}
          unknownOutcome="The record may have been written."
          apply={async (it) => onCopied(await api<ProducedRecord>('POST', path, { body: isCommitted(it) ? body : anyRecord }), target)}
          onClose={() => setReviewing(false)}
        />
      )}
    </>
  )
}
