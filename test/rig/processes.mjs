// Child processes, temporary directories and ports for tests. No child outlives the test process: each is killed by pid when the test
// process exits or is signalled. Where setpriv exists, a child also dies if the test process gets SIGKILL.
import { spawn } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { onPath } from './peers.mjs'

/** @type {Set<number>} */
const running = new Set()
/** @type {Set<string>} */
const directories = new Set()

function killAll() {
  for (const pid of running) {
    try {
      process.kill(pid, 'SIGKILL')
    } catch {
      // The process has already exited.
    }
  }
  for (const directory of directories) rmSync(directory, { recursive: true, force: true, maxRetries: 3 })
}

process.on('exit', killAll)
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, () => process.exit(1))

/** Creates a temporary directory that is removed when this process exits. @param {string} name */
export function temporaryDirectory(name) {
  const directory = mkdtempSync(join(tmpdir(), `odradek-${name}-`))
  directories.add(directory)
  return directory
}

/** Removes a temporary directory early. @param {string} directory */
export function removeDirectory(directory) {
  rmSync(directory, { recursive: true, force: true, maxRetries: 3 })
  directories.delete(directory)
}

/** Spawns a process that cannot outlive this one. @param {string[]} argv @param {import('node:child_process').SpawnOptions} options */
export function spawnBound(argv, options) {
  const bound = process.platform === 'linux' && onPath('setpriv') !== undefined ? ['setpriv', '--pdeathsig', 'KILL', '--', ...argv] : argv
  const [command = '', ...args] = bound
  const child = spawn(command, args, options)
  const { pid } = child
  if (pid !== undefined) {
    running.add(pid)
    child.once('exit', () => running.delete(pid))
  }
  return child
}

const firstPort = 15_000
const portRange = 16_000

/** @param {number} port @returns {Promise<boolean>} */
function isFree(port) {
  return new Promise((resolve) => {
    const server = createServer()
    server.once('error', () => resolve(false))
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)))
  })
}

/** Ports that this process has allocated but may not have bound yet. @type {Set<number>} */
const allocated = new Set()

/**
 * Allocates ports below the ephemeral range, so that no outgoing connection takes a port while its node is down. A port is not reused until
 * half of the range has been allocated.
 * @param {number} count
 */
export async function freePorts(count) {
  /** @type {number[]} */
  const found = []
  if (allocated.size > portRange / 2) allocated.clear()
  while (found.length < count) {
    const port = firstPort + Math.floor(Math.random() * portRange)
    if (allocated.has(port)) continue
    allocated.add(port)
    if (await isFree(port)) found.push(port)
  }
  return found
}

/** Like `freePorts`, for ports that follow each other. @param {number} count */
export async function consecutivePorts(count) {
  for (;;) {
    const [first = 0] = await freePorts(1)
    const others = Array.from({ length: count - 1 }, (_, at) => first + at + 1)
    if (others.some((port) => allocated.has(port))) continue
    for (const port of others) allocated.add(port)
    if ((await Promise.all(others.map(isFree))).every(Boolean)) return [first, ...others]
  }
}

/**
 * Polls `probe` until it returns a value other than undefined or false, and returns that value.
 * @template T
 * @param {string} what the awaited condition, for the timeout message
 * @param {() => Promise<T> | T} probe retried if it throws
 * @returns {Promise<Exclude<T, undefined | false>>}
 */
export async function until(what, probe, { timeoutMs = 30_000, everyMs = 20 } = {}) {
  const deadline = performance.now() + timeoutMs
  let last = ''
  for (;;) {
    try {
      const value = await probe()
      if (value !== undefined && value !== false) return /** @type {any} */ (value)
    } catch (error) {
      last = ` (last error: ${error instanceof Error ? error.message : String(error)})`
    }
    if (performance.now() > deadline) throw new Error(`timed out after ${timeoutMs} ms waiting until: ${what}${last}`)
    await sleep(everyMs)
  }
}
