import type { ScanUpdate } from '../../../src/admin/records/scan-update.ts'
import type { TransactionState } from '../../../src/client/records/topic-record.ts'
import { plural } from '../../lib/format.ts'
import { Badge, Notice } from '../../ui/index.ts'

export const transactionTexts: Readonly<Record<TransactionState, string>> = {
  committed: 'The transaction was committed.',
  aborted: 'The transaction was aborted. Consumers with read_committed never receive this record.',
  open: 'The transaction was open when this record was read. It may still be aborted.',
  unknown: 'The result of the transaction was not found. It may have been aborted.',
}

const labels = { aborted: 'aborted', open: 'open transaction', unknown: 'result unknown' }

/** Marks a record that a consumer with read_committed may not receive. */
export function TransactionBadge({ state }: { state: TransactionState | undefined }) {
  if (state === undefined || state === 'committed') return null
  return (
    <>
      <Badge tone={state === 'aborted' ? 'bad' : 'warn'} title={transactionTexts[state]}>
        {labels[state]}
      </Badge>{' '}
    </>
  )
}

export function WithheldNotice({ update, allRecordsHref }: { update: ScanUpdate | null; allRecordsHref: string }) {
  const offsets = update?.offsetsWithheld ?? 0
  if (offsets === 0) return null
  return (
    <Notice actions={<a href={allRecordsHref}>Show all records</a>}>
      An open transaction withholds {plural(offsets, 'offset')}, including any committed records behind it.
    </Notice>
  )
}
