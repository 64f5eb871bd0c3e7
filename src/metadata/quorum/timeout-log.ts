import type { Log } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'

const generalCause =
  "thousands of partitions are changing, or the other controllers are late. If this lasts, check the controllers' disks, CPUs and links"

/** Logs when a controller's fetch timeout first exceeds the configured one, each time it doubles, and when it returns. */
export class TimeoutLog {
  private readonly log: Log
  private loggedMs: Millis = 0
  /** Describes the delay that the next `update` follows from. */
  private cause = generalCause

  constructor(log: Log) {
    this.log = log
  }

  onSlowWrite(directory: string, delayMs: Millis): void {
    this.cause = `a write to ${directory} took ${Math.round(delayMs)} ms. Check that disk, and whether this node is short of CPU time`
  }

  onSlowResponse(peerName: string, delayMs: Millis): void {
    this.cause = `${peerName} responded ${Math.round(delayMs)} ms late. Check the disks and CPUs of both nodes, and their link`
  }

  /** `timeoutMs` is 0 while the configured timeout applies. */
  update(timeoutMs: Millis): void {
    if (timeoutMs > 2 * this.loggedMs) {
      this.loggedMs = timeoutMs
      this.log.write('info', 'timeouts-extended', `Extending the quorum fetch timeout to ${timeoutMs} ms, because ${this.cause}`, {
        timeoutMs,
      })
    } else if (timeoutMs === 0 && this.loggedMs > 0) {
      this.loggedMs = 0
      this.log.write('info', 'timeouts-restored', 'The configured quorum timeouts apply again')
    }
    this.cause = generalCause
  }
}
