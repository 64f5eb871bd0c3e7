import type { Log } from '../../base/ports.ts'
import type { Epoch, Millis, NodeId, Uuid } from '../../base/units.ts'
import type { CorruptLogError } from '../../log/outcomes.ts'
import { DIRECTORY_LOST, directoryOf, isInIsrOrElr, type PartitionImage } from '../../metadata/partition-image.ts'
import type { DirectoryAssignments } from '../log-dirs/directory-assignments.ts'

/** The properties of a replica that `CorruptReplicas` needs. */
export interface WatchedReplica {
  readonly name: string
  readonly topicId: Uuid
  readonly partition: number
  /** Stops fetching with the current log. */
  markCorrupt(): void
}

/** The next step for a corrupt replica. */
export type CorruptionStep = 'wait' | 'report-lost' | 'set-aside'

interface CorruptReplica {
  /** The leader epoch in which the replica was reported as LOST; null if it has not been. */
  reportedInEpoch: Epoch | null
  reportedAt: Millis
  /** Since when the metadata has shown the replica as LOST, outside the ISR and ELR; null if it does not. */
  lostSince: Millis | null
  hasLogged: boolean
}

/** A fetch is abandoned after this long (Kafka's default `request.timeout.ms`). A report without effect is repeated at the same interval. */
export const staleFetchMsMax: Millis = 30_000

/**
 * Handles replicas whose logs have become corrupt (S-5). The disk may have damaged more than was detected, so the whole log is discarded
 * and replicated again, which verifies the checksum of every batch.
 *
 *   healthy     --corruption is found-->                         waiting
 *   waiting     --other replicas have all committed records-->   reported as LOST
 *   reported    --it is the last ISR member after all-->         waiting (`directoryToReport` withdraws the report)
 *   reported    --the metadata shows it as LOST-->               set aside, with a new empty log
 *   set aside   --the new log catches up and joins the ISR-->    healthy (the metadata learns its directory again)
 *
 *  1. The files are touched only when the metadata shows the replica as LOST, outside the ISR and ELR, and with another leader. So the only
 *     copy of a record is never discarded. The last ISR member keeps serving its intact data and rejects reads of the rest.
 *  2. LOST is in the metadata log before the files change, and stays there until the replica joins the ISR. So neither a crash nor an
 *     election can turn an empty or partly replicated log into the leader (PartitionChangeBuilder never elects a LOST replica).
 *  3. The same metadata record moves leadership away from a corrupt leader and bumps the leader epoch. In the new epoch the replica fetches
 *     only with its new log, so no fetch from the old log can bring it into the ISR. A follower stops fetching as soon as corruption is
 *     found. Kafka's controller does not bump the epoch for a follower, which then waits `staleFetchMsMax` instead.
 *  4. The old files are set aside until the new log is complete, and then kept for a while (`SetAsideManager`).
 *
 * In KIP-858, LOST means that no directory has the replica, which matches this case. Truncating before the corrupt batch would replicate
 * less, but it would rely on the rest of a disk that has just returned bad data, and the shortened log could be mistaken for a complete
 * one.
 */
export class CorruptReplicas {
  private readonly replicas = new WeakMap<WatchedReplica, CorruptReplica>()
  private readonly brokerId: NodeId
  private readonly assignments: Pick<DirectoryAssignments, 'report'>
  private readonly log: Log
  /** The number of replicas found corrupt since startup. */
  found = 0

  constructor(brokerId: NodeId, assignments: Pick<DirectoryAssignments, 'report'>, log: Log) {
    this.brokerId = brokerId
    this.assignments = assignments
    this.log = log
  }

  isCorrupt(replica: WatchedReplica): boolean {
    return this.replicas.has(replica)
  }

  /** Records corruption in a replica. Returns true the first time; the caller should then call `nextStep` with the current metadata. */
  onCorruption(replica: WatchedReplica, error: CorruptLogError): boolean {
    if (this.replicas.has(replica)) return false
    this.found += 1
    this.replicas.set(replica, { reportedInEpoch: null, reportedAt: -Infinity, lostSince: null, hasLogged: false })
    this.log.write(
      'error',
      'replica-rotten',
      `Found corruption in ${replica.name} at offset ${error.validUntil}: ${error.message}`,
      corruptionFields(error),
    )
    replica.markCorrupt()
    return true
  }

  /** Returns the next step for a replica, given its current metadata, and reports the replica as LOST if that is the step. */
  nextStep(now: Millis, replica: WatchedReplica, state: PartitionImage): CorruptionStep {
    const found = this.replicas.get(replica)
    if (found === undefined) return 'wait'
    found.lostSince = isLost(state, this.brokerId) ? (found.lostSince ?? now) : null
    const step = stepFor(state, this.brokerId, found.reportedInEpoch)
    const isOverdue = found.reportedInEpoch !== null && now >= Math.max(found.reportedAt, found.lostSince ?? -Infinity) + staleFetchMsMax
    if (step === 'report-lost' && isOverdue && found.lostSince !== null) return 'set-aside'
    if (step === 'report-lost' && (isOverdue || found.reportedInEpoch !== state.leaderEpoch)) {
      found.reportedInEpoch = state.leaderEpoch
      found.reportedAt = now
      this.assignments.report({ topicId: replica.topicId, partition: replica.partition, directory: DIRECTORY_LOST })
    }
    if (step === 'wait' && !found.hasLogged) {
      found.hasLogged = true
      this.log.write('error', 'replica-irreplaceable', `${replica.name}: ${remedy}`)
    }
    return step
  }
}

const remedy =
  'No other replica is in sync, so the log is kept. Intact records are served; reads of corrupt records fail. Start a broker that has ' +
  'another replica. If there is none, delete the records up to the end of the corruption (odradek topic delete-records), or stop the broker and restore the file from a backup.'

export function corruptionFields(error: CorruptLogError): Readonly<Record<string, string | number>> {
  return { file: error.path, position: error.position, offset: error.validUntil, reason: error.reason }
}

/** `reportedInEpoch` is the leader epoch in which the replica was reported as LOST, or null. */
function stepFor(state: PartitionImage, broker: NodeId, reportedInEpoch: Epoch | null): CorruptionStep {
  if (state.isr.includes(broker)) return state.isr.length > 1 ? 'report-lost' : 'wait'
  if (state.leader < 0 || state.leader === broker) return 'wait'
  return isLost(state, broker) && reportedInEpoch !== null && state.leaderEpoch > reportedInEpoch ? 'set-aside' : 'report-lost'
}

function isLost(state: PartitionImage, broker: NodeId): boolean {
  return !isInIsrOrElr(state, broker) && directoryOf(state, broker) === DIRECTORY_LOST
}

/** The next step for a log that was too corrupt to open, and so was never served. */
export function stepForUnopened(state: PartitionImage, broker: NodeId): CorruptionStep {
  return !isInIsrOrElr(state, broker) && state.leader >= 0 && state.leader !== broker ? 'set-aside' : 'wait'
}
