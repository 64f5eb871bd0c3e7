import type { Clock } from '../../base/ports.ts'
import { sleep } from '../../base/time-slices.ts'
import type { Millis } from '../../base/units.ts'
import type { TieredStorageConfigs } from '../../config/tiered-storage-configs.ts'
import { Slots } from '../../base/concurrency/slots.ts'

type Limits = Pick<TieredStorageConfigs, 'uploadsMax' | 'copyMaxBytesPerSecond'>

/** A changed limit takes effect within this time. */
const recheckMs: Millis = 1_000

/** Limits the concurrency and the average byte rate of a broker's uploads. As in Kafka, the quota delays the start of the next segment. */
export class UploadThrottle {
  private readonly clock: Clock
  private readonly limits: () => Limits
  private readonly queue = new Slots(1)
  private running = 0
  private onUploadEnded = (): void => {}
  private last = { startedAt: 0, sizeBytes: 0 }

  constructor(clock: Clock, limits: () => Limits) {
    this.clock = clock
    this.limits = limits
  }

  /** Runs uploads in FIFO order. Skips one that is no longer wanted. */
  async run(sizeBytes: number, isWanted: () => boolean, upload: () => Promise<void>): Promise<void> {
    if (!(await this.queue.run(() => this.admit(sizeBytes, isWanted)))) return
    try {
      await upload()
    } finally {
      this.running -= 1
      this.onUploadEnded()
    }
  }

  private async admit(sizeBytes: number, isWanted: () => boolean): Promise<boolean> {
    while (isWanted()) {
      const { uploadsMax, copyMaxBytesPerSecond } = this.limits()
      const waitMs = this.last.startedAt + (1000 * this.last.sizeBytes) / copyMaxBytesPerSecond - this.clock.mono()
      if (waitMs >= 1) await sleep(this.clock, Math.min(waitMs, recheckMs))
      else if (this.running >= Math.max(1, uploadsMax)) await new Promise<void>((resolve) => void (this.onUploadEnded = resolve))
      else {
        this.running += 1
        this.last = { startedAt: this.clock.mono(), sizeBytes }
        return true
      }
    }
    return false
  }
}
