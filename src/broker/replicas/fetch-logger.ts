import type { Ports } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'

const repeatIntervalMs: Millis = 10_000
/** Brokers may finish opening a topic of a thousand partitions a second apart. */
const persistentAfterMs: Millis = 2_000

interface Named {
  readonly name: string
}

/** Logs a follower's fetch events. A message that repeats for a partition is rate-limited. */
export class FetchLogger {
  private readonly ports: Pick<Ports, 'clock' | 'log'>
  private readonly last = new WeakMap<Named, { readonly text: string; readonly quietUntil: Millis }>()

  constructor(ports: Pick<Ports, 'clock' | 'log'>) {
    this.ports = ports
  }

  log(partition: Named, text: string): void {
    const now = this.ports.clock.mono()
    const before = this.last.get(partition)
    if (before?.text === text && now < before.quietUntil) return
    this.last.set(partition, { text, quietUntil: now + repeatIntervalMs })
    this.ports.log.write('info', 'replica-fetch', `${partition.name}: ${text}`)
  }

  /** Logs a message only if it persists. A leader that rejects a fetch may just not have learned of its leadership yet. */
  logIfPersistent(partition: Named, text: string): void {
    const now = this.ports.clock.mono()
    const before = this.last.get(partition)
    if (before?.text === text && now < before.quietUntil + repeatIntervalMs) this.log(partition, text)
    else this.last.set(partition, { text, quietUntil: now + persistentAfterMs })
  }
}
