// Child processes, temporary directories and ports for tests. No child outlives the test process: each is killed by pid when the test
// process exits or is signalled. Where setpriv exists, a child also dies if the test process gets SIGKILL.
import { spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync, statfsSync } from 'node:fs'
import { createServer } from 'node:net'
import { freemem, tmpdir } from 'node:os'
import { isAbsolute, join } from 'node:path'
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
export function temporaryDirectory(name, parent = tmpdir()) {
  const directory = mkdtempSync(join(parent, `odradek-${name}-`))
  directories.add(directory)
  return directory
}

/**
 * A temporary directory for installs and images, whose thousands of files take minutes to copy and delete on some disks. It is in memory
 * if that has the space and can hold programs. @param {string} name
 */
export function installDirectory(name) {
  const [memory, bytesMin] = ['/dev/shm', 8 * 2 ** 30]
  const mounts = process.platform === 'linux' ? readFileSync('/proc/mounts', 'utf8').split('\n') : []
  const mount = mounts.findLast((line) => line.includes(` ${memory} tmpfs rw`))
  if (mount === undefined || /noexec|nodev/.test(mount)) return temporaryDirectory(name)
  const { bavail, bsize } = statfsSync(memory)
  return temporaryDirectory(name, Math.min(bavail * bsize, freemem()) >= bytesMin ? memory : undefined)
}

/** Escapes the backslashes of a Windows path for a properties file. Other values are already in that file's syntax. @param {string} value */
export const escapePath = (value) => (isAbsolute(value) ? value.replaceAll('\\', '\\\\') : value)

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

// Ports lie below the ephemeral range, so that no outgoing connection takes a port while its node is down. For the same reason, test files
// that run at the same time allocate from different blocks.
const firstPort = 15_000
const portsPerBlock = 500
const portBlocks = 32

/** Resolves to the server, or to undefined if the port is in use. @param {number} port */
function listenOn(port) {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy())
    server.once('error', () => resolve(undefined))
    server.listen(port, '127.0.0.1', () => resolve(server))
  })
}

/** @param {number} port */
async function isFree(port) {
  const server = await listenOn(port)
  if (server !== undefined) await new Promise((resolve) => server.close(resolve))
  return server !== undefined
}

/** Reserves a block until this process exits, by listening on the block's first port. Returns that port. */
async function reserveBlock() {
  const start = randomInt(portBlocks)
  for (let at = 0; at < portBlocks; at += 1) {
    const port = firstPort + ((start + at) % portBlocks) * portsPerBlock
    if ((await listenOn(port))?.unref() !== undefined) return port
  }
  throw new Error(`all ${portBlocks} blocks of test ports from ${firstPort} are reserved; run fewer test files at the same time`)
}

/** @type {Promise<number> | undefined} */
let block
let nextInBlock = 1

/** Allocates ports that follow each other. A port is not reused until the rest of the block has been allocated. @param {number} count */
export async function consecutivePorts(count) {
  const base = await (block ??= reserveBlock())
  for (let attempt = 0; attempt < portsPerBlock; attempt += 1) {
    if (nextInBlock + count > portsPerBlock) nextInBlock = 1
    const ports = Array.from({ length: count }, (_, at) => base + nextInBlock + at)
    nextInBlock += count
    if ((await Promise.all(ports.map(isFree))).every(Boolean)) return ports
  }
  throw new Error(`no ${count} consecutive ports are free from ${base} to ${base + portsPerBlock - 1}`)
}

/** @param {number} count */
export async function freePorts(count) {
  /** @type {number[]} */
  const found = []
  while (found.length < count) found.push(...(await consecutivePorts(1)))
  return found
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
