// Runs `odradek dev` or another command as a child process of a test, optionally in a terminal (`script` of util-linux).
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { after } from 'node:test'
import { dist } from '../rig/build.mjs'
import { spawnBound, until } from '../rig/processes.mjs'

export const main = join(dist, 'app', 'main.js')
const readyWithinMs = 60_000

/** @param {number} port @returns {Promise<boolean>} */
function isFree(port) {
  return new Promise((resolve) => {
    const server = createServer()
    server.once('error', () => resolve(false))
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)))
  })
}

/** Returns a base port for which the broker and controller ports of three nodes are free. */
export async function freeDevPort() {
  for (;;) {
    const port = 10_000 + Math.floor(Math.random() * 2700)
    const wanted = [0, 1, 2].flatMap((at) => [port + at, port + 1_000 + at])
    if ((await Promise.all(wanted.map(isFree))).every(Boolean)) return port
  }
}

/** Lists the processes whose command line contains the path (Linux only). @param {string} directory */
export function processesOf(directory) {
  return readdirSync('/proc')
    .filter((it) => /^\d+$/.test(it))
    .map((pid) => {
      try {
        return { pid: Number(pid), command: readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' ') }
      } catch {
        return { pid: 0, command: '' }
      }
    })
    .filter(({ pid, command }) => pid !== process.pid && command.includes(directory))
}

/** @type {Set<DevProcess>} */
const running = new Set()
// The clusters of a failed test would otherwise keep the test file from exiting.
after(() => {
  for (const { child } of running) child.kill('SIGKILL')
})

export class DevProcess {
  /** @param {string[]} argv @param {{ terminal?: boolean, env?: NodeJS.ProcessEnv }} [options] */
  constructor(argv, { terminal = false, env = {} } = {}) {
    const quoted = argv.map((it) => `'${it}'`).join(' ')
    this.child = spawnBound(terminal ? ['script', '-qefc', quoted, '/dev/null'] : argv, {
      stdio: [terminal ? 'pipe' : 'ignore', 'pipe', 'pipe'],
      env: { ...process.env, ...env },
    })
    this.output = ''
    this.errors = ''
    this.child.stdout?.on('data', (bytes) => (this.output += String(bytes)))
    this.child.stderr?.on('data', (bytes) => (this.errors += String(bytes)))
    /** @type {Promise<{ code: number | null, signal: string | null }>} */
    this.ended = new Promise((resolve) => this.child.once('close', (code, signal) => resolve({ code, signal })))
    this.hasEnded = false
    running.add(this)
    void this.ended.then(() => {
      this.hasEnded = true
      running.delete(this)
    })
  }

  /** @param {string[]} args the arguments for `odradek` */
  static odradek(args, options = {}) {
    return new DevProcess([process.execPath, main, ...args], options)
  }

  /** Waits for matching output. Only output after the previous match counts. @param {RegExp} what */
  async waitForOutput(what, timeoutMs = readyWithinMs) {
    let at = -1
    await until(
      `the output matches ${what}`,
      () => {
        at = this.output.search(what)
        if (at < 0 && this.hasEnded) throw new Error(`the process has exited:\n${this.output}${this.errors}`)
        return at >= 0
      },
      { timeoutMs },
    ).catch((error) => assert.fail(`${error instanceof Error ? error.message : String(error)}\n${this.output}${this.errors}`))
    const found = this.output.slice(at)
    this.output = found.slice((what.exec(found)?.[0] ?? '').length)
    return found
  }

  /** Types the keys in order. @param {string} keys */
  press(keys) {
    this.child.stdin?.write(keys)
  }
}
