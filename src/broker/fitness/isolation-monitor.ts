import type { Timer } from '../../base/ports.ts'
import type { Millis, NodeId, Offset } from '../../base/units.ts'
import type { BrokerImage } from '../../metadata/brokers-image.ts'
import { brokerFamilies } from '../../base/metrics/families/broker.ts'
import type { MetricWriter } from '../../base/metrics/writer.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import type { MetadataManager } from '../lifecycle/metadata-manager.ts'
import { sessionTimesOf } from '../metadata/registration.ts'
import type { FitnessMonitor } from './fitness-monitor.ts'
import { type IsolationCause, IsolationState, type PeerObservation } from './isolation-state.ts'
import { PeerProbe } from './peer-probe.ts'

type Context = Pick<BrokerContext, 'ports' | 'config' | 'identity' | 'view' | 'recentChanges'>

const observeIntervalMs: Millis = 100
/** An active controller responds to its own node's heartbeats until it resigns, so they can outlast the other nodes by this long. */
const exitBeforeOutageMsMax: Millis = 5_000

/** A time without successful heartbeats. */
interface Outage {
  readonly since: Millis
  readonly state: IsolationState
  /** By broker epoch, because a broker that registers again may have another address. */
  readonly probes: Map<Offset, PeerProbe>
  observedAt: Millis
}

type Session = Pick<MetadataManager, 'leaseUntil' | 'voters'>
type Cpu = Pick<FitnessMonitor, 'isShortOfCpu'>

/** Drives `IsolationState`. It probes the other brokers only while this broker's heartbeats are overdue. */
export class IsolationMonitor {
  /** Null while the broker serves clients. */
  isolatedSince: Millis | null = null
  private readonly context: Context
  private readonly session: Session
  private readonly cpu: Cpu
  private readonly onIsolated: () => void
  /** Probing starts this long before the lease ends: halfway from the first missed heartbeat. */
  private readonly leadMs: Millis
  private outage: Outage | null = null
  private timer: Timer | null = null
  private lastSplit: { readonly key: string; readonly splitsIsr: boolean } | null = null

  constructor(context: Context, session: Session, cpu: Cpu, onIsolated: () => void) {
    const { sessionTimeoutMs, heartbeatIntervalMs } = sessionTimesOf(context.config)
    this.context = context
    this.session = session
    this.cpu = cpu
    this.onIsolated = onIsolated
    this.leadMs = Math.max(0, sessionTimeoutMs - heartbeatIntervalMs) / 2
  }

  get isIsolated(): boolean {
    return this.isolatedSince !== null
  }

  start(): void {
    if (this.context.config.isolationDetectionEnable) this.check()
  }

  stop(): void {
    this.timer?.cancel()
    this.endOutage()
  }

  collectMetrics(writer: MetricWriter): void {
    writer.add(brokerFamilies.isIsolated, Number(this.isIsolated))
  }

  private check(): void {
    const { clock } = this.context.ports
    const now = clock.mono()
    const overdueInMs = this.session.leaseUntil - this.leadMs - now
    // A blocked broker has no session although it reaches the controller.
    if (overdueInMs > 0 || this.context.view.isSuspended) this.endOutage()
    else this.observe((this.outage ??= { since: now, state: new IsolationState(), probes: new Map(), observedAt: now }), now)
    this.publish(this.outage?.state.cause ?? null, now)
    this.timer = clock.after(Math.max(observeIntervalMs, overdueInMs), () => this.check(), overdueInMs > 0 ? observeIntervalMs : 0)
  }

  private endOutage(): void {
    for (const probe of this.outage?.probes.values() ?? []) probe.close()
    this.outage = null
  }

  private observe(outage: Outage, now: Millis): void {
    const { config, view } = this.context
    const { voters, leaseUntil } = this.session
    const otherVoters = voters.filter((id) => id !== config.nodeId)
    outage.state.observe({
      // A late timer means that this process stalled, and could not have read a response.
      elapsedMs: Math.min(now - outage.observedAt, 2 * observeIntervalMs),
      hasSession: leaseUntil > now,
      metadataOffset: view.appliedOffset,
      peers: [...view.image.brokers.all()].flatMap((it) => this.observePeer(outage, it) ?? []),
      quorum: voters.length === 0 ? null : { otherVoters, majority: Math.floor(voters.length / 2) + 1 },
      splitsIsr: (brokers) => this.splitsIsr(brokers),
    })
    outage.observedAt = now
  }

  private observePeer(outage: Outage, broker: BrokerImage): PeerObservation | null {
    const { ports, identity, config, view } = this.context
    const endpoint = view.interBrokerEndpoint(broker.id)
    if (broker.id === config.nodeId || endpoint === undefined) return null
    const probe = outage.probes.get(broker.epoch) ?? new PeerProbe(ports, identity, endpoint)
    outage.probes.set(broker.epoch, probe)
    void probe.maybeSend(view.appliedOffset)
    return {
      id: broker.id,
      isFenced: broker.fenced,
      contact: this.contactWith(outage, broker, probe),
      fencedAtOffset: probe.fencedAtOffset,
    }
  }

  private contactWith(outage: Outage, { id, fenced }: BrokerImage, probe: PeerProbe): PeerObservation['contact'] {
    const { contacts } = this.context.recentChanges
    if (Math.max(probe.respondedAt, contacts.lastMessageAt(id)) >= outage.observedAt) return 'responded'
    if (probe.isConnected) return 'connected'
    if (!probe.isRefused) return 'none'
    // A firewall refuses connections too, but only the peer's own host closes them with FIN. A later FIN may come from a live follower
    // that has seen this broker fenced.
    const closedAt = contacts.closedByPeerAt(id)
    const hasClosedFirst = closedAt <= outage.since && closedAt >= outage.since - exitBeforeOutageMsMax
    return fenced || hasClosedFirst ? 'exited' : 'none'
  }

  private splitsIsr(brokers: readonly NodeId[]): boolean {
    const { view } = this.context
    const key = `${view.appliedOffset}:${brokers.join()}`
    if (this.lastSplit?.key !== key) {
      const isListed = (id: NodeId): boolean => brokers.includes(id)
      const isrs = [...view.image.topics.all()].flatMap((topic) => topic.partitions.map((it) => it?.isr ?? []))
      this.lastSplit = { key, splitsIsr: isrs.some((isr) => isr.some(isListed) && !isr.every(isListed)) }
    }
    return this.lastSplit.splitsIsr
  }

  private publish(cause: IsolationCause | null, now: Millis): void {
    const { log } = this.context.ports
    if (cause !== null && this.isolatedSince === null) {
      this.isolatedSince = now
      const evidence =
        cause.kind === 'fenced'
          ? `broker ${cause.reportedBy} reports it as fenced`
          : `these brokers are unreachable: ${cause.unreachable.join(', ')}`
      const remedy = this.cpu.isShortOfCpu
        ? 'It is short of CPU time, so check its CPU limit and the other processes on its machine first'
        : 'Check the network between the nodes, and whether the others are running'
      const action = `Sending clients to other brokers. ${remedy}; recovery is automatic.`
      log.write('warn', 'broker-isolated', `This broker is isolated: it has no controller session, and ${evidence}. ${action}`)
      this.context.recentChanges.onIsolated()
      this.onIsolated()
    } else if (cause === null && this.isolatedSince !== null) {
      const ms = Math.round(now - this.isolatedSince)
      this.isolatedSince = null
      this.context.recentChanges.onIsolationEnded()
      log.write('info', 'broker-isolation-ended', `This broker serves clients again after ${ms} ms of isolation`, { ms })
    }
  }
}
