import { openSync, readSync } from 'node:fs'
import type { Millis } from '../../base/units.ts'

/** Stands for "unlimited". It is also the largest limit that Node.js asks for when it raises the soft limit at startup. */
const limitMax = 1_048_576
/** Windows has no such limit for sockets, and its C runtime opens 8,192 files. This value keeps the log file cache below that. */
const limitIfUnknown = 24_576
const rereadMs: Millis = 100

/** Returns a function that gives the soft RLIMIT_NOFILE of this process. On Linux it follows changes made with prlimit. */
export function descriptorLimitReader(): () => number {
  const fd = openProcLimits()
  if (fd === null) {
    const limit = reportedLimit()
    return () => limit
  }
  const buffer = Buffer.alloc(4_096)
  let limit = limitIfUnknown
  let readAt = -Infinity
  return () => {
    const now = performance.now()
    if (now - readAt < rereadMs) return limit
    readAt = now
    const text = buffer.toString('latin1', 0, readSync(fd, buffer, 0, buffer.length, 0))
    return (limit = parseLimit(/^Max open files\s+(\S+)/m.exec(text)?.[1]))
  }
}

/** The file stays open, because the limit matters most when no descriptor is free to read it. */
function openProcLimits(): number | null {
  try {
    return openSync('/proc/self/limits', 'r')
  } catch {
    return null
  }
}

/** Without /proc (macOS, BSD), only the diagnostic report of Node.js has the limit. */
export function reportedLimit(): number {
  if (process.platform === 'win32') return limitIfUnknown
  const report: { readonly userLimits?: { readonly open_files?: { readonly soft?: number | string } } } = process.report.getReport()
  return parseLimit(report.userLimits?.open_files?.soft)
}

function parseLimit(value: number | string | undefined): number {
  if (value === 'unlimited') return limitMax
  const limit = Number(value)
  return Number.isInteger(limit) ? Math.min(limit, limitMax) : limitIfUnknown
}
