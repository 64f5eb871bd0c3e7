import { quoted } from '../../../base/log-text.ts'
import type { Clock, Log } from '../../../base/ports.ts'
import type { Millis } from '../../../base/units.ts'
import type { QuotaConfigs } from '../../../config/quota-configs.ts'
import type { QuotasImage } from '../../../metadata/quotas-image.ts'
import { apis } from '../../../protocol/apis.ts'
import type { ByteRate } from '../../security/quotas/byte-rate.ts'
import { ClientQuotas, type MeteredQuota } from '../../security/quotas/client-quotas.ts'
import type { RequestContext } from '../handlers.ts'
import { isNodeRequest } from './node-requests.ts'
import { ThrottleLog } from './throttle-log.ts'
import { isKafkajsGatewayClientId, isMoverClientId } from '../../../protocol/senders.ts'

export interface NodeQuotasDeps {
  readonly clock: Clock
  readonly log: Log
  readonly configs: QuotaConfigs
  image(): QuotasImage
  /** Whether the client may perform CLUSTER_ACTION, which makes its inter-broker requests exempt. */
  isNode(context: RequestContext): boolean
}

/** The quotas of one broker or controller, shared by its listeners. */
export class NodeQuotas {
  readonly deps: NodeQuotasDeps
  readonly log: ThrottleLog
  private readonly quotas: ClientQuotas

  constructor(deps: NodeQuotasDeps) {
    this.deps = deps
    this.log = new ThrottleLog(deps.log)
    this.quotas = new ClientQuotas(deps.configs.window, deps.configs.mutationWindow)
  }

  /** The quotas in the latest metadata image. */
  get current(): ClientQuotas {
    this.quotas.update(this.deps.image())
    return this.quotas
  }

  /** Call it before the request's body is decoded. Undefined if no quota exists. */
  begin(context: RequestContext): RequestThrottle | undefined {
    return this.current.appliesToRequests ? new RequestThrottle(this, context) : undefined
  }
}

/** `throttleTimeMs` is an int32, and so is the delay of a timer. */
const throttleMsMax: Millis = 2 ** 31 - 1
const percentSecondsPerMs = 0.1

/** From these versions, a client understands THROTTLING_QUOTA_EXCEEDED (KIP-599). Older ones are only delayed. */
const firstStrictVersions: ReadonlyMap<number, number> = new Map([
  [apis.createTopics.key, 6],
  [apis.deleteTopics.key, 5],
  [apis.createPartitions.key, 3],
])

/**
 * Charges one request to its client's quotas, and throttles the client (KIP-219).
 *
 *   onDecoded → the handler, which may call admitFetch, admitMutations or onForwarded → onPaused → complete → onEncoded
 *
 * Invariants:
 *  1. A response is never delayed. The connection is muted as soon as a quota is exceeded, and the response carries the remaining time.
 *  2. Produce bytes and handler time are charged before the connection's next request is dispatched, so pipelining gains nothing.
 *  3. A forwarded request never mutes its connection, which a broker shares among its clients. That broker mutes the client.
 */
export class RequestThrottle {
  private readonly node: NodeQuotas
  private readonly context: RequestContext
  private isExempt = false
  private busySince: Millis
  private throttledUntil: Millis | null = null
  private controllerThrottleMs: Millis = 0
  /** The quota of an admitted fetch, and the bytes charged to it so far. */
  private fetched: { readonly meter: ByteRate; readonly bytes: number } | null = null

  constructor(node: NodeQuotas, context: RequestContext) {
    this.node = node
    this.context = context
    this.busySince = this.now()
  }

  onDecoded(request: object, requestBytes: number): void {
    const { context, node } = this
    // A gateway has charged the records that it forwards to their producer.
    const isBrokerWrite = isMoverClientId(context.clientId) || isKafkajsGatewayClientId(context.clientId)
    this.isExempt = (isNodeRequest(request, context) || isBrokerWrite) && node.deps.isNode(context)
    if (this.isExempt || context.apiKey !== apis.produce.key) return
    const now = this.now()
    const quota = node.current.produce.ofClient(context.principal.name, context.clientId, now)
    if (quota !== undefined) {
      quota.meter.record(requestBytes, now)
      this.throttle(quota, quota.meter.throttle(now))
    }
    // As in Kafka, only the byte rate limits a producer that gets no responses.
    this.isExempt = 'acks' in request && request.acks === 0
  }

  /** Counts the time since the request arrived, or since `onResumed`, as handler time. */
  onPaused(): void {
    if (this.isExempt) return
    const now = this.now()
    const { request, window } = this.node.current
    const quota = request.ofClient(this.context.principal.name, this.context.clientId, now)
    if (quota === undefined) return
    quota.meter.record((now - this.busySince) * percentSecondsPerMs, now)
    // Kafka's cap, which keeps one garbage collection from causing a long delay.
    this.throttle(quota, Math.min(quota.meter.delayMs(quota.bound, now), window.sampleMs))
  }

  /** Work on the request continues after a wait. Call `onPaused` when that work ends. */
  onResumed(): void {
    this.busySince = this.now()
  }

  /** The most record bytes that a fetch response can hold without exceeding the quota on its own. */
  get fetchBytesMax(): number {
    return Math.ceil(this.fetchQuota()?.meter.burstBytes ?? Infinity)
  }

  /** Charges the records of a fetch response. Returns false, and charges nothing, if the client must get an empty response instead. */
  admitFetch(recordBytes: number): boolean {
    const quota = this.fetchQuota()
    if (quota === undefined) return true
    const now = this.now()
    const { meter } = quota
    if (this.throttle(quota, meter.throttle(now, recordBytes))) return false
    meter.record(recordBytes, now)
    this.fetched = { meter, bytes: recordBytes }
    // One batch can be larger than the quota of a whole window.
    this.throttle(quota, meter.throttle(now))
    return true
  }

  /** Charges created or deleted partitions. Returns false if the change must fail with THROTTLING_QUOTA_EXCEEDED. */
  admitMutations(partitions: number): boolean {
    const now = this.now()
    const { principal, clientId, apiKey, apiVersion } = this.context
    const quota = this.node.current.mutation.ofClient(principal.name, clientId, now)
    if (quota === undefined) return true
    const isStrict = apiVersion >= (firstStrictVersions.get(apiKey) ?? 0)
    if (isStrict && this.throttle(quota, quota.meter.delayMs(now))) return false
    quota.meter.take(partitions, now)
    if (!isStrict) this.throttle(quota, quota.meter.delayMs(now))
    return true
  }

  /** The client is throttled for the longer of the controller's and this broker's times. */
  onForwarded(response: object): void {
    if ('throttleTimeMs' in response && typeof response.throttleTimeMs === 'number') this.controllerThrottleMs = response.throttleTimeMs
  }

  /** Returns the response with its throttle time. */
  complete<Response extends object>(response: Response): Response {
    if (this.controllerThrottleMs > 0) this.mute(this.controllerThrottleMs)
    if (this.throttledUntil === null) return response
    // Clients recognize an empty fetch response as throttled by a positive time.
    return { ...response, throttleTimeMs: Math.min(throttleMsMax, Math.max(1, Math.round(this.throttledUntil - this.now()))) }
  }

  /** Charges the rest of a fetch response, besides its records. */
  onEncoded(frame: readonly { readonly length: number }[]): void {
    if (this.fetched === null) return
    const frameBytes = frame.reduce((sum, part) => sum + part.length, 0)
    this.fetched.meter.record(Math.max(0, frameBytes - this.fetched.bytes), this.now())
  }

  private fetchQuota(): MeteredQuota<ByteRate> | undefined {
    return this.isExempt ? undefined : this.node.current.fetch.ofClient(this.context.principal.name, this.context.clientId, this.now())
  }

  /** Returns whether the client is throttled, which takes a delay of at least 1 ms. */
  private throttle({ key, bound, group }: MeteredQuota<unknown>, delayMs: Millis): boolean {
    if (delayMs < 1) return false
    const throttleMs = Math.min(Math.ceil(delayMs), throttleMsMax)
    this.mute(throttleMs)
    const { principal, clientId, clientHost } = this.context
    this.node.log.report(
      'client-throttled',
      `${key} ${group}`,
      this.now(),
      () =>
        `Quota violated: throttling user ${quoted(principal.name)} with client id ${quoted(clientId)} from ${clientHost} for ` +
        `${throttleMs} ms, because it exceeds ${key}=${bound}.`,
    )
    return true
  }

  private mute(throttleMs: Millis): void {
    this.throttledUntil = Math.max(this.throttledUntil ?? -Infinity, this.now() + throttleMs)
    if (this.context.isForwarded !== true) this.context.connection.muteFor(throttleMs)
  }

  private now(): Millis {
    return this.node.deps.clock.mono()
  }
}
