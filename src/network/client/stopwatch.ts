import type { Clock } from '../../base/ports.ts'
import type { Millis, Timestamp } from '../../base/units.ts'

/**
 * Measures an age that includes a suspension of the machine, during which only the wall clock advances. A step of the wall clock can make
 * the age too high, so use it only to renew something early.
 */
export class Stopwatch {
  private readonly clock: Clock
  private startMono: Millis = 0
  private startWall: Timestamp = 0

  constructor(clock: Clock) {
    this.clock = clock
    this.restart()
  }

  get elapsedMs(): Millis {
    return Math.max(this.clock.mono() - this.startMono, this.clock.wall() - this.startWall)
  }

  restart(): void {
    this.startMono = this.clock.mono()
    this.startWall = this.clock.wall()
  }
}
