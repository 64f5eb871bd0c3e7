import { assert } from '../../base/assert.ts'
import type { Clock, Timer } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'

export interface SilenceOptions {
  /** The time for which a healthy broker may hold the request. */
  readonly waitMs: Millis
  readonly toleratedMs: Millis
  /** The start of the silence. Arriving bytes and throttling move it forward. */
  readonly silentFrom: () => Millis
  /** The timer then stands until `checkAgainAfter`. */
  readonly onSilence: () => void
}

/**
 * Reports that the connection of one request is silent. Its owner decides whether to give the request up.
 *
 * waiting → silent (the tolerated time has passed) → waiting (a later check finds that the silence has ended); both → stopped.
 */
export class SilenceTimer {
  private readonly clock: Clock
  private readonly options: SilenceOptions
  private state: 'waiting' | 'silent' | 'stopped' = 'waiting'
  private timer: Timer

  constructor(clock: Clock, options: SilenceOptions) {
    this.clock = clock
    this.options = options
    this.timer = clock.after(options.waitMs + options.toleratedMs, () => this.check())
  }

  get isSilent(): boolean {
    return this.state === 'silent'
  }

  get isStopped(): boolean {
    return this.state === 'stopped'
  }

  checkAgainAfter(delayMs: Millis): void {
    assert(!this.isStopped, 'a request is checked after it has settled')
    this.timer = this.clock.after(delayMs, () => this.check())
  }

  stop(): void {
    this.state = 'stopped'
    this.timer.cancel()
  }

  private check(): void {
    const { silentFrom, toleratedMs, onSilence } = this.options
    const remainingMs = silentFrom() + toleratedMs - this.clock.mono()
    this.state = remainingMs >= 1 ? 'waiting' : 'silent'
    if (this.isSilent) onSilence()
    else this.checkAgainAfter(remainingMs)
  }
}
