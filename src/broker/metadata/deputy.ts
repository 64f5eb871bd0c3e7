import { type Connection, NetworkError, type Ports, type Timer } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'

/** What is to be said to whom, should the broker's next heartbeat not come. */
export interface Brief {
  readonly host: string
  readonly port: number
  /** A whole request with its size (`signOfLife`). */
  readonly frame: Uint8Array
}

export interface DeputyTimes {
  /** `broker.heartbeat.interval.ms` */
  readonly intervalMs: Millis
  /** `odradek.log.dir.stall.max.ms` */
  readonly stallMsMax: Millis
}

/** From one heartbeat of the broker to its next. */
interface Watch {
  readonly brief: Brief
  readonly until: Millis
  timer: Timer | null
  connection: Connection | 'dialling' | null
}

/**
 * Keeps a broker's session alive, from another thread, while the kernel holds the broker's own in a call to its disk (decision 0027). It speaks only
 *
 *  1. when a heartbeat of the broker has been left out,
 *  2. at moments at which the broker waits for its disk: one that stands still for another reason has to look failed,
 *  3. and until `stallMsMax` after the broker's last heartbeat: a disk that hangs is a failure.
 *
 * Answers are not read. The broker's lease does not grow by them, so it ends before the session as ever.
 */
export class Deputy {
  private readonly ports: Pick<Ports, 'clock' | 'network'>
  private readonly times: DeputyTimes
  private readonly waitsForDisk: () => boolean
  private watch: Watch | null = null

  constructor(ports: Pick<Ports, 'clock' | 'network'>, times: DeputyTimes, waitsForDisk: () => boolean) {
    this.ports = ports
    this.times = times
    this.waitsForDisk = waitsForDisk
  }

  /** The broker has just sent a heartbeat itself. */
  onHeartbeat(brief: Brief): void {
    this.standDown()
    this.watch = { brief, until: this.ports.clock.mono() + this.times.stallMsMax, timer: null, connection: null }
    this.lookAfter(2 * this.times.intervalMs, this.watch)
  }

  /** Until the next `onHeartbeat`. */
  standDown(): void {
    if (this.watch === null) return
    const { timer, connection } = this.watch
    this.watch = null
    timer?.cancel()
    if (connection !== 'dialling') connection?.destroy()
  }

  private lookAfter(delay: Millis, watch: Watch): void {
    watch.timer = this.ports.clock.after(delay, () => {
      if (this.ports.clock.mono() > watch.until) return this.standDown()
      if (this.waitsForDisk()) this.speak(watch)
      this.lookAfter(this.times.intervalMs, watch)
    })
  }

  private speak(watch: Watch): void {
    if (watch.connection === null) void this.dial(watch)
    else if (watch.connection !== 'dialling') watch.connection.write([Buffer.from(watch.brief.frame)])
  }

  private async dial(watch: Watch): Promise<void> {
    const { host, port } = watch.brief
    watch.connection = 'dialling'
    try {
      const connection = await this.ports.network.dial(host, port, { timeoutMs: 2 * this.times.intervalMs })
      connection.start({ onData: () => {}, onDrain: () => {}, onClose: () => void (watch.connection = null) })
      if (this.watch !== watch) return connection.destroy()
      watch.connection = connection
      this.speak(watch)
    } catch (error) {
      if (!(error instanceof NetworkError)) throw error
      watch.connection = null
    }
  }
}
