import { type Backoff, backoffMs } from '../../base/backoff.ts'
import type { Clock, Log, Timer } from '../../base/ports.ts'
import type { Millis, NodeId, Uuid } from '../../base/units.ts'
import { DIRECTORY_LOST } from '../../metadata/partition-image.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../protocol/errors.ts'
import type { AssignReplicasToDirsRequestDraft, AssignReplicasToDirsResponse } from '../../protocol/messages/assign-replicas-to-dirs.ts'
import { type ControllerChannel, NoControllerError } from '../channels/controller-channel.ts'

/** The directory of a replica. DIRECTORY_LOST means that the replica's data is gone. */
export interface DirectoryAssignment {
  readonly topicId: Uuid
  readonly partition: number
  readonly directory: Uuid
  /**
   * Sends the assignment again once it is accepted. Kafka's controller elects by the directories from before the request, so only the second
   * request gives a leader to a partition whose last in-sync replica was LOST.
   */
  readonly repeat?: boolean
}

/** The same limit as in Kafka's AssignmentsManager. */
const assignmentsPerRequestMax = 2_250
const requestTimeoutMs: Millis = 5_000
const retryBackoff: Backoff = { firstMs: 100, maxMs: 10_000 }

/** These errors mean that the replica is not assigned to this broker, so a retry is pointless. */
const obsoleteErrors: ReadonlySet<number> = new Set([
  ErrorCode.UNKNOWN_TOPIC_ID,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
])

/**
 * Reports the directory of each replica to the controller with AssignReplicasToDirs (org.apache.kafka.server.AssignmentsManager).
 *
 * Invariants:
 * - Only the latest assignment of a replica counts. It is retried until the controller accepts it or does not know the replica.
 * - One request is in flight at a time; new assignments are batched meanwhile.
 * - If an assignment is replaced while in flight, the newer one is sent afterwards.
 */
export class DirectoryAssignments {
  private readonly clock: Clock
  private readonly log: Log
  private readonly channel: Pick<ControllerChannel, 'request'>
  private readonly brokerId: NodeId
  private readonly brokerEpoch: () => number
  private readonly pending = new Map<string, DirectoryAssignment>()
  private sending = false
  private scheduled = false
  private failures = 0
  private timer: Timer | null = null
  private stopped = false

  constructor(
    ports: { readonly clock: Clock; readonly log: Log },
    channel: Pick<ControllerChannel, 'request'>,
    brokerId: NodeId,
    brokerEpoch: () => number,
  ) {
    this.clock = ports.clock
    this.log = ports.log
    this.channel = channel
    this.brokerId = brokerId
    this.brokerEpoch = brokerEpoch
  }

  report(assignment: DirectoryAssignment): void {
    const key = keyOf(assignment)
    if (this.pending.get(key)?.directory === assignment.directory) return
    this.pending.delete(key)
    this.pending.set(key, assignment)
    this.schedule()
  }

  /**
   * Assigns the replicas to LOST, and then to their directories again. The first request is never retried, because it has no epochs and
   * would apply to whatever state the partitions have by then. Resolves with the number of replicas that the controller accepted as LOST.
   * @throws NoControllerError
   */
  async reportLostBriefly(replicas: readonly DirectoryAssignment[]): Promise<number> {
    try {
      const response = await this.request(
        replicas.map((it) => ({ ...it, directory: DIRECTORY_LOST })),
        true,
      )
      return [...errorsOf(response).values()].filter((error) => error === ErrorCode.NONE).length
    } finally {
      for (const it of replicas) if (!this.pending.has(keyOf(it))) this.report({ ...it, repeat: true })
    }
  }

  /** Drops the pending assignment of a replica that has left this broker. */
  forget(topicId: Uuid, partition: number): void {
    this.pending.delete(keyOf({ topicId, partition }))
  }

  /** Whether the controller has yet to acknowledge an assignment to this directory. */
  hasPending(directory: Uuid): boolean {
    for (const it of this.pending.values()) if (it.directory === directory) return true
    return false
  }

  stop(): void {
    this.stopped = true
    this.timer?.cancel()
    this.timer = null
    this.pending.clear()
  }

  private schedule(): void {
    if (this.sending || this.scheduled || this.timer !== null || this.stopped) return
    this.scheduled = true
    this.clock.endOfIteration(() => {
      this.scheduled = false
      void this.drain()
    })
  }

  private async drain(): Promise<void> {
    if (this.sending) return
    this.sending = true
    let succeeded = true
    while (succeeded && this.pending.size > 0 && !this.stopped)
      succeeded = await this.send([...this.pending.values()].slice(0, assignmentsPerRequestMax))
    this.sending = false
    if (succeeded) this.failures = 0
    else this.retryLater()
  }

  private retryLater(): void {
    if (this.stopped) return
    const pause = backoffMs(retryBackoff, this.failures)
    this.failures += 1
    this.timer = this.clock.after(pause, () => {
      this.timer = null
      void this.drain()
    })
  }

  /** Returns false if part of the batch must be retried. */
  private async send(batch: readonly DirectoryAssignment[]): Promise<boolean> {
    let response: AssignReplicasToDirsResponse
    try {
      response = await this.request(batch, false)
    } catch (error) {
      if (!(error instanceof NoControllerError)) throw error
      return false
    }
    if (response.errorCode !== ErrorCode.NONE) {
      // Metadata versions before 3.7-IV2 do not store directories. Keep retrying, because the cluster may be upgraded.
      if (response.errorCode === ErrorCode.UNSUPPORTED_VERSION) return false
      this.log.write(
        'warn',
        'directories-refused',
        `The controller rejected AssignReplicasToDirs with ${errorName(response.errorCode)}; will retry`,
      )
      return false
    }
    const errors = errorsOf(response)
    return batch.map((it) => this.complete(it, errors.get(keyOf(it)) ?? ErrorCode.UNKNOWN_SERVER_ERROR)).every((completed) => completed)
  }

  private request(batch: readonly DirectoryAssignment[], once: boolean): Promise<AssignReplicasToDirsResponse> {
    return this.channel.request(apis.assignReplicasToDirs, apis.assignReplicasToDirs.versionMax, this.buildRequest(batch), {
      timeoutMs: requestTimeoutMs,
      errorOf: (it) => it.errorCode,
      once,
    })
  }

  private complete(assignment: DirectoryAssignment, error: number): boolean {
    const key = keyOf(assignment)
    if (error !== ErrorCode.NONE && !obsoleteErrors.has(error)) return false
    if (this.pending.get(key) !== assignment) return true
    this.pending.delete(key)
    if (assignment.repeat === true && error === ErrorCode.NONE) this.pending.set(key, { ...assignment, repeat: false })
    return true
  }

  private buildRequest(batch: readonly DirectoryAssignment[]): AssignReplicasToDirsRequestDraft {
    const byDirectory = Map.groupBy(batch, (it) => it.directory)
    return {
      brokerId: this.brokerId,
      brokerEpoch: this.brokerEpoch(),
      directories: [...byDirectory].map(([id, assignments]) => ({
        id,
        topics: [...Map.groupBy(assignments, (it) => it.topicId)].map(([topicId, list]) => ({
          topicId,
          partitions: list.map(({ partition }) => ({ partitionIndex: partition })),
        })),
      })),
    }
  }
}

function keyOf({ topicId, partition }: { readonly topicId: Uuid; readonly partition: number }): string {
  return `${topicId}:${partition}`
}

function errorsOf(response: AssignReplicasToDirsResponse): ReadonlyMap<string, number> {
  const errors = new Map<string, number>()
  for (const { topics } of response.directories) {
    for (const { topicId, partitions } of topics) {
      for (const { partitionIndex, errorCode } of partitions) errors.set(keyOf({ topicId, partition: partitionIndex }), errorCode)
    }
  }
  return errors
}
