import type { Timer } from '../../../base/ports.ts'
import type { Millis } from '../../../base/units.ts'
import type { ConnectionRateConfigs } from '../../../config/quota-configs.ts'
import { SampledRate } from '../../security/quotas/sampled-rate.ts'
import type { ConnectionContext } from '../handlers.ts'
import type { NodeQuotas } from './request-throttle.ts'

export type NewConnection = Pick<ConnectionContext, 'canonicalHost' | 'onClose'> & { blockReading(): () => void; destroy(): void }

/** Connections that would wait longer than this are closed, because their clients would time out and leave a queue of dead connections. */
const waitSecondsMax = 5
/** Kafka's default `socket.listen.backlog.size`. */
const queueLengthMin = 50

/** The limits on new connections of one broker (ConnectionQuotas, KIP-612). */
export class ConnectionRates {
  readonly quotas: NodeQuotas
  readonly configs: () => ConnectionRateConfigs
  readonly brokerRate: SampledRate

  constructor(quotas: NodeQuotas, configs: () => ConnectionRateConfigs) {
    this.quotas = quotas
    this.configs = configs
    this.brokerRate = new SampledRate(quotas.deps.configs.window)
  }

  /** The broker-wide rate neither counts nor delays the connections of a protected listener. */
  forListener(name: string, isProtected: boolean): ListenerConnectionRate {
    return new ListenerConnectionRate(this, name, isProtected)
  }
}

/**
 * Applies the connection rates to one listener. A connection stays unread until it is released.
 *
 *   accepted → closed after the delay   its address exceeds `connection_creation_rate`; it counts towards no rate
 *   accepted → closed                   the queue is full
 *   accepted → queued → released        in order, each after the delay that `max.connection.creation.rate` requires
 *
 * Kafka's acceptor thread sleeps instead, and leaves connections in the kernel's backlog. As in Kafka, one delay is at most one sample long.
 */
export class ListenerConnectionRate {
  private readonly broker: ConnectionRates
  private readonly name: string
  private readonly isProtected: boolean
  private readonly listenerRate: SampledRate
  /** The functions that release the queued connections, oldest first. */
  private readonly queue = new Set<() => void>()
  private timer: Timer | null = null

  constructor(broker: ConnectionRates, name: string, isProtected: boolean) {
    this.broker = broker
    this.name = name
    this.isProtected = isProtected
    this.listenerRate = new SampledRate(broker.quotas.deps.configs.window)
  }

  onAccepted(connection: NewConnection): void {
    if (this.exceedsIpQuota(connection)) return
    const bound = Math.min(this.brokerBound, this.listenerBound)
    if (bound === Infinity) return
    if (this.queue.size >= Math.max(queueLengthMin, bound * waitSecondsMax)) {
      this.report(
        `${this.name} full`,
        () =>
          `Closing new connections on ${this.name}: ${this.queue.size} are already waiting because of max.connection.creation.rate=${bound}.`,
      )
      connection.destroy()
      return
    }
    const release = connection.blockReading()
    this.queue.add(release)
    connection.onClose(() => this.queue.delete(release))
    if (this.timer === null) this.releaseQueued()
  }

  private get brokerBound(): number {
    return this.isProtected ? Infinity : this.broker.configs().broker
  }

  private get listenerBound(): number {
    return this.broker.configs().listeners.get(this.name) ?? Infinity
  }

  private exceedsIpQuota(connection: NewConnection): boolean {
    const { quotas } = this.broker
    const now = quotas.deps.clock.mono()
    const quota = quotas.current.connection.ofIp(connection.canonicalHost, now)
    if (quota === undefined) return false
    const delayMs = this.capped(quota.meter.delayMs(quota.bound, now, 1))
    if (delayMs === 0) {
      quota.meter.record(1, now)
      return false
    }
    this.report(
      quota.group,
      () => `Closing new connections from ${quota.group} on ${this.name}, because that address exceeds ${quota.key}=${quota.bound}.`,
    )
    // The delay slows down a client that reconnects immediately.
    connection.blockReading()
    const timer = quotas.deps.clock.after(delayMs, () => connection.destroy())
    connection.onClose(() => timer.cancel())
    return true
  }

  private releaseQueued(): void {
    const { clock } = this.broker.quotas.deps
    for (const release of this.queue) {
      this.queue.delete(release)
      const now = clock.mono()
      const brokerDelayMs = this.charge(this.broker.brokerRate, this.brokerBound, now)
      const delayMs = Math.max(brokerDelayMs, this.charge(this.listenerRate, this.listenerBound, now))
      if (delayMs === 0) {
        release()
        continue
      }
      this.timer = clock.after(delayMs, () => {
        this.timer = null
        release()
        this.releaseQueued()
      })
      return
    }
  }

  private charge(rate: SampledRate, bound: number, now: Millis): Millis {
    if (bound === Infinity) return 0
    rate.record(1, now)
    const delayMs = this.capped(rate.delayMs(bound, now))
    if (delayMs > 0)
      this.report(this.name, () => `Delaying new connections on ${this.name}, because they exceed max.connection.creation.rate=${bound}.`)
    return delayMs
  }

  private capped(delayMs: Millis): Millis {
    return Math.min(Math.round(delayMs), this.broker.quotas.deps.configs.window.sampleMs)
  }

  private report(group: string, message: () => string): void {
    const { log, deps } = this.broker.quotas
    log.report('connection-throttled', group, deps.clock.mono(), message)
  }
}
