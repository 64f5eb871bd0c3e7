import { type Backoff, backoffMs } from '../../base/backoff.ts'
import type { ContainedErrors } from '../../base/containment.ts'
import type { Clock, Timer } from '../../base/ports.ts'
import { TurnoverMap } from '../../base/turnover-map.ts'
import { type Epoch, type Millis, NO_EPOCH, NO_NODE, type NodeId } from '../../base/units.ts'
import { PeerError } from '../../network/client/peer.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { SHARE_STATE_TOPIC } from '../../protocol/internal-topics.ts'
import { failureReply, type ShareStateReply, type ShareStateRequest } from '../../coordinators/share/state/commands.ts'
import {
  coordinatorKeyOf,
  type SharePartitionKey,
  type StateInitialization,
  type StateWrite,
} from '../../coordinators/share/state/share-state.ts'
import type { StateVersion } from '../../coordinators/share/state/state-version.ts'
import { partitionOfKey } from '../../protocol/partition-of-key.ts'
import type { Persister } from '../coordinators/persister.ts'
import type { StateRequestBatch } from './state-requests.ts'
import type { LogEpochs } from '../../coordinators/share/state/log-epochs.ts'

export interface PersisterDeps {
  readonly clock: Clock
  readonly containedErrors: ContainedErrors
  readonly brokerId: NodeId
  image(): ClusterImage
  /** Starts creating `__share_group_state`. */
  createStateTopic(): void
  /** Sends the batch to a broker, which may be this one. Resolves with the replies in order. Rejects with PeerError. */
  send(brokerId: NodeId, batch: StateRequestBatch, timeoutMs: Millis): Promise<readonly ShareStateReply[]>
}

/** A call is not retried after this long. */
export const persisterTimeoutMs: Millis = 30_000
/** The backoff starts low because a new coordinator usually loads its partition within milliseconds. */
const retryBackoff: Backoff = { firstMs: 5, maxMs: 250 }

const retriableErrors: ReadonlySet<ErrorCode> = new Set([
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.REQUEST_TIMED_OUT,
])
const noCoordinator = unavailable(`its partition of ${SHARE_STATE_TOPIC} does not exist or has no leader`)
const stopped = unavailable('this broker is shutting down')

interface Call {
  readonly request: ShareStateRequest
  readonly deadline: Millis
  resolve(reply: ShareStateReply): void
}

/** The calls for one share-partition. The first one is ready to be sent, in flight, or waiting for a retry. */
interface Queue {
  readonly id: string
  readonly calls: Call[]
  failures: number
  /** The leader epoch of the state partition at the last attempt. */
  coordinatorEpoch: Epoch
}

interface Attempt {
  readonly queue: Queue
  readonly call: Call
}

/**
 * The persister that uses the share coordinators (Kafka's DefaultStatePersister and PersisterStateManager).
 *
 *  1. A share-partition has at most one request in flight, so its calls keep their order.
 *  2. The calls of one event-loop iteration share one request per remote coordinator, API and group.
 *  3. The metadata image names the coordinator. A failed call is retried after a backoff, or as soon as the image names a new leader.
 */
export class CoordinatorPersister implements Persister {
  private readonly deps: PersisterDeps
  /** By coordinator key. A queue exists while it has calls. */
  private readonly queues = new TurnoverMap<string, Queue>()
  private readonly retries = new Map<Queue, Timer>()
  /** The queues to send at the end of this iteration. */
  private ready: Queue[] = []
  private isStopped = false

  constructor(deps: PersisterDeps) {
    this.deps = deps
  }

  initialize(key: SharePartitionKey, state: StateInitialization): Promise<ShareStateReply> {
    return this.call({ api: 'initialize', key, state })
  }

  read(key: SharePartitionKey, leaderEpoch: Epoch, logEpochs?: LogEpochs): Promise<ShareStateReply> {
    return this.call({ api: 'read', key, leaderEpoch, logEpochs })
  }

  write(key: SharePartitionKey, write: StateWrite): Promise<ShareStateReply> {
    return this.call({ api: 'write', key, write })
  }

  delete(key: SharePartitionKey, version?: StateVersion): Promise<ShareStateReply> {
    return this.call({ api: 'delete', key, version })
  }

  readSummary(key: SharePartitionKey): Promise<ShareStateReply> {
    return this.call({ api: 'readSummary', key })
  }

  /** Call this after each change of the metadata image. */
  onMetadata(): void {
    for (const queue of this.retries.keys()) if (this.hasNewCoordinator(queue)) this.retryNow(queue)
  }

  /** Fails all pending and later calls with COORDINATOR_NOT_AVAILABLE. */
  stop(): void {
    this.isStopped = true
    for (const timer of this.retries.values()) timer.cancel()
    this.retries.clear()
    this.ready = []
    for (const { calls } of this.queues.values()) for (const call of calls) call.resolve(stopped)
    this.queues.clear()
  }

  private call(request: ShareStateRequest): Promise<ShareStateReply> {
    if (this.isStopped) return Promise.resolve(stopped)
    return new Promise((resolve) => {
      const { calls } = this.queueOf(coordinatorKeyOf(request.key))
      calls.push({ request, deadline: this.deps.clock.mono() + persisterTimeoutMs, resolve })
    })
  }

  private queueOf(id: string): Queue {
    const known = this.queues.get(id)
    if (known !== undefined) return known
    const queue: Queue = { id, calls: [], failures: 0, coordinatorEpoch: NO_EPOCH }
    this.queues.set(id, queue)
    this.markReady(queue)
    return queue
  }

  private markReady(queue: Queue): void {
    if (this.ready.push(queue) === 1) this.deps.clock.endOfIteration(() => this.sendReady())
  }

  private sendReady(): void {
    const { ready } = this
    this.ready = []
    const remote = new Map<string, (Attempt & { readonly leader: NodeId })[]>()
    for (const queue of ready) {
      const [call] = queue.calls
      if (call === undefined) continue
      const { leader, leaderEpoch } = this.coordinatorOf(queue)
      if (leaderEpoch !== queue.coordinatorEpoch) queue.failures = 0
      queue.coordinatorEpoch = leaderEpoch
      if (leaderEpoch === NO_EPOCH) this.deps.createStateTopic()
      if (leader === NO_NODE) this.complete({ queue, call }, noCoordinator)
      else if (leader === this.deps.brokerId) void this.send(leader, call, [{ queue, call }])
      else remote.getOrInsert(`${leader} ${call.request.api} ${call.request.key.groupId}`, []).push({ queue, call, leader })
    }
    for (const attempts of remote.values()) {
      const oldest = attempts.reduce((a, b) => (b.call.deadline < a.call.deadline ? b : a))
      void this.send(oldest.leader, oldest.call, attempts)
    }
  }

  /** `id` is a coordinator key. */
  coordinatorOf({ id }: Pick<Queue, 'id'>): { readonly leader: NodeId; readonly leaderEpoch: Epoch } {
    const partitions = this.deps.image().topics.byName(SHARE_STATE_TOPIC)?.partitions ?? []
    return partitions[partitionOfKey(id, partitions.length)] ?? { leader: NO_NODE, leaderEpoch: NO_EPOCH }
  }

  private hasNewCoordinator(queue: Queue): boolean {
    return this.coordinatorOf(queue).leaderEpoch !== queue.coordinatorEpoch
  }

  private async send(brokerId: NodeId, oldest: Call, attempts: readonly Attempt[]): Promise<void> {
    const { api, key } = oldest.request
    const timeoutMs = Math.max(retryBackoff.maxMs, oldest.deadline - this.deps.clock.mono())
    let replies: readonly ShareStateReply[] = []
    let failure = noCoordinator
    try {
      replies = await this.deps.send(brokerId, { api, groupId: key.groupId, requests: attempts.map((it) => it.call.request) }, timeoutMs)
    } catch (error) {
      failure = this.failureOf(brokerId, error)
    }
    if (!this.isStopped) attempts.forEach((attempt, index) => this.complete(attempt, replies[index] ?? failure))
  }

  private failureOf(brokerId: NodeId, error: unknown): ShareStateReply {
    if (error instanceof PeerError) return unavailable(`the request to broker ${brokerId} failed (${error.message})`)
    this.deps.containedErrors.report('coordinator', `Failed a request to the share coordinator on broker ${brokerId}`, error)
    return failureReply(ErrorCode.UNKNOWN_SERVER_ERROR, 'The request to the share coordinator failed unexpectedly.')
  }

  private complete({ queue, call }: Attempt, reply: ShareStateReply): void {
    const isRetriable = this.isRetriable(call.request.key, reply.errorCode)
    if (isRetriable && this.deps.clock.mono() < call.deadline) return this.scheduleRetry(queue)
    queue.calls.shift()
    if (queue.calls.length > 0) this.markReady(queue)
    else this.queues.delete(queue.id)
    const result = isRetriable ? failureReply(ErrorCode.COORDINATOR_NOT_AVAILABLE, reply.errorMessage ?? noCoordinator.errorMessage) : reply
    call.resolve(result)
  }

  private isRetriable({ topicId, partition }: SharePartitionKey, error: ErrorCode): boolean {
    if (error !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return retriableErrors.has(error)
    // If this broker knows the partition, one of the two brokers has outdated metadata.
    return this.deps.image().topics.byId(topicId)?.partitions[partition] !== undefined
  }

  private scheduleRetry(queue: Queue): void {
    if (this.hasNewCoordinator(queue)) return this.markReady(queue)
    const timer = this.deps.clock.after(backoffMs(retryBackoff, queue.failures), () => this.retryNow(queue))
    this.retries.set(queue, timer)
    queue.failures += 1
  }

  private retryNow(queue: Queue): void {
    this.retries.get(queue)?.cancel()
    this.retries.delete(queue)
    this.markReady(queue)
  }
}

function unavailable(reason: string): ShareStateReply {
  return failureReply(ErrorCode.COORDINATOR_NOT_AVAILABLE, `The share coordinator is not available: ${reason}.`)
}
