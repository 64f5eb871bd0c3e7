import type { RequestContext } from '../commands.ts'
import { type Outcome, refused } from '../outcome.ts'

/** Charges the partitions that a valid change creates or deletes to `controller_mutation_rate`. Null if the change may proceed. */
export function chargeMutations({ mutationQuota }: RequestContext, partitions: number): Outcome | null {
  if (mutationQuota === undefined || mutationQuota.admitMutations(partitions)) return null
  return refused('THROTTLING_QUOTA_EXCEEDED', 'The throttling quota has been exceeded.')
}
