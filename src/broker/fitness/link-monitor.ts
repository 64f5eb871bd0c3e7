import { LinkedList } from '../../base/linked-list.ts'
import { addressOf } from '../../base/address.ts'
import { type Ports, type Timer, tlsFailedCode } from '../../base/ports.ts'
import { type Millis, NEVER, type NodeId } from '../../base/units.ts'
import type { Endpoint } from '../../network/client/connections.ts'
import { Peer, PeerError } from '../../network/client/peer.ts'
import { clientIdOf } from '../../protocol/senders.ts'
import { apis } from '../../protocol/apis.ts'
import { type LoopDelay, notableDelayMs } from '../../protocol/loop-delays.ts'
import type { UnreachableBroker } from '../../protocol/unreachable-brokers.ts'
import type { BrokerLinks } from '../channels/broker-channel.ts'
import { LinkState, type ProbeResult } from './link-state.ts'
import type { MetadataView } from '../metadata/metadata-view.ts'

/** A request is overdue this long after its expected wait, and again at each interval. */
const overdueMs: Millis = 250
const overdueIntervalMs: Millis = 1_000
const dialTimeoutMs: Millis = 500
const probeTimeoutMs: Millis = 2_000
/** A timeout that fires this late shows that this broker stalled, and may have missed the connection. */
const stallMsMin: Millis = 150
/** An event loop accepts one connection in each iteration, so a probe waits behind the clients' connections, and then for its handshakes. */
const iterationsPerProbe = 100
/** With event loops that need more, a missing response shows nothing about the link. */
const allowanceMsMax: Millis = 20_000
const localErrorCodes: ReadonlySet<string> = new Set(['EMFILE', 'ENFILE', 'ENOBUFS', 'ENOMEM'])

interface PendingRequest {
  readonly link: LinkState
  overdueAt: Millis
}

/** Watches the requests to other brokers, and drives a `LinkState` for each broker. Sends nothing while responses arrive in time. */
export class LinkMonitor implements BrokerLinks {
  private readonly ports: Ports
  private readonly view: MetadataView
  private readonly hasSession: () => boolean
  private readonly links = new Map<NodeId, LinkState>()
  /** The brokers whose failure has been logged, and whose recovery has not. */
  private readonly logged = new Set<NodeId>()
  private readonly pending = new LinkedList<PendingRequest>()
  private readonly probes = new Set<Peer>()
  private readonly listeners: ((broker: NodeId) => void)[] = []
  private loopDelays: readonly LoopDelay[] = []
  private timer: Timer | null = null
  private timerAt: Millis = NEVER
  private isRunning: boolean

  constructor(ports: Ports, view: MetadataView, hasSession: () => boolean) {
    this.ports = ports
    this.view = view
    this.hasSession = hasSession
    this.isRunning = view.config.linkCheckEnable
  }

  get unreachable(): readonly UnreachableBroker[] {
    return [...this.links].flatMap(([id, link]) => {
      const endpoint = link.isUnreachable ? this.endpointToProbe(id) : undefined
      return endpoint === undefined ? [] : [{ id, address: addressOf(endpoint) }]
    })
  }

  onUnreachable(listener: (broker: NodeId) => void): void {
    this.listeners.push(listener)
  }

  onLoopDelays(delays: readonly LoopDelay[]): void {
    this.loopDelays = delays
  }

  /** Observes a request that the broker may hold for `waitMs`. Returns `response`. */
  watch<T>(broker: NodeId, waitMs: Millis, response: Promise<T>): Promise<T> {
    if (!this.isRunning || broker === this.view.config.nodeId) return response
    const link = this.linkTo(broker)
    const request = { link, overdueAt: this.ports.clock.mono() + waitMs + overdueMs }
    const node = this.pending.add(request)
    this.wakeBy(request.overdueAt)
    response.then(
      () => {
        this.pending.remove(node)
        link.onResponse()
      },
      (error: unknown) => {
        this.pending.remove(node)
        if (error instanceof PeerError && error.code !== 'ESHUTDOWN') link.onFailure()
        this.wakeBy(link.nextProbeAt())
      },
    )
    return response
  }

  stop(): void {
    this.isRunning = false
    this.timer?.cancel()
    for (const peer of this.probes) peer.close()
  }

  private linkTo(broker: NodeId): LinkState {
    let link = this.links.get(broker)
    if (link === undefined) this.links.set(broker, (link = new LinkState()))
    return link
  }

  /** Undefined while either broker has no session. Fencing handles that failure, and a report of it would be stale when it arrived. */
  private endpointToProbe(broker: NodeId): Endpoint | undefined {
    return this.hasSession() && this.view.image.brokers.isActive(broker) ? this.view.interBrokerEndpoint(broker) : undefined
  }

  /** The time that the event loops at both ends may add to a probe. */
  private allowanceMs(broker: NodeId): Millis {
    const ends = this.loopDelays.filter((it) => it.broker === broker || it.broker === this.view.config.nodeId)
    const delayMs = Math.max(0, ...ends.map((it) => it.delayMs))
    return delayMs < notableDelayMs ? 0 : Math.min(allowanceMsMax, iterationsPerProbe * delayMs)
  }

  private wakeBy(at: Millis): void {
    if (at >= this.timerAt || !this.isRunning) return
    const { clock } = this.ports
    this.timer?.cancel()
    this.timerAt = at
    this.timer = clock.after(Math.max(1, at - clock.mono()), () => this.wake())
  }

  private wake(): void {
    const now = this.ports.clock.mono()
    this.timerAt = NEVER
    for (const request of this.pending.values()) {
      if (request.overdueAt <= now) {
        request.link.onOverdue()
        request.overdueAt = now + overdueIntervalMs
      }
      this.wakeBy(request.overdueAt)
    }
    for (const [broker, link] of this.links) {
      if (this.view.image.brokers.byId(broker) === undefined) this.links.delete(broker)
      else if (link.nextProbeAt() <= now) void this.check(broker, link)
      else this.wakeBy(link.nextProbeAt())
    }
  }

  private async check(broker: NodeId, link: LinkState): Promise<void> {
    const { clock } = this.ports
    const { hasFailedProbe, isUnreachable } = link
    const endpoint = this.endpointToProbe(broker)
    link.onProbeStarted(clock.mono())
    const result = endpoint === undefined ? 'inconclusive' : await this.probe(broker, endpoint, link)
    if (!this.isRunning) return
    link.onProbeResult(clock.mono(), result, this.allowanceMs(broker))
    this.wakeBy(link.nextProbeAt())
    if (link.hasFailedProbe && !hasFailedProbe) this.suspectAll()
    if (link.isUnreachable && !isUnreachable) for (const listener of this.listeners) listener(broker)
    if (endpoint !== undefined) this.logChange(broker, endpoint, link, result)
  }

  /** The fault may be at this end. The controller needs all broken links, or it would try one unreachable leader after another. */
  private suspectAll(): void {
    for (const { id, fenced } of this.view.image.brokers.all()) if (id !== this.view.config.nodeId && !fenced) this.linkTo(id).onOverdue()
    this.wakeBy(this.ports.clock.mono())
  }

  private async probe(broker: NodeId, { host, port }: Endpoint, link: LinkState): Promise<ProbeResult> {
    const { clock } = this.ports
    const lateAt = clock.mono() + dialTimeoutMs + stallMsMin
    let failure: ProbeResult = 'no response'
    const onDialFailed = (code: string): void => {
      if (code === tlsFailedCode) return
      // The kernel drops new connections while the accept queue of a late broker is full.
      const mayBeBacklog = link.hasResponded && this.allowanceMs(broker) > 0
      const hasOtherCause = localErrorCodes.has(code) || (code === 'ETIMEDOUT' && (clock.mono() > lateAt || mayBeBacklog))
      failure = hasOtherCause && !link.isUnreachable ? 'inconclusive' : 'no connection'
    }
    const peer = new Peer(this.ports, {
      host,
      port,
      clientId: clientIdOf('linkCheck', this.view.config.nodeId),
      dialTimeoutMs,
      onDialFailed,
    })
    this.probes.add(peer)
    try {
      await peer.request(apis.apiVersions, 0, {}, { timeoutMs: probeTimeoutMs + this.allowanceMs(broker) })
      return 'responded'
    } catch (error) {
      if (!(error instanceof PeerError)) throw error
      const isExplained = this.allowanceMs(broker) === allowanceMsMax || this.endpointToProbe(broker) === undefined
      return failure === 'no response' && isExplained ? 'inconclusive' : failure
    } finally {
      this.probes.delete(peer)
      peer.close()
    }
  }

  private logChange(broker: NodeId, endpoint: Endpoint, link: LinkState, result: ProbeResult): void {
    const { log } = this.ports
    const target = `broker ${broker} at ${addressOf(endpoint)}`
    if (result === 'responded' && this.logged.delete(broker)) log.write('info', 'link-restored', `This broker can reach ${target} again`)
    if (!link.isUnreachable || this.logged.has(broker)) return
    this.logged.add(broker)
    const remedy =
      result === 'no response'
        ? 'It accepts connections, so check any proxy between the brokers, and its disks and CPU.'
        : 'Check the network, the firewall and advertised.listeners.'
    log.write('warn', 'link-broken', `Unable to reach ${target} (${result}); reporting it to the controller. ${remedy}`)
  }
}
