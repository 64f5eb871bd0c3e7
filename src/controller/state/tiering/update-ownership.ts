import {
  foreignClaims,
  hasLaterClaims,
  lastSequenceOf,
  type Ownership,
  ownershipKey,
  ownershipOf,
  parseOwnership,
  rivalClaim,
} from '../../../metadata/bucket-ownership.ts'
import { timelineOf, timelineResource } from '../../../metadata/timeline.ts'
import type { ControllerRequest, ControllerResponse } from '../commands.ts'
import { done, refused } from '../outcome.ts'
import type { ControllerState, RecordBatch } from '../state.ts'

type Request = ControllerRequest<'updateBucketOwnership'>

/** Each broker has at most one claim in progress. */
const pendingClaimsMax = 128
const configValueBytesMax = 32_767

/**
 * UpdateBucketOwnership (20050). The controller judges a broker's listing of the claims, because only its metadata is never behind that
 * listing. Every step can be repeated.
 *
 *   check       Records a rival.
 *   resume      The whole cluster has started, so it may be a copy of a stopped original. Records the broker's time.
 *   begin       Without a rival, numbers a new claim. The broker then writes it, and lists again.
 *   confirm     Without a rival, makes the claim part of this history.
 *   branch      The store has lost the claims, so later numbers of this branch may be in use. Starts a new branch.
 *   take-over   With a rival, starts a branch of a higher generation.
 *   discarded   The objects of the displaced histories are deleted.
 *   adopt       After a recovery of the metadata, takes back the lost claims from a broker's disk.
 */
export function updateBucketOwnership(
  state: ControllerState,
  request: Request,
  out: RecordBatch,
): ControllerResponse<'updateBucketOwnership'> {
  const before = ownershipOf(state.image)
  const after = afterStep(state, before, request)
  const value = JSON.stringify(after)
  if (after === null || Buffer.byteLength(value) > configValueBytesMax)
    return { ...refused('INVALID_REQUEST', 'The step is unknown, or its result is too large.'), ownership: '' }
  if (value !== JSON.stringify(before))
    out.add('config', { resourceType: timelineResource.type, resourceName: timelineResource.name, name: ownershipKey, value })
  return { ...done, ownership: value }
}

function afterStep(state: ControllerState, own: Ownership, { step, subject, listed }: Request): Ownership | null {
  const rival = rivalClaim(own, listed)
  const recoveries = timelineOf(state.image).generation
  if (rival !== undefined && step !== 'take-over') return { ...own, rival: rival.branch }
  switch (step) {
    case 'check':
      return own
    case 'resume':
      return /^\d{1,15}$/.test(subject) ? { ...own, resumedAt: Number(subject), resumedSequence: own.sequence } : null
    case 'begin':
      return withPending(own.branch === '' ? withNewBranch(state, own) : own, subject)
    case 'confirm':
      return withConfirmed({ ...own, recoveries }, subject)
    case 'branch':
      return subject === own.branch ? withRivalKept(withNewBranch(state, own)) : own
    case 'take-over': {
      if (rival === undefined) return own
      const kept = [...new Set(foreignClaims(own, listed).map((it) => it.branch))].map((branch) => ({ branch }))
      return { ...withNewBranch(state, own), generation: rival.generation + 1, rival: '', kept, resumedAt: -1 }
    }
    case 'discarded':
      return subject === own.branch ? { ...own, kept: [] } : own
    case 'adopt': {
      const stored = parseOwnership(subject)
      return stored.recoveries < recoveries && hasLaterClaims(stored, own) ? stored : own
    }
    default:
      return null
  }
}

function withNewBranch({ entropy }: ControllerState, own: Ownership): Ownership {
  const branch = Buffer.from(entropy.uuid(), 'base64url').toString('hex', 0, 8)
  const ancestors = own.branch === '' ? [] : [...own.ancestors, { branch: own.branch, sequence: own.sequence }]
  return { ...own, branch, sequence: 0, ancestors }
}

/** A rival whose claims were deleted still needs the shared segments. */
function withRivalKept(own: Ownership): Ownership {
  const { rival, kept } = own
  return rival === '' ? own : { ...own, kept: [...kept.filter((it) => it.branch !== rival), { branch: rival }] }
}

function withPending(own: Ownership, token: string): Ownership {
  const { generation, branch, pending } = own
  if (pending.some((it) => it.token === token)) return own
  const sequence = lastSequenceOf(own) + 1
  return { ...own, pending: [...pending, { generation, branch, sequence, token }].slice(-pendingClaimsMax) }
}

/** A claim also confirms the earlier ones of its branch. */
function withConfirmed(own: Ownership, token: string): Ownership {
  const claim = own.pending.find((it) => it.token === token && it.branch === own.branch)
  if (claim === undefined) return own
  const { branch, sequence } = claim
  return { ...own, sequence, rival: '', pending: own.pending.filter((it) => it.branch !== branch || it.sequence > sequence) }
}
