import { type Backoff, backoffMs } from '../../base/backoff.ts'
import { type Millis, type NodeId, partitionName, type TopicPartition } from '../../base/units.ts'
import { Connections, type Endpoint, type RequestBody } from './connections.ts'
import { type Dialer, withDialer } from './dialer.ts'
import type { PeerPorts } from './peer.ts'
import { plaintext } from '../../config/plaintext.ts'
import type { Api } from '../../protocol/apis.ts'
import { clientApis } from '../../protocol/client-apis.ts'
import { ErrorCode, isRetriable } from '../../protocol/errors.ts'
import { isFromIsolatedBroker } from '../../protocol/isolated-broker.ts'
import type { MetadataResponse } from '../../protocol/messages/metadata.ts'
import type { Message, Schema, Tagged } from '../../protocol/schema.ts'
import { AdminError, brokerError, check, hasCode, isBrokerUnavailable } from './admin-error.ts'
import { bootstrapTimeoutMs, type ClusterView } from './cluster-view.ts'
import { type CoordinatorKey, lookUpCoordinator, lookupError } from './coordinator-lookup.ts'
import { Reachability, type ReachabilityOptions } from './reachability.ts'
import { Router } from './router.ts'

export type { Endpoint } from './connections.ts'

export interface AdminClientOptions extends ReachabilityOptions {
  /** Some brokers of the cluster, or some controllers for the APIs that controllers serve. */
  readonly bootstrap: readonly Endpoint[]
  /** A dialer for `security` that several clients share. By default, the client has its own. */
  readonly dialer?: Dialer
  readonly clientId?: string
  /** The console passes `browserAddressTag`, which brokers write to the audit trail. */
  readonly headerTags?: Tagged | undefined
  /** The time for one request, including its retries. */
  readonly timeoutMs: Millis
  /** A fixed pause between attempts, instead of one that doubles. */
  readonly retryBackoffMs?: Millis
  /** For a client that may be idle for long. See `ClientRequestOptions`. */
  readonly isMonitored?: boolean
  /** Called with a message for the user when the client moves to another cluster. */
  readonly onClusterChanged?: (message: string) => void
  /** Aborting closes the client. */
  readonly signal?: AbortSignal
}

export interface RetryOptions {
  /** Replaces the client's timeout. */
  readonly timeoutMs?: Millis
  /** False makes a single attempt, for a caller that can do without an unreachable node. */
  readonly retry?: boolean
}

export interface SendOptions<Response> extends RetryOptions {
  readonly versionMax?: number
  /** Requests with another name use another connection, so that they do not wait behind a long poll. */
  readonly connection?: string
  /** The response's error codes. If one is transient, the request is sent again; at the timeout, the last response is returned. */
  readonly errorCodes?: (response: Response) => readonly number[]
}

/** It may change the body that it passes to `send`, which includes the retries. */
export type RequestWrapper = <Req extends Schema, Res extends Schema>(
  api: Api<Req, Res>,
  body: RequestBody<Req>,
  send: (body: RequestBody<Req>) => Promise<Message<Res>>,
) => Promise<Message<Res>>

export interface PartitionResult extends TopicPartition {
  readonly errorCode: number
  /** The cause of NETWORK_EXCEPTION. */
  readonly networkError?: AdminError
}

const dialTimeoutMs: Millis = 4_000
const retryBackoff: Backoff = { firstMs: 25, maxMs: 500 }
/** A broker gets this share of a timeout, so that its own timeout error arrives before the client gives up. */
const brokerTimeoutShare = 0.9
/** A TLS handshake gets this share of a bootstrap server's time, so that the error names the handshake. */
const handshakeShare = 0.9
export const controllerEndpointType = 2

/** Retriable for a producer, but final for an administrator. */
const finalCodes: ReadonlySet<number> = new Set([
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.UNKNOWN_TOPIC_ID,
  ErrorCode.ELECTION_NOT_NEEDED,
  ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE,
  ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE,
  ErrorCode.CORRUPT_MESSAGE,
])

export function isTransient(code: number): boolean {
  return isRetriable(code) && !finalCodes.has(code)
}

/**
 * Routes requests to the nodes of one cluster, as one user. Methods reject with AdminError.
 *
 * new → bootstrapped (a bootstrap server has responded) → closed. Until it is bootstrapped, a call tries every bootstrap server once, in
 * parallel, so a wrong address or password fails at once. Afterwards, a call retries lost connections until its timeout, because the cluster
 * is known to exist. A request may therefore be executed twice.
 */
export class AdminClient {
  /** With the dialer for this client's TLS and SASL settings. */
  readonly ports: PeerPorts
  readonly options: AdminClientOptions
  /** Shared with the ClusterViews of this client, so that `close` ends their requests too. */
  readonly connections: Connections
  readonly reachability: Reachability
  /** Applies to each call of `toController`. */
  wrapControllerRequest: RequestWrapper | null = null
  private readonly sleepers = new Set<() => void>()
  private readonly router = new Router(this)
  private isClosed = false

  constructor(ports: PeerPorts, options: AdminClientOptions) {
    this.ports = options.dialer === undefined ? withDialer(ports, options.security ?? plaintext) : { ...ports, dialer: options.dialer }
    this.options = options
    const { clientId = 'odradek-admin', headerTags } = options
    const handshakeWaitMs = Math.floor(handshakeShare * bootstrapTimeoutMs(options.timeoutMs))
    const connectionOptions = { clientId, headerTags, dialTimeoutMs, handshakeWaitMs, isPooled: options.isMonitored }
    this.reachability = new Reachability(ports.clock, options)
    this.connections = new Connections(this.ports, connectionOptions, this.reachability)
    options.signal?.addEventListener('abort', this.close)
    if (options.signal?.aborted === true) this.close()
  }

  /** The value for the `timeoutMs` field of a request. */
  get brokerTimeoutMs(): Millis {
    return Math.ceil(this.options.timeoutMs * brokerTimeoutShare)
  }

  /** The brokers of the latest Metadata response. */
  get knownBrokers(): ReadonlyMap<NodeId, Endpoint> {
    return this.router.brokers
  }

  /** Null until a broker has responded. */
  get clusterId(): string | null {
    return this.router.clusterId
  }

  /**
   * A client with connections of its own, and without this one's signal. It starts in this client's cluster, because the bootstrap servers
   * may since have died or lead elsewhere.
   */
  fork(signal?: AbortSignal): AdminClient {
    const { signal: _signal, ...options } = this.options
    const forked = new AdminClient(this.ports, { ...options, ...(signal && { signal }) })
    forked.router.startFrom(this.router)
    return forked
  }

  /** When `view` moves to another cluster, this client moves too, and reports it. */
  follow(view: ClusterView): void {
    this.router.follow(view)
  }

  /** From now on, this client moves to another cluster exactly when `view` does. */
  useView(view: ClusterView): void {
    this.router.useView(view)
  }

  randomUuid(): string {
    return this.ports.entropy.uuid()
  }

  /** Pending and later calls reject with CANCELLED. */
  readonly close = (): void => {
    this.isClosed = true
    this.options.signal?.removeEventListener('abort', this.close)
    if (this.options.dialer === undefined) this.ports.dialer?.keepNoSpares()
    this.connections.close()
    this.reachability.close()
    for (const wake of this.sleepers) wake()
  }

  /** Rejects with CANCELLED as soon as the client is closed. */
  async sleep(delayMs: Millis): Promise<void> {
    if (!this.isClosed) {
      await new Promise<void>((resolve) => {
        const wake = (): void => {
          timer.cancel()
          this.sleepers.delete(wake)
          resolve()
        }
        const timer = this.ports.clock.after(delayMs, wake)
        this.sleepers.add(wake)
      })
    }
    if (this.isClosed) throw new AdminError('CANCELLED', 'The operation was cancelled.')
  }

  /** The highest version of the API that both sides support, or undefined. */
  version(api: Api): Promise<number | undefined> {
    return this.retrying({}, (timeoutMs) => this.router.version(api, timeoutMs))
  }

  /** Null requests all topics. Never creates a topic. The caller checks each topic's error code. */
  async metadata(topics: readonly string[] | null, options: RetryOptions = {}, tags: Tagged = {}): Promise<MetadataResponse> {
    const body = { topics: topics?.map((name) => ({ name })) ?? null, allowAutoTopicCreation: false, ...tags }
    const response = await this.toAny(clientApis.metadata, body, options)
    const hasMoved = isFromIsolatedBroker(response) && (await this.router.leaveIsolatedBroker(response))
    return this.router.rememberBrokers(hasMoved ? await this.toAny(clientApis.metadata, body, options) : response)
  }

  toAny<Req extends Schema, Res extends Schema>(
    api: Api<Req, Res>,
    body: RequestBody<Req>,
    options: SendOptions<Message<Res>> = {},
  ): Promise<Message<Res>> {
    return this.exchange(options, (timeoutMs) => this.router.toAny(api, body, { ...options, timeoutMs }))
  }

  /** Rejects with BROKER_NOT_AVAILABLE, without a retry, if the broker is fenced or unknown. */
  toBroker<Req extends Schema, Res extends Schema>(
    id: NodeId,
    api: Api<Req, Res>,
    body: RequestBody<Req>,
    options: SendOptions<Message<Res>> = {},
  ): Promise<Message<Res>> {
    return this.exchange(options, async (timeoutMs, isRetry) => {
      await this.router.anyNode()
      if (isRetry || !this.router.brokers.has(id)) await this.metadata([], { timeoutMs })
      const endpoint = this.router.brokers.get(id)
      if (endpoint === undefined) throw new AdminError('BROKER_NOT_AVAILABLE', `Broker ${id} is offline or does not exist.`)
      return this.toAdvertised(endpoint, api, body, { ...options, timeoutMs })
    })
  }

  /** Rejects unless the broker responds to one small request in time. */
  async probe(id: NodeId, timeoutMs: Millis): Promise<void> {
    await this.toBroker(id, clientApis.metadata, { topics: [] }, { retry: false, timeoutMs })
  }

  /** Sends to the broker with this id; or to the controller with this id, if bootstrapped from controllers. */
  async toNode<Req extends Schema, Res extends Schema>(
    id: NodeId,
    api: Api<Req, Res>,
    body: RequestBody<Req>,
    options: SendOptions<Message<Res>> = {},
  ): Promise<Message<Res>> {
    if (this.router.brokers.size > 0 || (await this.version(clientApis.metadata)) !== undefined)
      return this.toBroker(id, api, body, options)
    const response = await this.toAny(clientApis.describeCluster, {
      endpointType: controllerEndpointType,
      includeClusterAuthorizedOperations: false,
    })
    check(response.errorCode, `find controller ${id}`, response.errorMessage)
    const endpoint = response.brokers.find((it) => it.brokerId === id)
    if (endpoint === undefined) throw new AdminError('BROKER_NOT_AVAILABLE', `Controller ${id} is not registered.`)
    return this.toEndpoint(endpoint, api, body, options)
  }

  /** Sends to the node at this address, whatever the cluster knows about it. Does not use the bootstrap servers. */
  toEndpoint<Req extends Schema, Res extends Schema>(
    endpoint: Endpoint,
    api: Api<Req, Res>,
    body: RequestBody<Req>,
    options: SendOptions<Message<Res>> = {},
  ): Promise<Message<Res>> {
    return this.exchange(options, (timeoutMs) => this.router.toAddress(endpoint, api, body, { ...options, timeoutMs }))
  }

  /** Sends to the broker that Metadata names, which forwards the request; or to the active controller, if bootstrapped from controllers. */
  toController<Req extends Schema, Res extends Schema>(
    api: Api<Req, Res>,
    body: RequestBody<Req>,
    options: SendOptions<Message<Res>> = {},
  ): Promise<Message<Res>> {
    const send = (own: RequestBody<Req>): Promise<Message<Res>> =>
      this.exchange(options, async (timeoutMs) => {
        const attempt = { ...options, timeoutMs }
        const endpoint = await this.findController(timeoutMs)
        return this.toAdvertised(endpoint, api, own, attempt).catch((error: unknown) => {
          if (!hasCode(error, 'UNREACHABLE', 'AUTHENTICATION_FAILED') || this.router.brokers.size === 0) throw error
          // The named broker may be down and not yet fenced, or its certificate may have expired. Every KRaft broker forwards.
          return this.router.toAny(api, own, attempt)
        })
      })
    return this.wrapControllerRequest?.(api, body, send) ?? send(body)
  }

  /** Pass `errorCodes`, so that the request follows a coordinator that has moved. */
  toCoordinator<Req extends Schema, Res extends Schema>(
    key: CoordinatorKey,
    api: Api<Req, Res>,
    body: RequestBody<Req>,
    options: SendOptions<Message<Res>> = {},
  ): Promise<Message<Res>> {
    return this.exchange(options, async (timeoutMs) =>
      this.toAdvertised(await this.findCoordinator(key, timeoutMs), api, body, { ...options, timeoutMs }),
    )
  }

  /**
   * Calls `send` once per leader, in parallel, with that leader's partitions; `send` passes `attempt` on to `toBroker`. Partitions with a
   * transient error are sent again. Returns one result per partition, in order: the last one of `send`, or only an error code. A partition
   * without a leader is retried unless `waitForLeaders` is false.
   */
  async toLeaders<P extends TopicPartition, R extends PartitionResult>(
    partitions: readonly P[],
    send: (leader: NodeId, partitions: readonly P[], attempt: RetryOptions) => Promise<readonly R[]>,
    options: RetryOptions & { readonly waitForLeaders?: boolean } = {},
  ): Promise<(R | PartitionResult)[]> {
    const results = new Map<string, R | PartitionResult>()
    const failure = ({ topic, partition }: P, errorCode: number): PartitionResult => ({ topic, partition, errorCode })
    const record = (result: R | PartitionResult): void => void results.set(partitionName(result.topic, result.partition), result)
    const resultOf = (at: P) => results.get(partitionName(at.topic, at.partition)) ?? failure(at, ErrorCode.UNKNOWN_SERVER_ERROR)
    const isPending = (code: number) => isTransient(code) && (options.waitForLeaders !== false || code !== ErrorCode.LEADER_NOT_AVAILABLE)
    let pending = partitions
    const attempt = async (timeoutMs: Millis): Promise<void> => {
      const { topics } = await this.metadata([...new Set(pending.map((it) => it.topic))], { timeoutMs })
      const topicErrors = new Map(topics.map((it) => [it.name, it.errorCode]))
      const leaders = new Map(
        topics.flatMap(({ name, partitions: all }) =>
          all.map((it) => [partitionName(name ?? '', it.partitionIndex), it.leaderId] as const),
        ),
      )
      const byLeader = new Map<NodeId, P[]>()
      for (const at of pending) {
        const leader = leaders.get(partitionName(at.topic, at.partition))
        if (leader === undefined) record(failure(at, topicErrors.get(at.topic) || ErrorCode.UNKNOWN_TOPIC_OR_PARTITION))
        else if (leader < 0) record(failure(at, ErrorCode.LEADER_NOT_AVAILABLE))
        else byLeader.getOrInsert(leader, []).push(at)
      }
      const sendTo = async ([leader, own]: [NodeId, P[]]): Promise<void> => {
        const needed = options.retry === false ? undefined : this.router.brokers.get(leader)
        try {
          const sent = send(leader, own, { timeoutMs, retry: false })
          for (const result of await this.reachability.watch(needed === undefined ? [] : [needed], sent)) record(result)
        } catch (error) {
          if (!isBrokerUnavailable(error)) throw error
          for (const at of own) record({ ...failure(at, ErrorCode.NETWORK_EXCEPTION), networkError: error })
        }
      }
      await Promise.all([...byLeader].map(sendTo))
      // The metadata has these partitions, so a leader that does not know one has yet to apply its creation.
      const isEarly = (at: P) =>
        resultOf(at).errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION && leaders.has(partitionName(at.topic, at.partition))
      pending = pending.filter((at) => isPending(resultOf(at).errorCode) || isEarly(at))
    }
    if (pending.length > 0) await this.retrying(options, attempt, () => pending.length > 0)
    return partitions.map(resultOf)
  }

  /** Repeats `attempt` after a lost connection, and while `isPending` holds for its result. At the timeout, the last outcome stands. */
  async retrying<T>(
    options: RetryOptions,
    attempt: (remainingMs: Millis, isRetry: boolean) => Promise<T>,
    isPending: (result: T) => boolean = () => false,
  ): Promise<T> {
    const { clock } = this.ports
    const deadline = clock.mono() + (options.timeoutMs ?? this.options.timeoutMs)
    for (let count = 0; ; count += 1) {
      const delayMs = this.options.retryBackoffMs ?? backoffMs(retryBackoff, count)
      // The next attempt needs time too, or its timeout would hide the real error.
      const isLast = (): boolean => options.retry === false || clock.mono() + 2 * delayMs >= deadline
      try {
        const result = await attempt(deadline - clock.mono(), count > 0)
        if (!isPending(result) || isLast()) return result
      } catch (error) {
        if (!hasCode(error, 'UNREACHABLE', 'NOT_CONTROLLER', 'REQUEST_TIMED_OUT') || !this.router.isBootstrapped || isLast()) throw error
      }
      await this.sleep(delayMs)
    }
  }

  private exchange<T>(options: SendOptions<T>, attempt: (remainingMs: Millis, isRetry: boolean) => Promise<T>): Promise<T> {
    return this.retrying(options, attempt, (response) => options.errorCodes?.(response).some(isTransient) === true)
  }

  /** A caller that makes a single attempt can do without the node. */
  private toAdvertised<Req extends Schema, Res extends Schema>(
    endpoint: Endpoint,
    api: Api<Req, Res>,
    body: RequestBody<Req>,
    options: RetryOptions & { readonly timeoutMs: Millis },
  ): Promise<Message<Res>> {
    return this.reachability.watch(options.retry === false ? [] : [endpoint], this.router.toNode(endpoint, api, body, options))
  }

  private async findController(timeoutMs: Millis): Promise<Endpoint> {
    if ((await this.version(clientApis.metadata)) !== undefined) {
      const { controllerId } = await this.metadata([], { timeoutMs })
      return this.router.brokers.get(controllerId) ?? this.router.anyNode()
    }
    const response = await this.toAny(
      clientApis.describeCluster,
      { endpointType: controllerEndpointType, includeClusterAuthorizedOperations: false },
      { timeoutMs },
    )
    check(response.errorCode, 'find the active controller', response.errorMessage)
    const active = response.brokers.find((it) => it.brokerId === response.controllerId)
    if (active === undefined) throw brokerError(ErrorCode.NOT_CONTROLLER, 'find the active controller', 'the quorum has no leader')
    return active
  }

  private findCoordinator(key: CoordinatorKey, timeoutMs: Millis): Promise<Endpoint> {
    return lookUpCoordinator(key, (body) =>
      this.exchange({ timeoutMs, errorCodes: (it) => [it, ...it.coordinators].map((one) => one.errorCode) }, async (leftMs) => {
        const response = await this.router.toAny(clientApis.findCoordinator, body, { timeoutMs: leftMs })
        this.reachability.maybeReportLasting(lookupError(key, response))
        return response
      }),
    )
  }
}
