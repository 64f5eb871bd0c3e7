import { javaHashCode } from '../../base/java-hash.ts'

/** Names with the same hash share a lock, which only delays a lookup. */
const nameLocks = 1024
const backgroundLock = nameLocks
/** A lock expires, because its thread may hang or end. */
const leaseSeconds = 60

/**
 * Limits the lookups of all threads of a process. libuv runs only two lookups at a time, and cannot cancel one. So each name has at most
 * one lookup, and background lookups together have one, which leaves the other for the names that respond quickly.
 */
export class LookupLocks {
  readonly memory: SharedArrayBuffer
  /** For each lock, the process's uptime in seconds at which it expires; 0 if it is free. */
  private readonly expiries: Int32Array

  constructor(memory = new SharedArrayBuffer((nameLocks + 1) * Int32Array.BYTES_PER_ELEMENT)) {
    this.memory = memory
    this.expiries = new Int32Array(memory)
  }

  /** Returns the function that releases the locks, or null if the lookup must wait. */
  tryAcquire(host: string, isBackground: boolean): (() => void) | null {
    const now = Math.floor(process.uptime())
    const expiry = now + leaseSeconds
    const held: number[] = []
    const release = (): void => held.forEach((lock) => Atomics.compareExchange(this.expiries, lock, expiry, 0))
    for (const lock of [...(isBackground ? [backgroundLock] : []), (javaHashCode(host) >>> 0) % nameLocks]) {
      const seen = Atomics.load(this.expiries, lock)
      if (seen > now || Atomics.compareExchange(this.expiries, lock, seen, expiry) !== seen) {
        release()
        return null
      }
      held.push(lock)
    }
    return release
  }
}
