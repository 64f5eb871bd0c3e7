import type { Ports } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'

const sameNoteEveryMs: Millis = 10_000
/** Brokers take up a topic of a thousand partitions at their own pace, and may be a second apart. */
const lastingMs: Millis = 2_000

interface Named {
  readonly name: string
}

/** What a follower has to tell of its partitions. What goes on in the same way is told once in a while, not at every attempt. */
export class FetchNotes {
  private readonly ports: Pick<Ports, 'clock' | 'log'>
  private readonly last = new WeakMap<Named, { readonly text: string; readonly quietUntil: Millis }>()

  constructor(ports: Pick<Ports, 'clock' | 'log'>) {
    this.ports = ports
  }

  tell(partition: Named, text: string): void {
    const now = this.ports.clock.mono()
    const before = this.last.get(partition)
    if (before?.text === text && now < before.quietUntil) return
    this.last.set(partition, { text, quietUntil: now + sameNoteEveryMs })
    this.ports.log.write('info', 'replica-fetch', `${partition.name}: ${text}`)
  }

  /** For what is no news at first: a leader that refuses may just not have heard yet that it leads. */
  tellIfItLasts(partition: Named, text: string): void {
    const now = this.ports.clock.mono()
    const before = this.last.get(partition)
    if (before?.text === text && now < before.quietUntil + sameNoteEveryMs) this.tell(partition, text)
    else this.last.set(partition, { text, quietUntil: now + lastingMs })
  }
}
