// Checks the promise of `agreed-limits.ts` on its result, without sharing any of its code.
import { assert } from '../../base/assert.ts'
import type { Poll, RetentionLimits } from './agreed-limits.ts'

export function assertMostAgree({ isr, votes }: Poll, agreed: RetentionLimits): void {
  const ofIsr = isr.map((id) => votes.get(id)).filter((vote) => vote !== 'unable')
  const isAllowed = (allows: (vote: RetentionLimits) => boolean): boolean =>
    ofIsr.length === 0 || ofIsr.filter((vote) => typeof vote === 'object' && allows(vote)).length * 2 > ofIsr.length

  const allowsAge = (vote: RetentionLimits): boolean =>
    vote.retentionMs >= 0 && vote.now - vote.retentionMs >= agreed.now - agreed.retentionMs
  assert(agreed.retentionMs < 0 || isAllowed(allowsAge), 'retention.ms would delete records that most of the ISR keeps')

  const allowsSize = (vote: RetentionLimits): boolean => vote.retentionBytes >= 0 && vote.retentionBytes <= agreed.retentionBytes
  assert(agreed.retentionBytes < 0 || isAllowed(allowsSize), 'retention.bytes would delete records that most of the ISR keeps')
}
