import { fstatSync, ftruncateSync, futimesSync, readFileSync, readlinkSync, readSync, writeSync } from 'node:fs'

/**
 * A lock file that names its owner, who refreshes the file's modification time. Odradek 0.1.0 locks a directory only in this way, and so
 * does a process that cannot take a kernel lock. An owner counts as running only on proof, so a stale file never prevents a start.
 */
interface Owner {
  readonly pid: number
  /** Start time in clock ticks since boot. This and the following fields are '' without /proc. */
  readonly started: string
  readonly boot: string
  readonly namespace: string
}

const refreshIntervalMs = 2_000
/** How long after the last refresh the next one is awaited. */
const refreshTimeoutMs = 3_000
const pollIntervalMs = 50
const recordBytesMax = 512

/** Blocks for up to `refreshTimeoutMs` if the file was refreshed a moment ago by a process that /proc does not show. */
export function hasRunningOwner(fd: number): boolean {
  const owner = parseOwner(readRecord(fd))
  return owner !== null && (isRunning(owner) ?? awaitRefresh(fd))
}

/** Names this process in the file. Returns the function that stops the refreshes, or null if another process claimed the file too. */
export function claimPidFile(fd: number): (() => void) | null {
  const record = `${JSON.stringify(thisProcess())}\n`
  writeSync(fd, record, 0)
  ftruncateSync(fd, record.length)
  // Of two processes that found the file free at the same time, the last writer wins.
  sleep(pollIntervalMs)
  if (readRecord(fd) !== record) return null
  const timer = setInterval(() => {
    try {
      futimesSync(fd, new Date(), new Date())
    } catch {
      // The broker detects a failed disk through its logs.
    }
  }, refreshIntervalMs).unref()
  return () => clearInterval(timer)
}

/** Null if /proc cannot show the owner: it is in another container or on another host, or belongs to a hidden user. */
function isRunning(owner: Owner): boolean | null {
  const { boot, namespace } = thisProcess()
  const procIsOurs = orEmpty(() => readlinkSync('/proc/self')) === String(process.pid)
  if (!procIsOurs || owner.boot !== boot || owner.namespace !== namespace) return null
  const { state, started } = processStatus(owner.pid)
  if (started === '') return processExists(owner.pid) ? null : false
  return started === owner.started && state !== 'Z' && state !== 'X'
}

function awaitRefresh(fd: number): boolean {
  const { mtimeMs } = fstatSync(fd)
  const deadline = performance.now() + Math.min(refreshTimeoutMs, mtimeMs + refreshTimeoutMs - Date.now())
  while (performance.now() < deadline) {
    sleep(pollIntervalMs)
    if (fstatSync(fd).mtimeMs !== mtimeMs) return true
  }
  return false
}

function readRecord(fd: number): string {
  const bytes = Buffer.alloc(recordBytesMax)
  return bytes.toString('utf8', 0, readSync(fd, bytes, 0, bytes.length, 0))
}

function parseOwner(record: string): Owner | null {
  try {
    const { pid, started, boot, namespace } = JSON.parse(record) as Record<keyof Owner, unknown>
    if (typeof pid !== 'number' || typeof started !== 'string' || typeof boot !== 'string' || typeof namespace !== 'string') return null
    return { pid, started, boot, namespace }
  } catch {
    return null
  }
}

function thisProcess(): Owner {
  return {
    pid: process.pid,
    started: processStatus(process.pid).started,
    boot: orEmpty(() => readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()),
    namespace: orEmpty(() => readlinkSync('/proc/self/ns/pid')),
  }
}

/** Fields 3 and 22 of /proc/PID/stat. Field 2 may contain spaces and ends with the last ')'. */
function processStatus(pid: number): { readonly state: string; readonly started: string } {
  const stat = orEmpty(() => readFileSync(`/proc/${pid}/stat`, 'utf8'))
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  return { state: fields[0] ?? '', started: fields[19] ?? '' }
}

function processExists(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM'
  }
}

function orEmpty(read: () => string): string {
  try {
    return read()
  } catch {
    return ''
  }
}

function sleep(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
}
