/**
 * Decides which flush claim a starting broker inherits from its earlier runs (decision 0013). The controller trusts a claim that names the
 * broker's last registered incarnation, for every topic that the claim does not list.
 *
 * Promise: the broker claims only what every directory with logs confirms, and nothing after it has found damage. This survives a power
 * loss between the writes to two directories, a lost file, and a directory that missed a run or was restored from an earlier one. It cannot
 * detect a disk that ignores fsync, so the controller still compares the logs. Without a claim, an election reports a possible loss.
 */
import { assert } from '../../base/assert.ts'
import type { Uuid } from '../../base/units.ts'
import type { FlushClaim } from '../../protocol/log-end-fields.ts'

/** Limits the ids of starts that never learned whether their registration was committed. */
const incarnationsMax = 32

export interface ClaimedDirectory {
  /** The content of the directory's file. Null if the file is missing or corrupt, and without incarnations if it cannot be read. */
  readonly claim: FlushClaim | null
  /** Includes logs that have not opened yet. */
  readonly hasLogs: boolean
}

export interface ClaimFacts {
  /** The online log directories. An offline one serves no log. */
  readonly directories: readonly ClaimedDirectory[]
  /** This start has found lost records, or a directory that is a copy. */
  readonly isDamaged: boolean
}

export type Inheritance =
  /** No directory has a claim, as on a broker without durable topics. */
  | { readonly kind: 'no-files' }
  /** Records are lost, although they may have been fsynced. */
  | { readonly kind: 'damaged' }
  /** A directory has logs but no claim, so nothing shows how its records were written. */
  | { readonly kind: 'unclaimed-logs' }
  /** No incarnation is in all files, so a directory has missed a run or its file cannot be read. */
  | { readonly kind: 'different-runs' }
  /** All directories with logs confirm `claim`. */
  | { readonly kind: 'confirmed'; readonly claim: FlushClaim }

export function inheritClaim(facts: ClaimFacts): Inheritance {
  const inheritance = classify(facts)
  assertPromise(facts, inheritance)
  return inheritance
}

function classify({ directories, isDamaged }: ClaimFacts): Inheritance {
  const claims = directories.flatMap((it) => it.claim ?? [])
  const [first] = claims
  if (first === undefined) return { kind: 'no-files' }
  if (isDamaged) return { kind: 'damaged' }
  // A directory without logs, such as a new disk, has no records that a claim could be wrong about.
  if (directories.some((it) => it.hasLogs && it.claim === null)) return { kind: 'unclaimed-logs' }

  // A file is evidence only for its own directory. So an incarnation needs all files, and one file suffices to make a topic an exception.
  const incarnationIds = first.incarnationIds.filter((id) => claims.every((it) => it.incarnationIds.includes(id)))
  if (incarnationIds.length === 0) return { kind: 'different-runs' }
  const unflushedTopicIds = [...new Set(claims.flatMap((it) => it.unflushedTopicIds))].sort()
  return { kind: 'confirmed', claim: { incarnationIds, unflushedTopicIds } }
}

/**
 * The claim to store before `incarnationId` registers. The broker may crash without learning whether the registration was committed, so
 * the earlier ids stay. A long list keeps the first id, which is known to have registered, and the latest ones.
 */
export function withIncarnation({ incarnationIds, unflushedTopicIds }: FlushClaim, incarnationId: Uuid): FlushClaim {
  const kept = incarnationIds.toSpliced(1, incarnationIds.length - incarnationsMax)
  return { incarnationIds: [...kept, incarnationId], unflushedTopicIds }
}

export function assertPromise({ directories, isDamaged }: ClaimFacts, inheritance: Inheritance): void {
  if (inheritance.kind !== 'confirmed') return
  const inherited = inheritance.claim
  assert(!isDamaged, 'a broker that has lost records kept its flush claim')
  const exceptions = new Set(inherited.unflushedTopicIds)
  for (const { claim } of directories.filter((it) => it.hasLogs)) {
    assert(claim !== null, 'the flush claim covers a directory without one')
    for (const id of inherited.incarnationIds)
      assert(claim.incarnationIds.includes(id), 'the flush claim names a run that a directory missed')
    for (const id of claim.unflushedTopicIds) assert(exceptions.has(id), 'the flush claim covers a topic that a directory excludes')
  }
}
