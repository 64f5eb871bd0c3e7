import { isHarmless, type RecordLoss } from '../../../src/admin/loss/record-loss.ts'
import { visible } from '../../lib/format.ts'
import { Notice } from '../../ui/index.ts'

/** The count of the records that a change destroys. Empty if there are none. */
export function LossNotice({ loss }: { readonly loss: RecordLoss }) {
  return isHarmless(loss) ? null : <Notice tone="bad">{visible(loss.message)}</Notice>
}
