import type { Ports, Timer } from '../base/ports.ts'
import type { Epoch, Millis, NodeId } from '../base/units.ts'
import type { SessionTimes } from '../config/session-times.ts'
import { BrokerContacts } from './state/brokers/broker-contacts.ts'
import type { ClusterImage } from '../metadata/image.ts'
import type { ControllerQuorum } from '../metadata/quorum/metadata-log-server.ts'

/** As in Kafka, `broker.session.timeout.ms` may be zero or negative. */
const recheckMsMin: Millis = 10

/** Drives `BrokerContacts` on the active KRaft controller, and resigns when most brokers do not reach it. */
export class ReachabilityCheck {
  resignations = 0
  private readonly ports: Pick<Ports, 'clock' | 'log'>
  private readonly times: SessionTimes
  private readonly quorum: ControllerQuorum
  private readonly image: () => ClusterImage
  private readonly contacts: BrokerContacts
  private timer: Timer | null = null

  constructor(ports: Pick<Ports, 'clock' | 'log'>, times: SessionTimes, quorum: ControllerQuorum, image: () => ClusterImage) {
    this.ports = ports
    this.times = times
    this.quorum = quorum
    this.image = image
    this.contacts = new BrokerContacts(times)
  }

  activate(epoch: Epoch): void {
    this.contacts.beginTerm(this.ports.clock.mono() + this.quorum.extendedTimeoutMs, this.image().brokers.all())
    this.check(epoch)
  }

  deactivate(): void {
    this.timer?.cancel()
  }

  onHeartbeat(id: NodeId, extendedTimeoutMs: Millis): void {
    const broker = this.image().brokers.byId(id)
    if (broker !== undefined) this.contacts.onHeartbeat(this.ports.clock.mono(), broker, extendedTimeoutMs)
  }

  private check(epoch: Epoch): void {
    const { clock } = this.ports
    const now = clock.mono()
    const voters = this.quorum.voters.map((it) => it.id)
    const { at, silent } = this.contacts.nextResignation(this.image().brokers.all(), voters)
    if (at <= now) return this.resign(epoch, silent)
    // A broker's first heartbeat, or a change of the voters, can bring the deadline forward.
    const waitMs = Math.ceil(Math.min(at - now, Math.max(recheckMsMin, this.times.sessionTimeoutMs / 2)))
    this.timer = clock.after(waitMs, () => {
      if (clock.mono() - now - waitMs > this.times.heartbeatIntervalMs / 2) this.contacts.onStall(clock.mono())
      this.check(epoch)
    })
  }

  private resign(epoch: Epoch, silent: readonly NodeId[]): void {
    this.resignations += 1
    this.contacts.onResigned(this.ports.clock.mono())
    const text =
      `Resigning as the active controller, because most brokers (${silent.join(', ')}) send no heartbeats to it. ` +
      "If they are running, check the network between them and this node's controller listener"
    this.ports.log.write('warn', 'controller-unreachable', text, { epoch })
    this.quorum.resign(epoch)
  }
}
