// Keeps other local accounts from reading records, by the modes of their directories.
import { chmodSync, lstatSync, readdirSync, type Stats, statSync } from 'node:fs'
import { join } from 'node:path'

const othersBits = 0o007
const groupBits = 0o070
const groupWriteBit = 0o020
const setgidBit = 0o2000
const stickyBit = 0o1000

/**
 * A mode that already excludes others is the operator's choice. Otherwise the group loses its rights too, because it can hold every account,
 * as `staff` does on macOS. It keeps them if it shares the path: Kubernetes' fsGroup sets the setgid bit, and OpenShift writes through group 0.
 */
export function privateMode(mode: number): number {
  if ((mode & othersBits) === 0) return mode
  const isShared = (mode & (groupWriteBit | setgidBit)) !== 0
  return mode & ~(isShared ? othersBits : othersBits | groupBits)
}

/**
 * Closes a directory to other accounts. If it is not this user's to change, its entries that `holdsRecords` selects are closed instead.
 * Returns the paths that stay open. Windows has no modes, so its directories keep the ACL that they inherit.
 */
export function closeDirectory(directory: string, holdsRecords: (name: string) => boolean = () => false): readonly string[] {
  if (process.platform === 'win32') return []
  const stats = unlessFailing(() => statSync(directory))
  if (stats === null) return []
  // A sticky directory, such as /tmp, serves all accounts, so not even root may close it.
  if ((stats.mode & stickyBit) === 0 && close(directory, stats)) return []
  const names = unlessFailing(() => readdirSync(directory)) ?? []
  return names
    .filter(holdsRecords)
    .map((it) => join(directory, it))
    .filter((it) => !closeOwnEntry(it))
}

/** Others may write to the parent, so a link is not followed, and root does not change their entries. */
function closeOwnEntry(path: string): boolean {
  const stats = unlessFailing(() => lstatSync(path))
  if (stats === null || isClosed(stats)) return true
  return stats.uid === process.geteuid?.() && !stats.isSymbolicLink() && close(path, stats)
}

/** A file system without modes, such as FAT or a shared folder of a virtual machine, may accept the change and ignore it. */
function close(path: string, stats: Stats): boolean {
  if (isClosed(stats)) return true
  const changed = unlessFailing(() => {
    chmodSync(path, privateMode(stats.mode & 0o7777))
    return statSync(path)
  })
  return changed !== null && isClosed(changed)
}

function isClosed({ mode }: Stats): boolean {
  return (mode & othersBits) === 0
}

/** A missing directory or a failing disk shows in the next read or write, whose caller handles it. */
function unlessFailing<T>(call: () => T): T | null {
  try {
    return call()
  } catch {
    return null
  }
}
