// The writes of a mirror's leader. The topic's state or its leader can change while the source's batches are on their way.
import type { Offset } from '../../base/units.ts'
import { refused } from '../../log/append-plan.ts'
import type { FollowerOutcome } from '../../log/outcomes.ts'
import { isFetching } from '../../metadata/mirrors.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { mirrorStateOf } from '../replicas/features/replica-features.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'

/** Appends a source's batches unchanged, up to the first one above the leader epoch. @throws DiskError, with nothing changed */
export function appendMirrored(hosted: HostedPartition, records: Buffer): FollowerOutcome {
  if (isCopying(hosted)) return hosted.appendUnchangedAsLeader(records)
  return refused(ErrorCode.NOT_LEADER_OR_FOLLOWER, `this broker does not mirror ${hosted.name}`)
}

/** Moves the empty log forward to the source's log start offset. @throws DiskError: ENOSPC with nothing changed */
export function startMirrorAt(hosted: HostedPartition, offset: Offset): void {
  if (isCopying(hosted)) hosted.startEmptyLogAt(offset)
}

function isCopying(hosted: HostedPartition): boolean {
  return hosted.isLeader && isFetching(mirrorStateOf(hosted))
}
