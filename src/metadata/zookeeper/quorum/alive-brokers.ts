import type { Clock, Timer } from '../../../base/ports.ts'
import type { Millis, NodeId } from '../../../base/units.ts'
import { paths } from '../znodes/paths.ts'
import { type ZooKeeper, ZooKeeperError } from '../client/zookeeper.ts'
import { retryTransient } from './retry.ts'

/**
 * Tracks, on the active controller, which brokers have a ZooKeeper session according to `/brokers/ids`.
 *
 * A broker is lost when its znode disappears. A broker that was active at the election is also lost if its znode does not appear within a
 * session timeout. That grace period exists because brokers and controller reconnect at about the same time after an outage of the
 * ensemble.
 */
export class AliveBrokers {
  private readonly clock: Clock
  private readonly onLost: (broker: NodeId) => void
  private zk: ZooKeeper | null = null
  private present: ReadonlySet<NodeId> = new Set()
  private readonly lost = new Set<NodeId>()
  private timer: Timer | null = null
  private reading = false
  private again = false

  constructor(clock: Clock, onLost: (broker: NodeId) => void) {
    this.clock = clock
    this.onLost = onLost
  }

  isLost(broker: NodeId): boolean {
    return this.lost.has(broker)
  }

  start(zk: ZooKeeper, activeBrokerIds: readonly NodeId[], graceMs: Millis): void {
    this.stop()
    this.zk = zk
    this.timer = this.clock.after(graceMs, () => {
      for (const id of activeBrokerIds) if (!this.present.has(id)) this.lose(id)
    })
    this.refresh()
  }

  stop(): void {
    this.timer?.cancel()
    this.zk = null
    this.present = new Set()
    this.lost.clear()
  }

  /** Reads `/brokers/ids` again. Called when its children may have changed. */
  refresh(): void {
    const { zk } = this
    if (zk === null) return
    if (this.reading) {
      this.again = true
      return
    }
    this.reading = true
    retryTransient(this.clock, () => zk.children(paths.brokerIds)).then(
      (names) => this.onRead(zk, names),
      (error: unknown) => {
        if (!(error instanceof ZooKeeperError)) throw error
        this.onRead(zk, null)
      },
    )
  }

  /** `names` is null if the connection was lost. The next connection triggers another read. */
  private onRead(zk: ZooKeeper, names: readonly string[] | null): void {
    this.reading = false
    const again = this.again || zk !== this.zk
    this.again = false
    if (zk === this.zk && names !== null) this.compare(new Set(names.map(Number)))
    if (again) this.refresh()
  }

  private compare(present: ReadonlySet<NodeId>): void {
    const before = this.present
    this.present = present
    for (const id of present) this.lost.delete(id)
    for (const id of before) if (!present.has(id)) this.lose(id)
  }

  private lose(broker: NodeId): void {
    this.lost.add(broker)
    this.onLost(broker)
  }
}
