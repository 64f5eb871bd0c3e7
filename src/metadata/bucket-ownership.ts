// Decides which history of a cluster may change the cluster's folder in the remote store (decision 0130). Pure.
import { type Claim, claimFields, isAhead, isInLineage, lineageFields, newestClaimFirst } from '../log/remote/lineage.ts'
import { parseStruct } from '../protocol/json-struct.ts'
import { int32, int64, string, type StructOf, structs } from '../protocol/schema.ts'
import type { ClusterImage } from './image.ts'
import { timelineResource } from './timeline.ts'

export const ownershipKey = 'odradek.remote.ownership'

const ownershipFields = {
  ...lineageFields,
  /** Claims that a broker may have written, but has not confirmed. */
  pending: structs('0+', claimFields),
  /** The branch of the history that owns the folder instead; empty if there is none. */
  rival: string('0+'),
  /** The histories that a take-over has displaced. Their objects stay until an operator discards them. */
  kept: structs('0+', { branch: string('0+') }),
  /** The generation of the metadata's timeline at the last confirmed claim. */
  recoveries: int32('0+'),
  /** When the cluster last started with no broker renewing the claim, or -1; and the last claim before that start. */
  resumedAt: int64('0+'),
  resumedSequence: int64('0+'),
}

export type Ownership = StructOf<typeof ownershipFields>

const unclaimed: Ownership = {
  generation: 0,
  branch: '',
  sequence: 0,
  ancestors: [],
  pending: [],
  rival: '',
  kept: [],
  recoveries: 0,
  resumedAt: -1,
  resumedSequence: 0,
}
const parsed = new WeakMap<ClusterImage, { readonly text: string; readonly ownership: Ownership }>()

export function ownershipOf(image: ClusterImage): Ownership {
  const text = image.configs.of(timelineResource.type, timelineResource.name).get(ownershipKey) ?? ''
  let found = parsed.get(image)
  if (found?.text !== text) parsed.set(image, (found = { text, ownership: parseOwnership(text) }))
  return found.ownership
}

/** A malformed value counts as no claim, so every claim in the store is a rival's. */
export function parseOwnership(text: string): Ownership {
  return (parseStruct(ownershipFields, text) as Ownership | null) ?? unclaimed
}

/** The number of the branch's latest claim, confirmed or not. */
export function lastSequenceOf(ownership: Ownership): number {
  return (ownership.pending.findLast((it) => it.branch === ownership.branch) ?? ownership).sequence
}

/** Whether `later` continues `earlier` with further claims, confirmed or not. */
export function hasLaterClaims(later: Ownership, earlier: Ownership): boolean {
  const hasSameLineage = later.branch === earlier.branch && later.sequence === earlier.sequence
  return hasSameLineage ? lastSequenceOf(later) > lastSequenceOf(earlier) : isAhead(later, earlier)
}

/** The claims of other histories, newest first. The ownership must be at least as recent as the listing. */
export function foreignClaims(ownership: Ownership, listed: readonly Claim[]): Claim[] {
  const isOwn = (claim: Claim) => isInLineage(ownership, claim) || ownership.pending.some((it) => it.token === claim.token)
  return listed.filter((it) => !isOwn(it)).sort(newestClaimFirst)
}

/** The claim of another history that no take-over has displaced. */
export function rivalClaim(ownership: Ownership, listed: readonly Claim[]): Claim | undefined {
  return foreignClaims(ownership, listed).find((it) => it.generation >= ownership.generation)
}
