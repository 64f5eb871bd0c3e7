import type { Ports } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'

const repeatIntervalMs: Millis = 10_000
/** Brokers may finish opening a topic of a thousand partitions a second apart. */
const persistentAfterMs: Millis = 2_000
/** A leader that is opening a large topic rejects thousands of partitions for the same reason. */
const partitionsPerMessageMax = 10

interface Named {
  readonly name: string
}

/** Logs a follower's fetch events. A message that repeats for a partition is rate-limited. */
export class FetchLogger {
  private readonly ports: Pick<Ports, 'clock' | 'log'>
  private readonly last = new WeakMap<Named, { readonly text: string; readonly quietUntil: Millis }>()
  /** By persistent message: the partitions that have logged it in the current interval. */
  private readonly counts = new Map<string, { count: number; readonly until: Millis }>()

  constructor(ports: Pick<Ports, 'clock' | 'log'>) {
    this.ports = ports
  }

  log(partition: Named, text: string): void {
    if (this.beginInterval(partition, text)) this.write(partition, text)
  }

  /** Logs a message only if it persists. A leader that rejects a fetch may just not have learned of its leadership yet. */
  logIfPersistent(partition: Named, text: string): void {
    const now = this.ports.clock.mono()
    const before = this.last.get(partition)
    if (before?.text === text && now < before.quietUntil + repeatIntervalMs) this.logForFewPartitions(now, partition, text)
    else this.last.set(partition, { text, quietUntil: now + persistentAfterMs })
  }

  private logForFewPartitions(now: Millis, partition: Named, text: string): void {
    if (!this.beginInterval(partition, text)) return
    let logged = this.counts.get(text)
    if (logged === undefined || now >= logged.until) this.counts.set(text, (logged = { count: 0, until: now + repeatIntervalMs }))
    logged.count += 1
    if (logged.count < partitionsPerMessageMax) this.write(partition, text)
    else if (logged.count === partitionsPerMessageMax) this.write(partition, `${text}. Further partitions with this error are not logged.`)
  }

  /** Returns false if the partition has logged this message within the interval. */
  private beginInterval(partition: Named, text: string): boolean {
    const now = this.ports.clock.mono()
    const before = this.last.get(partition)
    if (before?.text === text && now < before.quietUntil) return false
    this.last.set(partition, { text, quietUntil: now + repeatIntervalMs })
    return true
  }

  private write(partition: Named, text: string): void {
    this.ports.log.write('info', 'replica-fetch', `${partition.name}: ${text}`)
  }
}
