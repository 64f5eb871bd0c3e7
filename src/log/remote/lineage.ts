// The identity of a cluster's history in the remote store: a path of numbered claims through a tree of branches (decision 0130).
import { int32, int64, string, type StructOf, structs } from '../../protocol/schema.ts'

const stampFields = { branch: string('0+'), sequence: int64('0+') }
export const claimFields = { generation: int32('0+'), ...stampFields, token: string('0+') }
export const lineageFields = {
  /** Rises with each take-over. */
  generation: int32('0+'),
  /** The current branch, and its last confirmed claim or 0. */
  ...stampFields,
  /** The earlier branches, each with the last claim that belongs to this history. */
  ancestors: structs('0+', stampFields),
}

/** Names a claim. Only one history confirms it. */
export type Stamp = StructOf<typeof stampFields>
export type Claim = StructOf<typeof claimFields>
export type Lineage = StructOf<typeof lineageFields>

export function isInLineage(lineage: Lineage, { branch, sequence }: Stamp): boolean {
  const last = lineage.branch === branch ? lineage : lineage.ancestors.find((it) => it.branch === branch)
  return last !== undefined && sequence <= last.sequence
}

export function newestClaimFirst(a: Claim, b: Claim): number {
  return b.generation - a.generation || b.sequence - a.sequence
}

/** Whether `later` continues `earlier` with further claims. */
export function isAhead(later: Lineage, earlier: Lineage): boolean {
  if (later.branch === earlier.branch) return later.sequence > earlier.sequence
  return earlier.branch === '' || isInLineage(later, earlier)
}
