import type { ContainedErrors } from '../../base/containment.ts'
import type { Timer, Clock } from '../../base/ports.ts'
import { type Millis, NEVER } from '../../base/units.ts'

export interface TaskPorts {
  readonly clock: Clock
  readonly containedErrors: ContainedErrors
}

const retryAfterBugMs: Millis = 10_000

/** Runs an asynchronous step, which returns the delay until its next run. Runs never overlap. The first run needs `wake`. */
export class RepeatingTask {
  isStopped = false
  private readonly ports: TaskPorts
  private readonly name: string
  private readonly step: () => Promise<Millis>
  private timer: Timer | null = null
  private dueAt: Millis = NEVER
  private isRunning = false

  constructor(ports: TaskPorts, name: string, step: () => Promise<Millis>) {
    this.ports = ports
    this.name = name
    this.step = step
  }

  /** Starts a run within `delayMs`, or as soon afterwards as the current run has ended. */
  wake(delayMs: Millis = 0): void {
    const { clock } = this.ports
    this.dueAt = Math.min(this.dueAt, clock.mono() + delayMs)
    if (this.isRunning || this.isStopped || this.dueAt === NEVER) return
    this.timer?.cancel()
    this.timer = clock.after(Math.max(0, this.dueAt - clock.mono()), () => void this.run())
  }

  stop(): void {
    this.isStopped = true
    this.timer?.cancel()
  }

  private async run(): Promise<void> {
    this.dueAt = NEVER
    this.isRunning = true
    const delayMs = await this.step().catch((error: unknown) => {
      this.ports.containedErrors.report('task', `${this.name} failed and will be retried`, error)
      return retryAfterBugMs
    })
    this.isRunning = false
    this.wake(delayMs)
  }
}
