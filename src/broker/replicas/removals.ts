import { assert } from '../../base/assert.ts'
import type { Clock, Timer } from '../../base/ports.ts'

/** A directory is renamed in 50 to 100 µs. */
const perTurnDefault = 32

/**
 * Removes what partitions have left on disk, so many of them in one turn: a topic that is deleted may have had thousands. What is left when the process dies is
 * removed when it starts again.
 */
export class Removals {
  private readonly clock: Clock
  private readonly perTurn: number
  private readonly waiting = new Map<string, () => void>()
  private timer: Timer | null = null

  constructor(clock: Clock, perTurn = perTurnDefault) {
    this.clock = clock
    this.perTurn = perTurn
  }

  /** `name`: of the partition. Nothing is removed before the next `goOn`. */
  add(name: string, remove: () => void): void {
    assert(!this.waiting.has(name), `${name} is removed twice`)
    this.waiting.set(name, remove)
  }

  goOn(): void {
    this.timer?.cancel()
    this.timer = null
    this.removeUpTo(this.perTurn)
    if (this.waiting.size > 0) this.timer = this.clock.after(0, () => this.goOn())
  }

  /** Its name is wanted for another one. */
  finishOne(name: string): void {
    const remove = this.waiting.get(name)
    this.waiting.delete(name)
    remove?.()
  }

  finish(): void {
    this.removeUpTo(Infinity)
    this.timer?.cancel()
    this.timer = null
  }

  private removeUpTo(count: number): void {
    let left = count
    for (const name of this.waiting.keys()) {
      if (left === 0) return
      left -= 1
      this.finishOne(name)
    }
  }
}
