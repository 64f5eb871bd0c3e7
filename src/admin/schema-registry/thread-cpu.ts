// Measures the CPU time of a worker thread from outside. Node 20 has no function for it.
import { readFileSync, readlinkSync } from 'node:fs'
import type { Millis } from '../../base/units.ts'

/** Linux reports CPU time in ticks of USER_HZ, which is 100. */
const tickMs: Millis = 10

/** The calling thread's file in /proc. Null on other systems than Linux. */
export function ownStatPath(): string | null {
  try {
    return `/proc/${readlinkSync('/proc/thread-self')}/stat`
  } catch {
    return null
  }
}

/** Without a path, it is the time of the whole process, which is an upper bound. Null if the file is not readable now. */
export function cpuTimeMs(statPath: string | null): Millis | null {
  if (statPath === null) {
    const { user, system } = process.cpuUsage()
    return (user + system) / 1000
  }
  try {
    const stat = readFileSync(statPath, 'latin1')
    const [user, system] = stat.slice(stat.lastIndexOf(')')).split(' ').slice(12, 14)
    return (Number(user) + Number(system)) * tickMs
  } catch {
    return null
  }
}
