import { access, readFileSync } from 'node:fs'

/**
 * Sizes libuv's thread pool, which runs the fsyncs, cold reads, DNS lookups and asynchronous compression of all threads of a process.
 * libuv reads `UV_THREADPOOL_SIZE` once, when the first call reaches the pool, and Node does not report the result.
 */

export const nodeDefaultPoolSize = 4
/** An idle thread takes about 8 KiB of memory. */
const serverPoolSize = 64
const libuvPoolSizeMax = 1024

/** The environment for a child process that runs a node. The user's own setting stays. */
export function withServerPool(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return { UV_THREADPOOL_SIZE: String(serverPoolSize), ...env }
}

/**
 * Requests the larger pool if this process is `odradek server` or `odradek node install --foreground`. The request has no effect once the
 * pool runs, and only on Linux can `threadPoolSize` detect that.
 */
export function maybeRequestServerPool(): void {
  const args = process.argv.slice(2)
  const runsNode = args[0] === 'server' || (args.includes('install') && args.includes('--foreground'))
  if (process.platform === 'linux' && runsNode) process.env['UV_THREADPOOL_SIZE'] ??= String(serverPoolSize)
}

/** Starts the pool, and returns its size. */
export function threadPoolSize(): number {
  access('.', () => {})
  return poolSizeOf(process.env['UV_THREADPOOL_SIZE'], countThreads())
}

/** Parses the variable as libuv does. A process with too few threads for that size has set the variable after the pool started. */
export function poolSizeOf(variable: string | undefined, processThreads: number): number {
  if (variable === undefined) return nodeDefaultPoolSize
  const parsed = parseInt(variable, 10) || 1
  const size = parsed < 0 ? libuvPoolSizeMax : Math.min(parsed, libuvPoolSizeMax)
  return size < processThreads ? size : Math.min(size, nodeDefaultPoolSize)
}

/** Zero if Linux does not show the count. Infinity on other systems, where this program never sets the variable for itself. */
function countThreads(): number {
  if (process.platform !== 'linux') return Infinity
  try {
    return Number(/^Threads:\s*(\d+)/m.exec(readFileSync('/proc/self/status', 'latin1'))?.[1] ?? 0)
  } catch {
    return 0
  }
}
