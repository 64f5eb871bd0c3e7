// The promise: no record of a segment arrived in its partition after `latestBy`. Retention counts from that time, so a record stays for
// `retention.ms` whatever its timestamp (decision 0196).
//
// This broker's clock may be behind, so its dates count only until the process ends, unless a retention check confirms them. A start dates
// an unconfirmed segment again.
import type { Disk } from '../../base/ports.ts'
import type { Millis, Timestamp } from '../../base/units.ts'
import { loadArrival, storeArrival } from './stored-arrival.ts'

/** One reading of the wall clock and the monotonic clock. */
export interface Instant {
  readonly wall: Timestamp
  readonly mono: Millis
}

/** The true time is the monotonic time plus an offset between these two. */
export interface ClockBounds {
  readonly offsetMsMin: Millis
  readonly offsetMsMax: Millis
  /** How far the cluster's time has stepped ahead of the time that dated the records so far, or 0. */
  readonly stepMs: Millis
}

/** When the records of one segment arrived in their partition. */
export class ArrivalTimes {
  /** The arrival of the first record. It is only an estimate after a restart or a copy. */
  first: Timestamp
  private last: Timestamp
  /** The monotonic time by which this process had the last record. */
  private knownSince: Millis
  /** Where `last` comes from. */
  private source: 'file' | 'own-clock' | 'confirmed' = 'file'
  /** The last arrival by the later of two clocks that disagree. It is stored as confirmed, but a later check can still correct `last`. */
  private bound: Timestamp | null = null
  private isSaved = true

  private constructor(first: Timestamp, last: Timestamp, knownSince: Millis) {
    this.first = first
    this.last = last
    this.knownSince = knownSince
  }

  /** The times of a log file that has records. Throws DiskError. */
  static load(disk: Disk, path: string, now: Instant, isCleanStart: boolean): ArrivalTimes {
    const { createdAt, modifiedAt } = disk.timesOf(path)
    const { time, isConfirmed } = loadArrival(disk, path, modifiedAt, isCleanStart)
    const times = new ArrivalTimes(Math.min(createdAt, time), isConfirmed ? time : Math.max(time, now.wall), now.mono)
    if (!isConfirmed) times.source = 'own-clock'
    return times
  }

  /** For a segment without records, whose first append sets the times. */
  static empty(now: Timestamp): ArrivalTimes {
    return new ArrivalTimes(now, now, Infinity)
  }

  /** For a segment that replaces these, oldest first. */
  static merged(parts: readonly ArrivalTimes[]): ArrivalTimes {
    const merged = ArrivalTimes.empty(-Infinity)
    merged.first = parts[0]?.first ?? 0
    merged.knownSince = -Infinity
    for (const { last, knownSince, source } of parts) {
      merged.last = Math.max(merged.last, last)
      merged.knownSince = Math.max(merged.knownSince, knownSince)
      if (source === 'own-clock') merged.source = source
    }
    merged.isSaved = false
    return merged
  }

  /** The last arrival, for another replica. Null while only this broker's clock vouches for it. */
  get confirmed(): Timestamp | null {
    return this.source === 'own-clock' ? null : this.last
  }

  /** The last arrival. A clock that was ahead may have dated it, so the time that has passed since limits it. */
  latestBy(now: Instant): Timestamp {
    return Math.min(this.last, now.wall - Math.max(0, now.mono - this.knownSince))
  }

  /** With `isCopy`, `wall` is the confirmed arrival of the records at another replica. */
  onAppend(wall: Timestamp, mono: Millis, isFirst: boolean, isCopy: boolean): void {
    if (isFirst) this.first = wall
    this.last = isCopy && !isFirst ? Math.max(this.last, wall) : wall
    this.knownSince = mono
    this.bound = null
    if (!isCopy) this.source = 'own-clock'
    else if (isFirst) this.source = 'confirmed'
    this.isSaved = false
  }

  /** A truncation or a rewrite has changed the file's time. */
  onFileChanged(): void {
    this.isSaved = false
  }

  /** Corrects an arrival that a wrong clock has dated. */
  confirm({ offsetMsMin, offsetMsMax, stepMs }: ClockBounds): void {
    const { source, knownSince } = this
    const [earliest, latest] = [Math.floor(knownSince + offsetMsMin), Math.ceil(knownSince + offsetMsMax)]
    this.source = 'confirmed'
    // A step ages no record, whether the clocks were wrong before it or are now. For a file of an earlier run that is only a guess, which
    // is not stored.
    if (stepMs > 0) {
      this.last = Math.max(this.last, Math.min(Math.ceil(this.last + stepMs), latest))
      if (source !== 'file') this.isSaved = false
    }
    if (source !== 'own-clock') return
    this.last = Math.min(Math.max(this.last, earliest), latest)
    this.first = Math.min(this.first, this.last)
    this.isSaved = false
  }

  /** The clocks disagree, and none is further ahead of the monotonic clock than `offsetMs`. */
  boundBy(offsetMs: Millis): void {
    if (this.source !== 'own-clock' || this.bound !== null) return
    this.bound = Math.max(this.last, this.knownSince + offsetMs)
    this.isSaved = false
  }

  /** Throws DiskError. */
  save(disk: Disk, path: string): void {
    const confirmed = this.confirmed ?? this.bound
    if (!this.isSaved) storeArrival(disk, path, { time: confirmed ?? this.last, isConfirmed: confirmed !== null })
    this.isSaved = true
  }
}
