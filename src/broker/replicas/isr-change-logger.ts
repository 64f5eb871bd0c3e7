import type { Clock, Log } from '../../base/ports.ts'
import type { Millis, NodeId } from '../../base/units.ts'
import type { HostedPartition } from './hosted-partition.ts'

/** Changes within this window share a log line. */
const batchWindowMs: Millis = 100

interface Change {
  readonly first: string
  readonly grew: boolean
  readonly transition: string
  count: number
}

/** Logs and counts ISR changes. Partitions with the same change at about the same time share one line. */
export class IsrChangeLogger {
  shrunk = 0
  expanded = 0
  private readonly clock: Clock
  private readonly log: Log
  private readonly before = new WeakMap<HostedPartition, readonly NodeId[]>()
  /** The metadata image shares one list among all partitions with the same ISR. */
  private readonly formatted = new WeakMap<readonly NodeId[], string>()
  private readonly changes = new Map<string, Change>()

  constructor(ports: { readonly clock: Clock; readonly log: Log }) {
    this.clock = ports.clock
    this.log = ports.log
  }

  /** The ISR that a leadership starts with is the baseline for its first change. */
  onBecameLeader(partition: HostedPartition): void {
    this.before.set(partition, partition.replica.isr)
  }

  onIsrChanged(partition: HostedPartition, isr: readonly NodeId[]): void {
    const before = this.before.get(partition)
    this.before.set(partition, isr)
    if (before === undefined || before.length === isr.length) return
    const grew = isr.length > before.length
    if (grew) this.expanded += 1
    else this.shrunk += 1
    const transition = `from ${this.format(before)} to ${this.format(isr)}`
    const change = this.changes.get(transition)
    if (change !== undefined) change.count += 1
    else this.changes.set(transition, { first: partition.name, grew, transition, count: 1 })
    if (this.changes.size === 1 && change === undefined) this.clock.after(batchWindowMs, () => this.flush())
  }

  private format(isr: readonly NodeId[]): string {
    let text = this.formatted.get(isr)
    if (text === undefined) this.formatted.set(isr, (text = isr.toSorted((a, b) => a - b).join(',')))
    return text
  }

  private flush(): void {
    for (const { first, grew, transition, count } of this.changes.values()) {
      const subject = count === 1 ? first : `${first} and ${count - 1} more`
      const message = `${subject}: ${grew ? 'Expanding' : 'Shrinking'} ISR ${transition}`
      this.log.write('info', grew ? 'isr-expanded' : 'isr-shrunk', message, { partitions: count })
    }
    this.changes.clear()
  }
}
