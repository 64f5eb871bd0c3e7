import type { OnBurst } from '../../base/burst.ts'
import type { Clock } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import { yieldToEventLoop } from '../../base/time-slices.ts'

/** From so many on, opening them is most of what a node does for a while. */
export const manyPartitions = 200

/** Opened in a row before others get their turn, however little time that has taken. */
const perTurnMax = 32
/** Each turn of openings brings as much work again, for fetches take up what is new. With 3 ms it is over a fifth sooner, and twice as many others wait for more than 20 ms. */
const turnMsMin: Millis = 1
const turnMsMax: Millis = 5
/** Of the time that others have had since the last turn: a busy broker comes to an end too. */
const share = 1 / 4

/** Opens partitions one after the other, in the order in which they come. A topic of a thousand takes many turns: what others ask comes in between. */
export class Openings {
  private readonly clock: Clock
  private readonly onBurst: OnBurst | undefined
  private readonly waiting: (() => Promise<void>)[] = []
  private underWay: Promise<void> | null = null
  private isAwaited = false
  private endBurst: (() => void) | undefined

  constructor(clock: Clock, onBurst: OnBurst | undefined) {
    this.clock = clock
    this.onBurst = onBurst
  }

  /** More wait than any turn takes. */
  get hasBacklog(): boolean {
    return this.waiting.length > perTurnMax
  }

  add(open: () => Promise<void>): void {
    this.waiting.push(open)
    if (this.waiting.length >= manyPartitions) this.endBurst ??= this.onBurst?.()
    this.underWay ??= this.openAll()
  }

  /** For a broker that serves nobody yet: turns are longer until none is left, which is when this resolves. */
  async hurry(): Promise<void> {
    this.isAwaited = true
    while (this.underWay !== null) await this.underWay
    this.isAwaited = false
  }

  private async openAll(): Promise<void> {
    let endsAt = this.clock.mono() + turnMsMin
    let opened = 0
    for (let open = this.waiting.shift(); open !== undefined; open = this.waiting.shift()) {
      await open()
      opened += 1
      if (opened < perTurnMax && this.clock.mono() < endsAt) continue
      endsAt = await this.giveWay()
      opened = 0
    }
    this.underWay = null
    this.endBurst?.()
    this.endBurst = undefined
  }

  /** Tells when the turn that begins then is over. */
  private async giveWay(): Promise<Millis> {
    const left = this.clock.mono()
    await yieldToEventLoop(this.clock)
    const now = this.clock.mono()
    return now + (this.isAwaited ? turnMsMax : Math.min(turnMsMax, Math.max(turnMsMin, (now - left) * share)))
  }
}
