import type { Clock, Timer } from '../base/ports.ts'
import type { Millis } from '../base/units.ts'

/**
 * A request to a thread that may be stalled. At most one is outstanding, and all callers share its result. After a timeout, callers get null
 * at once until the thread responds, so neither requests nor callers pile up.
 */
export class SharedRequest<Response> {
  private readonly clock: Pick<Clock, 'after'>
  private readonly timeoutMs: Millis
  private readonly post: () => void
  private result: Promise<Response | null> | null = null
  private resolve: (response: Response | null) => void = () => {}
  private timer: Timer | null = null

  constructor(clock: Pick<Clock, 'after'>, timeoutMs: Millis, post: () => void) {
    this.clock = clock
    this.timeoutMs = timeoutMs
    this.post = post
  }

  send(): Promise<Response | null> {
    this.result ??= new Promise((resolve) => {
      this.resolve = resolve
      this.timer = this.clock.after(this.timeoutMs, () => resolve(null))
      this.post()
    })
    return this.result
  }

  onResponse(response: Response | null): void {
    this.timer?.cancel()
    this.result = null
    this.resolve(response)
  }
}
