import { Prng } from '../../base/prng.ts'
import type { Millis } from '../../base/units.ts'
import { EventQueue } from '../event-queue.ts'

/** A process that can crash or pause. A crash drops its scheduled events, and a pause delays them. */
export class Actor {
  readonly name: string
  /** Incremented on every crash. Events of earlier incarnations are dropped. */
  incarnation = 0
  isUp = true
  pausedUntil: Millis = 0

  constructor(name: string) {
    this.name = name
  }

  /** Never shortens a pause. Events that are already delayed wait for its end, and later ones must not overtake them. */
  pauseUntil(time: Millis): void {
    this.pausedUntil = Math.max(this.pausedUntil, time)
  }

  crash(): void {
    this.isUp = false
    this.incarnation += 1
    this.pausedUntil = 0
  }

  restart(): void {
    this.isUp = true
  }
}

const traceLinesMax = 400
const hashPrime = 0x01000193
const hashStart = 0x811c9dc5

/** One event queue and one random generator, so the seed determines all events and their order. */
export class Scheduler {
  readonly random: Prng
  /** A hash of all events recorded so far. */
  digest = hashStart
  private readonly queue = new EventQueue()
  private lines: string[] = []

  constructor(seed: number) {
    this.random = new Prng(seed)
  }

  get now(): Millis {
    return this.queue.now
  }

  get events(): number {
    return this.queue.eventsRun
  }

  after(delay: Millis, run: () => void): void {
    this.queue.after(delay, run)
  }

  /** Schedules an event that is dropped if the actor crashes, and delayed while it is paused. */
  afterFor(actor: Actor, delay: Millis, run: () => void): void {
    this.queue.after(delay, run, actor)
  }

  /** Schedules an event for the end of the actor's pause, after all the events that the pause has delayed. */
  afterResume(actor: Actor, run: () => void): void {
    this.afterFor(actor, 0, () => this.afterFor(actor, 0, run))
  }

  /** Runs all events up to `until`, and calls `check` after each. */
  runUntil(until: Millis, check: () => void): void {
    while (this.queue.hasEventBy(until)) if (this.queue.runNext()) check()
    this.queue.now = until
  }

  /** A random floating-point value between `low` and `high`. */
  between(low: Millis, high: Millis): Millis {
    return low + this.random.fraction() * (high - low)
  }

  note(text: string): void {
    let hash = this.digest ^ Math.floor(this.now * 16)
    for (let i = 0; i < text.length; i += 1) hash = Math.imul(hash ^ text.charCodeAt(i), hashPrime)
    this.digest = hash >>> 0
  }

  /** Adds a line to the trace and to the digest. */
  trace(line: string): void {
    this.note(line)
    this.lines.push(`${this.now.toFixed(0).padStart(7)}  ${line}`)
    if (this.lines.length > 2 * traceLinesMax) this.lines = this.lines.slice(-traceLinesMax)
  }

  /** The last trace lines that match `wanted`. */
  traceTail(linesMax: number, wanted: (line: string) => boolean): string {
    return this.lines.filter(wanted).slice(-linesMax).join('\n')
  }
}
