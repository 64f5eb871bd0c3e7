import type { Clock } from '../../../base/ports.ts'
import { sleep } from '../../../base/time-slices.ts'
import type { Millis } from '../../../base/units.ts'
import { ReplicationQuota } from '../replication-quota.ts'
import type { TopicSettingsCache } from '../../metadata/topic-settings.ts'

/** Limits the concurrency and total byte rate of a broker's moves. Both settings are dynamic. */
export class MoveThrottle {
  private readonly clock: Clock
  private readonly settings: TopicSettingsCache
  private readonly directories: number
  private readonly quota: ReplicationQuota<object>
  /** Resumes each move that waits for quota. */
  private readonly waitingForQuota = new Map<object, (isCancelled: boolean) => void>()
  private readonly waitingForSlot: (() => void)[] = []
  private running = 0

  constructor(clock: Clock, settings: TopicSettingsCache, directories: number) {
    this.clock = clock
    this.settings = settings
    this.directories = directories
    this.quota = new ReplicationQuota(clock, settings, 'replica.alter.log.dirs.io.max.bytes.per.second')
  }

  /**
   * Runs a copy step when the move has quota and a slot is free, in FIFO order. The step gets its size limit, and returns the number of
   * bytes that it copied. Resolves with that number, or with 0 if the move is cancelled first.
   */
  async run(move: object, bytesMax: number, step: (bytesMax: number) => Promise<number>): Promise<number> {
    const allowance = await this.waitForQuota(move, bytesMax)
    if (allowance === 0) return 0
    if (this.running >= this.concurrency) await new Promise<void>((resolve) => void this.waitingForSlot.push(resolve))
    else this.running += 1
    try {
      const bytes = await step(allowance)
      this.quota.settle(move, bytes)
      return bytes
    } finally {
      const next = this.waitingForSlot.shift()
      if (next === undefined) this.running -= 1
      else next()
    }
  }

  cancel(move: object): void {
    this.quota.cancel(move)
    this.waitingForQuota.get(move)?.(true)
  }

  pause(ms: Millis): Promise<void> {
    return sleep(this.clock, ms)
  }

  /** Kafka's default is one thread per directory. */
  private get concurrency(): number {
    return Math.max(1, Number(this.settings.ofBroker().get('num.replica.alter.log.dirs.threads') ?? this.directories))
  }

  private async waitForQuota(move: object, bytesMax: number): Promise<number> {
    const user = { bytesMax, isThrottled: () => true, wake: () => this.waitingForQuota.get(move)?.(false) }
    for (;;) {
      const allowance = this.quota.acquire(move, user)
      if (allowance > 0) return allowance
      const isCancelled = await new Promise<boolean>((resolve) => void this.waitingForQuota.set(move, resolve))
      this.waitingForQuota.delete(move)
      if (isCancelled) return 0
    }
  }
}
