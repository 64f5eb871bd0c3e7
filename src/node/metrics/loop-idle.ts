import { performance } from 'node:perf_hooks'
import type { Millis } from '../../base/units.ts'

const windowMsMin: Millis = 10_000

/** Measures the idle share of this thread's event loop since an earlier reading. Frequent readings do not shorten the window. */
export class LoopIdle {
  private older = { idle: 0, active: 0, utilization: 0 }
  private newer = this.older

  /** From 0 to 1. The first reading covers the life of the process. */
  read(): number {
    const now = performance.eventLoopUtilization()
    if (now.idle + now.active - (this.newer.idle + this.newer.active) >= windowMsMin) {
      this.older = this.newer
      this.newer = now
    }
    const idle = now.idle - this.older.idle
    const elapsed = idle + now.active - this.older.active
    return elapsed > 0 ? Math.min(1, idle / elapsed) : 0
  }
}
