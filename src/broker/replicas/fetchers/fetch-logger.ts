import { limiterPerKind } from '../../../base/log-rate-limiter.ts'
import type { Ports } from '../../../base/ports.ts'
import type { Millis } from '../../../base/units.ts'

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
  private readonly limiterOf = limiterPerKind(repeatIntervalMs, partitionsPerMessageMax)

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
    const limiter = this.limiterOf(text)
    if (limiter.admit(now)) this.write(partition, limiter.isFull ? `${text}. Further partitions with this error are not logged.` : text)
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
