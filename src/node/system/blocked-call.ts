// Lets another thread find the log directory in which a thread is blocked (decision 0073).
import { readFileSync } from 'node:fs'
import type { Millis } from '../../base/units.ts'

/** The indexes of `SharedDiskCall.slots`. `directory` is an index of `directories`, or `none`. */
const slotAt = { sequence: 0, directory: 1 } as const
const none = -1
/** A longer time between two samples is a pause of the whole process, which says nothing about the disk. */
const sampleGapMsMax: Millis = 500

export interface SharedDiskCall {
  readonly slots: Int32Array
  /** Longest first, because one directory may be mounted inside another. */
  readonly directories: readonly string[]
}

export interface BlockedCall {
  /** The log directory. */
  readonly path: string
  readonly blockedMs: Millis
}

/** Publishes the disk call in progress. It reads no clock, because every append passes through it. */
export class DiskCallPublisher {
  readonly shared: SharedDiskCall

  constructor(directories: readonly string[]) {
    const slots = new Int32Array(new SharedArrayBuffer(2 * Int32Array.BYTES_PER_ELEMENT)).fill(none)
    this.shared = { slots, directories: [...directories].sort((a, b) => b.length - a.length) }
  }

  begin(path: string): void {
    const { slots, directories } = this.shared
    Atomics.add(slots, slotAt.sequence, 1)
    slots[slotAt.directory] = directories.findIndex((it) => contains(it, path))
  }

  end(): void {
    this.shared.slots[slotAt.directory] = none
  }
}

function contains(directory: string, path: string): boolean {
  const { length } = directory
  return (path[length] === '/' || path.length === length || directory.endsWith('/')) && path.slice(0, length) === directory
}

/** Times another thread's disk call, from the first sample that shows it. */
export class DiskCallSampler {
  private readonly shared: SharedDiskCall
  private sequence: number | null = null
  private sampledAt: Millis = 0
  private blockedMs: Millis = 0

  constructor(shared: SharedDiskCall) {
    this.shared = shared
  }

  /** Null unless the thread is in a call to a log directory. */
  sample(now: Millis): BlockedCall | null {
    const { slots, directories } = this.shared
    // In this order, a call that begins between the two reads cannot inherit the duration of an earlier one.
    const path = directories[Atomics.load(slots, slotAt.directory)]
    const sequence = Atomics.load(slots, slotAt.sequence)
    this.blockedMs = sequence === this.sequence ? this.blockedMs + Math.min(now - this.sampledAt, sampleGapMsMax) : 0
    this.sampledAt = now
    this.sequence = sequence
    return path === undefined ? null : { path, blockedMs: Math.round(this.blockedMs) }
  }
}

/** A thread that is runnable during a disk call waits for the CPU, not for the disk. False if the state is unknown. Linux only. */
export function isMainThreadRunnable(): boolean {
  try {
    const stat = readFileSync(`/proc/self/task/${process.pid}/stat`, 'latin1')
    return stat.startsWith(') R', stat.lastIndexOf(')'))
  } catch {
    return false
  }
}
